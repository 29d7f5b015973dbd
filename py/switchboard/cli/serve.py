"""Run the HTTP server on an existing database."""

import gc
import resource
import socket
from contextlib import suppress

from click import ClickException

from switchboard.config import Settings


def serve(settings: Settings) -> None:
    from switchboard.app.server import HttpServer  # not at the top: `up` needs open_port sooner

    with open_port(settings) as listener:
        gc.freeze()  # the garbage collector then skips the loaded modules, which shortens its pauses
        HttpServer(settings).run([listener])


def open_port(settings: Settings) -> socket.socket:
    """Start listening. If settings.port is 0, replace it with the port that the system chose."""
    with suppress(ValueError, OSError):  # each connection is an open file, and the default limit is often 1,024
        _, allowed = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, allowed))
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
