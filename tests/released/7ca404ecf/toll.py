"""A toll gate that charges each car, and a lane that retries, so a lost response charges a car twice."""
import collections
import itertools
import json
import os
import socket
import sys
import time


def gate(port, path):
    listener = socket.create_server(("127.0.0.1", int(port)))
    while True:
        with listener.accept()[0] as link, open(path, "a") as charges:
            try:
                link.settimeout(2)
                car = json.loads(link.recv(4096).partition(b"\r\n\r\n")[2])["car"]
                print(car, file=charges, flush=True)
                link.sendall(b"HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n")
            except (OSError, ValueError):
                pass


def post(port, car):
    body = json.dumps({"car": car, "account": os.environ["ACCOUNT"]})
    head = f"POST /charges HTTP/1.1\r\nHost: gate\r\nAuthorization: Bearer {os.environ['API_TOKEN']}\r\n"
    head += f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    try:
        with socket.create_connection(("127.0.0.1", int(port)), 2) as link:
            link.sendall((head + body).encode())
            return b" 201 " in link.recv(4096)
    except OSError:
        return False


def lane(port):
    print("billing", os.environ["ACCOUNT"], "with", os.environ["API_TOKEN"], flush=True)
    for number in itertools.count(101):
        while not post(port, f"C{number}"):
            time.sleep(0.2)
        time.sleep(0.4)


def audit(path):
    with open(path, "a+") as charges:
        charges.seek(0)
        for car, count in collections.Counter(charges.read().split()).items():
            if count > 1:
                print(f"car {car} was charged {count} times")


{"gate": gate, "lane": lane, "audit": audit}[sys.argv[1]](*sys.argv[2:])
