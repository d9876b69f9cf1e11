"""A teller pays each order through a JSON-RPC bank, and books it with a Lua script. It repeats both after an error."""
import hashlib
import itertools
import json
import socket
import sys
import time

LEDGER = """
if ARGV[1] == "count" then return redis.call("llen", KEYS[1]) end
if ARGV[1] == "add" then return redis.call("rpush", KEYS[1], ARGV[2]) end
"""
TOUCH = 'return redis.call("set", KEYS[1], ARGV[1])'


def exchange(port, data):
    with socket.create_connection(("127.0.0.1", int(port)), 2) as link:
        link.sendall(data.encode())
        if not (answer := link.recv(65536).decode()):
            raise OSError("no answer")
        return answer


def redis(port, *words):
    return exchange(port, f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))


def evaluate(port, source, key, *arguments):
    words = ("EVALSHA", hashlib.sha1(source.encode()).hexdigest(), "1", key, *arguments)
    if redis(port, *words).startswith("-NOSCRIPT"):
        redis(port, "SCRIPT", "LOAD", source)
        redis(port, *words)


def call(port, method, order):
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": [order]})
    exchange(port, f"POST /rpc HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}")


def repeat(function, *arguments):
    while True:
        try:
            return function(*arguments)
        except OSError:
            time.sleep(0.2)


def bank(port, db):
    listener = socket.create_server(("127.0.0.1", int(port)))
    while True:
        link, _ = listener.accept()
        with link:
            try:
                request = json.loads(link.recv(4096).partition(b"\r\n\r\n")[2])
                if request["method"] == "charge":
                    redis(db, "RPUSH", "charges", *request["params"])
                link.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
            except (OSError, ValueError):
                pass


def pay(bank, db):
    for number in itertools.count(101):
        order = f"P{number}"
        for method in ("quote", "verify", "charge"):
            repeat(call, bank, method, order)
        repeat(evaluate, db, LEDGER, "ledger", "add", order)
        repeat(evaluate, db, LEDGER, "ledger", "count")
        repeat(evaluate, db, TOUCH, "latest", order)
        time.sleep(0.4)


def audit(db, key):
    orders = [word for word in redis(db, "LRANGE", key, "0", "-1").split() if word.startswith("P")]
    for order in sorted({order for order in orders if orders.count(order) > 1}):
        print(f"order {order} is twice in {key}")


{"bank": bank, "pay": pay, "audit": audit}[sys.argv[1]](*sys.argv[2:])
