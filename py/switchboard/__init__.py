"""A durable work queue for AI agents, in PostgreSQL."""
