"""Logging without secrets, payloads or text from the database."""

import logging
import traceback
from typing import Any


class RedactingFormatter(logging.Formatter):
    def formatException(self, exc_info: Any) -> str:  # noqa: N802
        """Report an exception's type and call stack. Its message may quote a request."""
        _, error, stack = exc_info
        calls = [f"  {frame.f_globals.get('__name__')}:{line}" for frame, line in traceback.walk_tb(stack)]
        return "\n".join([type(error).__name__, *calls])


def configure_logging() -> None:
    handler = logging.StreamHandler()
    handler.setFormatter(RedactingFormatter("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.WARNING, handlers=[handler])
    logging.getLogger("switchboard").setLevel(logging.INFO)
    logging.getLogger("psycopg").setLevel(logging.CRITICAL)  # its warnings quote the database's messages
