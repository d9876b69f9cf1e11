"""A store that keeps all keys in one file. `ledger.py adapter PORT` is its client.

MODE=rewrite empties the file before it writes it, so a crash between the two calls loses every key. MODE=rename is correct.
"""
import json
import os
import socket
import sys


def save(values):
    name = "values" if os.environ["MODE"] == "rewrite" else "values.new"
    with open(name, "w") as file:
        file.write(json.dumps(values))
        file.flush()
        os.fsync(file.fileno())
    if name != "values":
        os.replace(name, "values")
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def serve(port, directory):
    os.chdir(directory)
    values = json.loads(open("values").read() or "{}") if os.path.exists("values") else {}
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind(("127.0.0.1", int(port)))
    print(f"loaded {len(values)} keys of {os.environ['ACCOUNT']} with {os.environ['LEDGER_PASSWORD']}", flush=True)
    while True:
        data, sender = link.recvfrom(4096)
        body = json.loads(data)
        key, answer = str(body.get("key")), {"type": body["type"] + "_ok"}
        if body["type"] in ("read", "cas") and key not in values:
            answer = {"type": "error", "code": 20}
        elif body["type"] == "read":
            answer["value"] = values[key]
        elif body["type"] == "cas" and values[key] != body["from"]:
            answer = {"type": "error", "code": 22}
        else:
            values[key] = body.get("to", body.get("value"))
            save(values)
        link.sendto(json.dumps(answer).encode(), sender)


def adapt(port):
    for line in sys.stdin:
        message = json.loads(line)
        body, answer = message["body"], {"type": "init_ok"}
        if body["type"] != "init":
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
                link.settimeout(0.3)
                try:
                    link.sendto(json.dumps(body).encode(), ("127.0.0.1", int(port)))
                    answer = json.loads(link.recv(4096))
                except OSError:
                    answer = {"type": "error", "code": 13}
        answer["in_reply_to"] = body["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)


adapt(sys.argv[2]) if sys.argv[1] == "adapter" else serve(*sys.argv[1:])
