"""A small shop with a bug: a retry can charge an order twice. It needs only Python's standard library.

shop.py payments PORT DATABASE    serves POST /charges, and stores the charges in SQLite
shop.py checkout PORT             charges one order after another, and retries after an error
shop.py audit DATABASE            prints each order that was charged more than once
"""

import itertools
import json
import sqlite3
import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, HTTPServer


def serve_payments(port: str, path: str) -> None:
    database = sqlite3.connect(path)
    database.execute("CREATE TABLE IF NOT EXISTS charges (order_id TEXT)")

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            charge = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            with database:
                database.execute("INSERT INTO charges VALUES (:order)", charge)
            self.send_response(201)
            self.send_header("Content-Length", "0")
            self.end_headers()

    HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


def post_charge(port: str, order: str) -> None:
    with closing(HTTPConnection("127.0.0.1", int(port), timeout=2)) as connection:
        connection.request("POST", "/charges", json.dumps({"order": order}), {"Content-Type": "application/json"})
        connection.getresponse()


def run_checkout(port: str) -> None:
    for number in itertools.count(101):
        while True:
            try:
                post_charge(port, f"A{number}")
                break
            except (OSError, HTTPException) as error:
                sys.stderr.write(f"retrying order A{number} after {error!r}\n")
                time.sleep(0.2)
        time.sleep(0.1)


def audit(path: str) -> None:
    query = "SELECT order_id, count(*) FROM charges GROUP BY order_id HAVING count(*) > 1"
    for order, count in sqlite3.connect(path).execute(query):
        sys.stdout.write(f"order {order} was charged {count} times\n")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["payments", port, path]:
            serve_payments(port, path)
        case ["checkout", port]:
            run_checkout(port)
        case ["audit", path]:
            audit(path)
        case _:
            sys.exit(__doc__)
