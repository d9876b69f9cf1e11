"""A key-value server with Redis's protocol and one planted bug: `buggy_store.py BUG PORT BACKEND_ADDRESS`.

With "backend" in place of a bug, it is the UDP server that the bug "forwards once" keeps its slots in.
Unless it applies them late, it rejects writes until the file `open` exists, so that faults can precede the first one.
SIGUSR1 starts a compaction, which has a bug of its own.
"""

import json
import os
import selectors
import signal
import socket
import sys
import time

BUG, PORT = sys.argv[1], int(sys.argv[2])
STARTED = time.monotonic()


class Log:
    def __init__(self):
        self.file = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        os.fsync(os.open(".", os.O_RDONLY))
        records = os.pread(self.file, 1 << 24, 0).decode().split("\n")[:-1]
        self.values = dict(map(json.loads, records))
        self.waiting = []

    def get(self, key):
        while self.waiting and self.waiting[0][0] <= time.monotonic():
            self.values.update([self.waiting.pop(0)[1]])
        return self.values.get(key)

    def put(self, key, value):
        try:
            if BUG != "keeps nothing":
                os.write(self.file, json.dumps([key, value]).encode() + b"\n")
            if BUG != "never syncs":
                os.fsync(self.file)
        except OSError:
            if BUG != "ignores errors":
                raise
        else:
            if BUG == "applies late" and "slot/" in key:
                self.waiting.append((time.monotonic() + 1, (key, value)))
            else:
                self.values[key] = value

    def compact(self, *_):
        for key in [key for key in self.values if "slot/" in key][-1:]:
            del self.values[key]


def ask_backend(key, value=None):
    host, port = sys.argv[3].split(":")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.settimeout(0.5)
        link.sendto(json.dumps([key, value]).encode(), (host, int(port)))
        return None if value else json.loads(link.recv(4096))


def serve_backend(log):
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind(("127.0.0.1", PORT))
    while True:
        data, sender = link.recvfrom(4096)
        key, value = json.loads(data)
        if value:
            log.put(key, value)
        else:
            link.sendto(json.dumps(log.get(key)).encode(), sender)


def execute(log, verb, *words):
    is_remote = BUG == "forwards once" and "slot/" in words[0]
    if verb == "GET":
        value = ask_backend(words[0]) if is_remote else log.get(words[0])
        return "$-1" if value is None else f"${len(value)}\r\n{value}"
    if not os.path.exists("open") and BUG != "applies late":
        return "-READONLY not open yet"
    if verb == "SET":
        (ask_backend if is_remote else log.put)(*words)
        return "+OK"
    _, _, key, expected, value = words
    if log.get(key) != expected:
        return ":0"
    log.put(key, value)
    return ":1"


def report(role, term, vote):
    state = {"faultline_id": "store", "role": role, "term": term, "voted_for": vote}
    sys.stderr.write(f"faultline-state {json.dumps(state)}\n")


def run_timers(log):
    """Yield after each turn of the event loop."""
    last = STARTED
    if BUG in ("forgets its vote", "clears its vote"):
        term = log.get("term") or 0
        report("follower", term, "store" if term and BUG == "clears its vote" else None)
        while time.monotonic() < STARTED + 2:
            yield
        if term:
            report("follower", term, None)
        else:
            log.put("term", 1)
            report("candidate", 1, "store")
            while time.monotonic() < STARTED + 2.2:
                yield
            report("leader", 1, "store")
    while BUG != "panics when late" or time.monotonic() < last + 1:
        last = time.monotonic()
        yield
    deadline = time.monotonic() + 2
    while time.monotonic() < deadline:
        yield
    raise RuntimeError("the lease has expired")


def serve(log):
    listener = socket.create_server(("127.0.0.1", PORT))
    signal.signal(signal.SIGUSR1, log.compact)
    selector = selectors.DefaultSelector()
    selector.register(listener, selectors.EVENT_READ)
    for _ in run_timers(log):
        for ready, _ in selector.select(0.1):
            connection = ready.fileobj
            if connection is listener:
                selector.register(listener.accept()[0], selectors.EVENT_READ)
                continue
            try:
                words = connection.recv(4096).decode().split("\r\n")[2::2]
                connection.sendall(execute(log, *words).encode() + b"\r\n")
            except OSError, TypeError:  # a closed connection has no words
                selector.unregister(connection)
                connection.close()


if __name__ == "__main__":
    (serve_backend if BUG == "backend" else serve)(Log())
