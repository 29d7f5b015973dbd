"""Assembles the server from its routes and background tasks."""
