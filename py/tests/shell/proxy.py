"""A TCP proxy on loopback that takes its servers in turn."""

import itertools
import select
import socket
import struct
import threading
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer


class Connection(BaseRequestHandler):
    def handle(self):
        proxy, client = self.server, self.request
        index = next(proxy.turns) % len(proxy.addresses)
        address = proxy.addresses[index]
        family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET
        with suppress(OSError), socket.socket(family) as server:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server.connect(address)
            while True:
                source = select.select([client, server], [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                intercept = proxy.intercept if source is server else proxy.intercept_request
                if intercept(index, data):
                    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # sends a reset
                    client.close()
                    return
                (client if source is server else server).sendall(data)


class Proxy(ThreadingTCPServer):
    """It has no health checks: a client whose turn falls on a dead server is disconnected."""

    daemon_threads = True
    request_queue_size = 100

    def __init__(self, addresses):
        super().__init__(("127.0.0.1", 0), Connection)
        self.port = self.server_address[1]
        self.addresses = addresses
        self.turns = itertools.count()
        self.intercept = lambda index, answer: False  # True resets the connection instead of passing the answer on.
        self.intercept_request = lambda index, request: False


@contextmanager
def run_proxy(addresses):
    with Proxy(addresses) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
