"""Faults for the connections that pass through a proxy."""

import random
import threading
import time
from contextlib import contextmanager


class NetworkFault:
    """Each kind gets a piece of data in transit, and returns whether to reset the connection instead of sending it."""

    def __init__(self, kind):
        self.apply = getattr(self, kind.replace(" ", "_"))
        self.ended = threading.Event()
        self.hits = 0

    def reset(self, is_answer):
        self.hits += 1
        return True

    def lost_answer(self, is_answer):
        return is_answer and random.random() < 0.2 and self.reset(is_answer)

    def delay(self, is_answer):
        self.hits += 1
        time.sleep(random.uniform(0.1, 1.5))
        return False

    def silence(self, is_answer):
        """Afterwards, half of the data still arrives, even if its sender has given up."""
        self.hits += 1
        self.ended.wait()
        return random.random() < 0.5


@contextmanager
def network_fault(proxy, kind):
    fault = NetworkFault(kind)
    proxy.intercept_request = lambda index, data: fault.apply(is_answer=False)
    proxy.intercept = lambda index, data: fault.apply(is_answer=True)
    try:
        yield fault
    finally:
        proxy.intercept = proxy.intercept_request = lambda index, data: False
        fault.ended.set()
