"""Each client process writes one line before a call and one after it, so a call is known even if the client is killed.

The times are those of the monotonic clock, which all processes share and no scenario changes.
"""

import json
import math
import os
import time
import uuid
from collections import Counter
from dataclasses import dataclass

UNKNOWN = {"killed", "disconnected", "unavailable"}  # A call with such an outcome may have taken effect.


@dataclass(slots=True)
class Call:
    client: str
    operation: str
    arguments: dict
    started: float
    ended: float = math.inf
    outcome: str = "killed"  # "ok", one of UNKNOWN, or the code of another error
    answer: dict | None = None

    @property
    def ok(self):
        return self.outcome == "ok"


class Writer:
    def __init__(self, folder, client):
        self.client = client
        self.file = os.open(folder / f"{client}-{time.monotonic_ns()}.jsonl", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def begin(self, operation, arguments):
        call_id = uuid.uuid4().hex
        self.write(id=call_id, client=self.client, operation=operation, arguments=arguments, started=time.monotonic())
        return call_id

    def end(self, call_id, outcome, answer=None):
        self.write(id=call_id, ended=time.monotonic(), outcome=outcome, answer=answer)

    def write(self, **line):
        os.write(self.file, json.dumps(line).encode() + b"\n")


class Reader:
    """Follows all journals while they grow."""

    def __init__(self, folder):
        self.folder = folder
        self.offsets = Counter()
        self.open_calls = {}
        self.calls = []

    def read(self):
        for path in self.folder.glob("*.jsonl"):
            if path.stat().st_size > self.offsets[path]:
                self.read_new_lines(path)
        return self.calls

    def follow(self):
        """Return a function that lists the calls that have started from now on."""
        first = len(self.read())
        return lambda: self.read()[first:]

    def read_new_lines(self, path):
        with path.open("rb") as file:
            file.seek(self.offsets[path])
            *lines, _incomplete = file.read().split(b"\n")
        for line in lines:
            self.offsets[path] += len(line) + 1
            self.add(json.loads(line))

    def add(self, line):
        call_id = line.pop("id")
        if "started" in line:
            self.open_calls[call_id] = Call(**line)
            self.calls.append(self.open_calls[call_id])
        else:
            call = self.open_calls.pop(call_id)
            call.ended, call.outcome, call.answer = line["ended"], line["outcome"], line["answer"]
