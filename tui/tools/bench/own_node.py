"""The node program of `faultline bench own`. It runs as a script, and responds to `init` and `echo`.

Usage: own_node.py idle|ring|flood

- `idle`: the node only responds to requests.
- `ring`: each node sends `_TOKENS` messages to the next node, and forwards every such message that it receives.
- `flood`: n1 sends to n2 as fast as it can, and n2 reads slowly.
"""

import json
import os
import sys
import time
from typing import Any

_TOKENS = 200
_SLOW_READ_PAUSE_S = 0.02
_READ_BYTES = 16 * 1024


def _encode(src: str, dest: str, body: dict[str, Any]) -> bytes:
    return json.dumps({"src": src, "dest": dest, "body": body}).encode() + b"\n"


def _write(data: bytes) -> None:
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()


def _respond(line: bytes) -> bytes:
    request = json.loads(line)
    body = request["body"]
    response = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"], "echo": body.get("echo")}
    return _encode(request["dest"], request["src"], response)


def main(mode: str) -> None:
    node = os.environ["FAULTLINE_NODE"]
    token = _encode(node, f"n{(int(node[1:]) + 1) % 3}", {"type": "token", "term": 7, "entries": [1, 2, 3]})
    has_started = False
    rest = b""
    while data := os.read(0, _READ_BYTES):
        *lines, rest = (rest + data).split(b"\n")
        requests = [line for line in lines if b'"token"' not in line]
        _write(b"".join(map(_respond, requests)) + (token * (len(lines) - len(requests)) if mode == "ring" else b""))
        if mode == "ring" and not has_started:
            _write(token * _TOKENS)
        while mode == "flood" and node == "n1":
            _write(token * _TOKENS)
        if mode == "flood" and node == "n2":
            time.sleep(_SLOW_READ_PAUSE_S)
        has_started = True


if __name__ == "__main__":
    main(sys.argv[1])
