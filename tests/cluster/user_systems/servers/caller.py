"""A server that echoes TCP and UDP on its port, and calls other ports when a test tells it to.

Usage: caller.py PORT. A TCP request is one line:
- `tcp PORT`: connect, and respond with "echoed", "refused", "no handshake" or "no echo".
- `udp PORT` or `fresh PORT`: send a datagram from the server's own port or from a new socket. Respond with the port
  from which the echo came and the port that the receiver saw, or with "no echo".
Both take the time to wait for each step as a third word.
"""

import queue
import socket
import socketserver
import sys
import threading

PORT = int(sys.argv[1])
DATAGRAMS = socket.socket(type=socket.SOCK_DGRAM)
ECHOES = {}


def call_tcp(port, timeout_s):
    try:
        connection = socket.create_connection(("127.0.0.1", port), timeout_s)
    except ConnectionRefusedError:
        return "refused"
    except TimeoutError:
        return "no handshake"
    with connection:
        connection.sendall(b"echo\n")
        return connection.recv(100).decode().strip()


def call_udp(port, timeout_s):
    token = b"%d" % len(ECHOES)
    ECHOES[token] = queue.Queue()
    DATAGRAMS.sendto(b"ping " + token, ("127.0.0.1", port))
    return ECHOES[token].get(timeout=timeout_s)


def call_from_fresh_socket(port, timeout_s):
    with socket.socket(type=socket.SOCK_DGRAM) as fresh:
        fresh.settimeout(timeout_s)
        fresh.sendto(b"ping 0", ("127.0.0.1", port))
        data, source = fresh.recvfrom(100)
        return f"{source[1]} {data.split()[2].decode()}"


def serve_udp():
    while True:
        data, source = DATAGRAMS.recvfrom(100)
        kind, token, *seen = data.split()
        if kind == b"ping":
            DATAGRAMS.sendto(b"pong %b %d" % (token, source[1]), source)
        else:
            ECHOES[token].put(f"{source[1]} {seen[0].decode()}")


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        words = self.rfile.readline().decode().split()
        calls = {"tcp": call_tcp, "udp": call_udp, "fresh": call_from_fresh_socket}
        try:
            response = calls[words[0]](int(words[1]), float(words[2])) if len(words) == 3 else "echoed"
        except TimeoutError, queue.Empty:
            response = "no echo"
        self.wfile.write(f"{response}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def handle_error(self, request, client_address):
        """Ignore the resets with which probes close their connections."""


DATAGRAMS.bind(("127.0.0.1", PORT))
threading.Thread(target=serve_udp, daemon=True).start()
with Server(("127.0.0.1", PORT), Handler) as server:
    sys.stderr.write("listening\n")
    server.serve_forever()
