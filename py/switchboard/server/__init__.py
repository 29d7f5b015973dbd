"""The HTTP application and its background tasks."""
