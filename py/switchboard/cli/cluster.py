"""The commands for a cluster. They import their modules when they run, so that the other commands start quickly."""

import click

from switchboard.cli.connection import load_settings, report_errors
from switchboard.cli.output import escape, print_json
from switchboard.cli.parameters import json_option


@click.group("cluster")
def cluster_group() -> None:
    """Spread people over several PostgreSQL servers.

    A cluster has one proxy and any number of shards. Set SWITCHBOARD_DATABASE_URL to the proxy. The same login is used
    on the shards.
    """


@cluster_group.command("init", epilog="Example: switchboard cluster init one postgresql://db1.example.com/switchboard")
@click.argument("shard")
@click.argument("url")
@json_option
def init_command(shard: str, url: str, as_json: bool) -> None:
    """Make an empty database the proxy, and add its first shard.

    SHARD is a name that you choose. URL is an empty or existing Switchboard database, without a login.
    """
    from switchboard.cluster.shards import add_shard, open_cluster

    with report_errors(), open_cluster(proxy_url(), create=True) as cluster:
        add_shard(cluster, shard, url)
    print_shards(as_json)


@cluster_group.command("add", epilog="Example: switchboard cluster add two postgresql://db2.example.com/switchboard")
@click.argument("shard")
@click.argument("url")
@click.option("--keep", nargs=2, multiple=True, metavar="PERSON SHARD", help="Which of a person's two copies to keep.")
@json_option
def add_command(shard: str, url: str, keep: list[tuple[str, str]], as_json: bool) -> None:
    """Add a shard, or change its address.

    SHARD is a name that you choose. URL is an empty or existing Switchboard database, without a login.
    """
    from switchboard.cluster.shards import add_shard, open_cluster

    with report_errors(), open_cluster(proxy_url()) as cluster:
        add_shard(cluster, shard, url, dict(keep))
    print_shards(as_json)


@cluster_group.command("remove", epilog="Example: switchboard cluster remove two")
@click.argument("shard")
@json_option
def remove_command(shard: str, as_json: bool) -> None:
    """Remove a shard that has no people. Its database is kept."""
    from switchboard.cluster.shards import open_cluster, remove_shard

    with report_errors(), open_cluster(proxy_url()) as cluster:
        remove_shard(cluster, shard)
    print_shards(as_json)


@cluster_group.command("list", epilog="Example: switchboard cluster list --json")
@json_option
def list_command(as_json: bool) -> None:
    """List the shards and their people."""
    print_shards(as_json)


@cluster_group.command("move", epilog="Example: switchboard cluster move ada two")
@click.argument("person")
@click.argument("shard")
@click.option(
    "--max-pause",
    type=click.IntRange(1, 3600),
    default=30,
    show_default=True,
    metavar="SECONDS",
    help="Give up if the person's calls are paused for longer.",
)
@json_option
def move_command(person: str, shard: str, max_pause: int, as_json: bool) -> None:
    """Move a person with their endpoints and todos to a shard.

    Their agents keep working, and leases stay valid. If the move is interrupted, run it again.
    """
    from switchboard.cluster.move import move_person
    from switchboard.cluster.shards import open_cluster

    with report_errors(), open_cluster(proxy_url()) as cluster:
        paused_seconds = move_person(cluster, person, shard, max_pause)
    if as_json:
        print_json({"moved": paused_seconds is not None, "paused_seconds": paused_seconds or 0})
    elif paused_seconds is None:
        click.echo(f"{person} is already on {shard}.")
    else:
        click.echo(f"Moved {person} to {shard}. Their calls were paused for {paused_seconds:.1f} seconds.")


def proxy_url() -> str:
    return load_settings("database_url").database_url


def print_shards(as_json: bool) -> None:
    from switchboard.cluster.shards import list_shards

    with report_errors():
        shards = list(list_shards(proxy_url()))
    if as_json:
        print_json({"shards": shards})
        return
    for shard in shards:
        people = "cannot be reached" if shard["people"] is None else ", ".join(shard["people"]) or "no people"
        click.echo(escape(f"{shard['name']} ({shard['address']}): {people}"))
