"""Logging without secrets, payloads or text from the database."""

import json
import logging
import traceback
from datetime import UTC, datetime
from typing import Any


class RedactingFormatter(logging.Formatter):
    def formatException(self, exc_info: Any) -> str:  # noqa: N802
        """Report an exception's type and call stack. Its message may quote a request."""
        _, error, stack = exc_info
        calls = [f"  {frame.f_globals.get('__name__')}:{line}" for frame, line in traceback.walk_tb(stack)]
        if isinstance(error, BaseExceptionGroup):
            calls += [self.formatException((None, cause, cause.__traceback__)) for cause in error.exceptions]
        return "\n".join([type(error).__name__, *calls])


class JsonFormatter(RedactingFormatter):
    def format(self, record: logging.LogRecord) -> str:
        entry = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        }
        if record.exc_info:
            entry["exception"] = self.formatException(record.exc_info)
        return json.dumps(entry)


def configure_logging(log_level: str, log_format: str) -> None:
    level = logging.getLevelNamesMapping()[log_level.upper()]
    text_formatter = RedactingFormatter("%(asctime)s %(levelname)s %(message)s")
    handler = logging.StreamHandler()
    handler.setFormatter(JsonFormatter() if log_format == "json" else text_formatter)
    # Below WARNING, libraries log URLs and request bodies.
    logging.basicConfig(level=max(level, logging.WARNING), handlers=[handler])
    logging.getLogger("switchboard").setLevel(level)
    logging.getLogger("psycopg").setLevel(logging.CRITICAL)  # its warnings quote the database's messages
