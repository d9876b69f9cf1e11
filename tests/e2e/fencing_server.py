"""A durable store that speaks enough of Redis's protocol for the built-in client.

It exits with 0 if it oversleeps its lease. With a defect, its restart is "slow", "hangs" or "loops".
"""

import json
import select
import socket
import sys
import time
from pathlib import Path


def describe_store(defect="", step_s=1):
    command = [sys.executable, "-ISu", __file__, "{client}", defect, str(step_s)]
    keys = 'ports = ["client"]\ncwd = "{data}"\nclient = "redis://127.0.0.1:{client}"\n'
    return f"[server.store]\ncommand = {json.dumps(command)}\n{keys}"


def recover(defect, step_s):
    for number in range(0, 150 if defect == "slow" else 10**6, 10):
        if defect == "loops":
            sys.stderr.write(f"cannot lock the log (attempt {number})\n")
        elif defect == "slow" or number < 30:
            sys.stderr.write(f"replayed {number} of 150 segments\n")
        time.sleep(10 * step_s)  # allow(sleep): the server's slow recovery


def respond(words, data):
    if words[0] == "GET":
        value = data.get(words[1])
        return "$-1" if value is None else f"${len(value)}\r\n{value}"
    is_cas = words[0] == "EVAL"
    if is_cas and data.get(words[3]) != words[4]:
        return ":0"
    key, value = (words[3], words[5]) if is_cas else words[1:3]
    data[key] = value
    with Path("log").open("a") as file:
        file.write(json.dumps([key, value]) + "\n")
    return ":1" if is_cas else "+OK"


def serve(port, defect, step_s):
    log = Path("log")
    if defect and log.exists():
        recover(defect, step_s)
    data = dict(map(json.loads, log.read_text().splitlines())) if log.exists() else {}
    sockets = [socket.create_server(("127.0.0.1", port))]
    renewed = time.monotonic()
    while True:
        readable = select.select(sockets, [], [], 0.1)[0]
        now = time.monotonic()
        if not defect and now - renewed > 1 and not Path("fenced").exists():
            Path("fenced").touch()
            sys.stderr.write("lease expired; exiting\n")
            return
        renewed = now  # so that a pause during a request counts too
        for each in readable:
            if each is sockets[0]:
                sockets.append(each.accept()[0])
                continue
            try:
                words = each.recv(65536).decode().split("\r\n")[2::2]
                each.sendall(f"{respond(words, data)}\r\n".encode())
            except OSError, IndexError:
                sockets.remove(each)
                each.close()


if __name__ == "__main__":
    serve(int(sys.argv[1]), sys.argv[2], float(sys.argv[3]))
