"""Receives incoming webhooks and calls notify hooks."""
