"""The PostgreSQL server that `switchboard up` runs."""
