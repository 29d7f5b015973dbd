"""Where the proxy sends calls, and how it merges their answers."""

from cluster.support import SHARDS, Databases


def test_new_people_are_spread_over_the_shards(cluster: Databases) -> None:
    cluster.query("select create_human('person-' || n) from generate_series(1, 8) n")
    for shard in SHARDS:
        assert cluster.query("select jsonb_array_length(run('list_humans')->'humans')", on=shard) == [(2,)]
