"""Several databases (shards) behind one PL/Proxy database (the proxy). See docs/cluster.md and db/cluster."""
