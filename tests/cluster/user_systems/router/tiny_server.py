"""A one-file key-value server and its adapter, with optional defects, for tests of server files.

Usage: tiny_server.py serve|adapt PORT [DEFECT]. A request to the server is one line of JSON, or ROLE, ENV or EXIT.
"""

import json
import os
import signal
import socket
import socketserver
import sys
import threading

STORE: dict[str, object] = {}
LOCK = threading.Lock()


def execute(request, defect):
    if request["type"] == "hang":
        signal.pause()
    key = str(request["key"])
    if request["type"] == "write":
        if not (defect == "forgetful" and key.startswith("slot/")):
            STORE[key] = request["value"]
        return {"type": "write_ok"}
    if key not in STORE:
        return {"type": "error", "code": 20}
    if request["type"] == "read":
        return {"type": "read_ok", "value": STORE[key]}
    if STORE[key] != request["from"]:
        return {"type": "error", "code": 22}
    STORE[key] = request["to"]
    return {"type": "cas_ok"}


def start_detached(*, is_orphan):
    """Start an idle process in its own session that ignores SIGTERM, and return its PID. It exits after 5 minutes."""
    read_end, write_end = os.pipe()
    child = os.fork()
    if child == 0:
        os.setsid()
        if not (is_orphan and os.fork()):
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            signal.alarm(300)
            os.write(write_end, b"%d" % os.getpid())
            signal.pause()
        os._exit(0)
    if is_orphan:
        os.waitpid(child, 0)
    return int(os.read(read_end, 16))


def serve(port, defect):
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            for line in self.rfile:
                if line == b"EXIT\n":
                    sys.stderr.write("panic: out of cheese\n")
                    os._exit(0 if defect == "slow-daemon" else 3)
                with LOCK:
                    fixed = {b"ROLE\n": "leader", b"ENV\n": dict(os.environ)}
                    response = fixed.get(line) or execute(json.loads(line), defect)
                self.wfile.write(json.dumps(response).encode() + b"\n")

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = True
        daemon_threads = True

        def handle_error(self, request, client_address):
            """Ignore the resets with which probes close their connections."""

    os.write(1, b"serving\n")
    if defect == "config":
        sys.exit("FatalError: bad option")
    if defect == "quits":
        return
    if defect == "daemon":
        os.write(1, b"%d\n" % start_detached(is_orphan=True))
        return
    if defect == "slow-daemon":
        start_detached(is_orphan=True)
    if defect == "workers":
        os.write(1, b"%d %d\n" % (start_detached(is_orphan=False), start_detached(is_orphan=True)))
    if defect == "peer":
        _peer = socket.create_connection(("127.0.0.1", int(os.environ["PEER"])))  # stays open while the server runs
        _peer.sendall(b"ROLE\n")
        _peer.recv(100)
    if defect == "deaf":
        signal.pause()
    Server(("127.0.0.1", port), Handler).serve_forever()


def serve_with_udp(port, defect):
    with socket.socket(type=socket.SOCK_DGRAM) as gossip:
        gossip.bind(("127.0.0.1", port))
        serve(port, defect)


def adapt(port, defect):
    if defect == "mute":
        signal.pause()
    server = socket.create_connection(("127.0.0.1", port)).makefile("rw")
    for line in sys.stdin:
        message = json.loads(line)
        request = message["body"]
        response = {"type": "init_ok"}
        if request["type"] != "init":
            server.write(json.dumps(request) + "\n")
            server.flush()
            response = json.loads(server.readline())
            if defect == "garbage":
                sys.stdout.write("sent a request\n")
        body = {**response, "in_reply_to": request["msg_id"]}
        sys.stdout.write(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    {"serve": serve_with_udp if "udp" in sys.argv[3:] else serve, "adapt": adapt}[sys.argv[1]](
        int(sys.argv[2]), "".join(sys.argv[3:])
    )
