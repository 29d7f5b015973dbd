"""The web pages for operators. Start with routes.py."""
