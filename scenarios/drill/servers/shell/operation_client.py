"""The program behind each operation: operation_client.py SOCKET OPERATION [ARGUMENT...]

It runs for every `psql` or `redis-cli` too, so it imports nothing from faultline.
"""

import os
import signal
import socket
import stat
import sys

PIPED_BYTES_MAX = 16 * 1024  # a request is one line, which the drill limits to 64 KiB


def send_request(path: str, words: list[str]) -> tuple[int, bytes]:
    """Return the operation's exit code and output. From now on, SIGINT and SIGPIPE end this process silently."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(path)
            connection.sendall(os.fsencode("\0".join(words)).replace(b"\n", b" ") + b"\n")
            response = connection.makefile("rb").read()
    except OSError:
        response = b""
    response = response or b"1the drill has ended\n"
    return int(response[:1]), response[1:]


def add_piped_lines(words: list[str]) -> list[str]:
    """Turn `COMMAND | pin` into the operation `pin-output LINE...`."""
    if words != ["pin"] or not stat.S_ISFIFO(os.fstat(0).st_mode):
        return words
    text = os.fsdecode(sys.stdin.buffer.read()[-PIPED_BYTES_MAX:])
    lines = [line for line in text.replace("\0", " ").splitlines() if line.strip()]
    return ["pin-output", *lines] if lines else words


def print_response(status: int, output: bytes) -> int:
    os.write(2 if status else 1, output)
    return status


if __name__ == "__main__":
    sys.exit(print_response(*send_request(sys.argv[1], add_piped_lines(sys.argv[2:]))))
