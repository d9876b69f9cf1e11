"""The server of the client proxy benchmark. It responds to each 8-byte request with as many bytes as that requests.

Usage: stream_server.py PORT
"""

import socket
import sys
from contextlib import suppress
from threading import Thread


def serve(connection: socket.socket) -> None:
    with connection, suppress(ConnectionError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while request := connection.recv(8, socket.MSG_WAITALL):
            connection.sendall(bytes(int.from_bytes(request, "big")))


if __name__ == "__main__":
    with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
        while True:
            Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
