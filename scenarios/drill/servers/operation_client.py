"""The program behind each operation: operation_client.py SOCKET OPERATION [ARGUMENT...]

It runs for every `psql` or `redis-cli` too, so it imports nothing from faultline.
"""

from __future__ import annotations

import os
import signal
import socket
import sys


def main() -> int:
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    path, *words = sys.argv[1:]
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(path)
            connection.sendall(os.fsencode("\0".join(words)).replace(b"\n", b" ") + b"\n")
            response = connection.makefile("rb").read()
    except OSError:
        response = b""
    response = response or b"1the drill has ended\n"
    status = int(response[:1])
    os.write(2 if status else 1, response[1:])
    return status


if __name__ == "__main__":
    sys.exit(main())
