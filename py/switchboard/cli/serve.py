"""Run the HTTP server on an existing database."""

import socket

from click import ClickException

from switchboard.config import Settings
from switchboard.server.app import HttpServer


def serve(settings: Settings) -> None:
    with open_port(settings) as listener:
        HttpServer(settings).run([listener])


def open_port(settings: Settings) -> socket.socket:
    """Start listening. If settings.port is 0, replace it with the port that the system chose."""
    family = socket.AF_INET6 if ":" in settings.host else socket.AF_INET
    try:
        listener = socket.create_server((settings.host, settings.port), family=family)
    except OSError as error:
        raise ClickException(f"{error.strerror}. Choose another SWITCHBOARD_PORT or SWITCHBOARD_HOST.") from None
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # otherwise each response is 40 ms late
    if hasattr(socket, "TCP_USER_TIMEOUT"):  # otherwise the stream of an unreachable client stays open for 15 minutes
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 60_000)
    settings.port = listener.getsockname()[1]
    return listener
