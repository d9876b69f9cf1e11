"""A parcel service for the tests of `faultline app`: `courier.py ROLE PORT [ARGUMENT]`.

The depot keeps sets of words as files. The desk books a parcel with two requests to the depot, and without a retry.
"""

import http.server
import itertools
import signal
import socket
import sys
import time
import urllib.request
from contextlib import suppress
from pathlib import Path


def call(port, path):
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", method="POST")
    with urllib.request.urlopen(request, timeout=5) as response:
        return response.read().decode()


def serve(port, respond):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = respond(*self.path.split("/")[1:]).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    http.server.HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


def run_depot(port, folder):
    def respond(verb, name, word):
        path = Path(folder, f"{name}-{word}")
        if verb == "add":
            path.touch()
        else:
            path.unlink(missing_ok=True)
        return "ok"

    serve(port, respond)


def run_desk(port, depot):
    def respond(verb, parcel):
        for name in ("parcels", "labels"):
            call(depot, f"/{'add' if verb == 'book' else 'remove'}/{name}/{parcel}")
        return "ok"

    serve(port, respond)


def run_breaker(port, depot):
    """A desk that drops every request for 100 s after an error."""
    closed_until_s = 0.0

    def respond(*words):
        nonlocal closed_until_s
        if time.monotonic() < closed_until_s:
            raise ConnectionError
        try:
            return call(depot, "/" + "/".join(words))
        except OSError:
            closed_until_s = time.monotonic() + 100
            raise

    serve(port, respond)


def run_suite(desk):
    for parcel in range(100, 110):
        try:
            call(desk, f"/book/P{parcel}")
        finally:
            call(desk, f"/cancel/P{parcel}")


def run_customer(depot, manner):
    """A `fragile` one exits with an error at its first failed request, and a `quitting` one with 0.

    A `stubborn` one goes on. So does a `patient` one, which also sends data that is not HTTP.
    """
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    for parcel in itertools.count(100):
        try:
            call(depot, f"/add/letters/L{parcel}")
        except OSError:
            if manner in ("fragile", "quitting"):
                sys.exit(int(manner == "fragile"))
        if manner == "patient":
            with suppress(OSError), socket.create_connection(("127.0.0.1", int(depot))) as connection:
                connection.sendall(b"\x16\x03\x01 not HTTP\r\n")
                connection.recv(100)
        time.sleep(0.1)  # allow(sleep): paces the application's requests


def run_van(depot):
    """Its loop ends at its first failed request, but its process stays up."""
    with suppress(OSError):
        for parcel in itertools.count(100):
            call(depot, f"/add/deliveries/D{parcel}")
            time.sleep(0.1)  # allow(sleep): paces the application's requests
    signal.pause()


def audit(folder, name):
    """Print the parcels that are not in the set `name`."""
    for path in sorted(Path(folder).glob("parcels-*")):
        parcel = path.name.partition("-")[2]
        if not Path(folder, f"{name}-{parcel}").exists():
            sys.stdout.write(f"parcel {parcel} is not among the {name}\n")


if __name__ == "__main__":
    roles = {
        "depot": run_depot,
        "desk": run_desk,
        "breaker": run_breaker,
        "suite": run_suite,
        "customer": run_customer,
        "van": run_van,
        "audit": audit,
    }
    roles[sys.argv[1]](*sys.argv[2:])
