"""A one-node g-set. Its arguments name a kind of storage, and optionally a defect."""

from __future__ import annotations

import json
import os
import sqlite3
import sys
import zlib
from pathlib import Path

PADDING = b" " * 1_500  # so that many records cross a block boundary


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def open_log(defect):
    path = Path("log")
    path.touch()
    elements = []
    size = 0
    for line in path.read_bytes().splitlines(keepends=True):
        checksum, _, record = line.partition(b" ")
        if checksum != b"%d" % zlib.crc32(record):
            break
        elements.append(int(record))
        size += len(line)
    if defect != "torn-tail":
        os.truncate(path, size)
    sync(path)

    def save():
        record = b"%d%b\n" % (elements[-1], PADDING)
        with path.open("ab") as file:
            file.write(b"%d %b" % (zlib.crc32(record), record))
        if defect != "no-fsync":
            sync(path)

    return elements, save


def open_snapshot(defect):
    path = Path("snapshot")
    elements = json.loads(path.read_bytes() or "[]") if path.exists() else []

    def save():
        new = path if defect == "in-place" else Path("new")
        new.write_bytes(json.dumps(elements).encode())
        sync(new)
        new.replace(path)
        if defect != "no-directory-sync":
            sync(".")

    return elements, save


def open_database(_defect):
    database = sqlite3.connect("db")
    database.execute("create table if not exists elements (value)")
    elements = [value for (value,) in database.execute("select * from elements")]

    def save():
        with database:
            database.execute("insert into elements values (?)", elements[-1:])

    return elements, save


def main(kind, defect=""):
    os.chdir(os.environ["FAULTLINE_DATA"])
    elements, save = {"log": open_log, "snapshot": open_snapshot, "sqlite": open_database}[kind](defect)
    sync(".")
    for request in map(json.loads, sys.stdin):
        body = request["body"]
        response = {"type": f"{body['type']}_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "read":
            response["value"] = elements
        elif body["type"] == "add":
            elements.append(body["element"])
            if defect != "ack-first":
                save()
        sys.stdout.write(json.dumps({"src": request["dest"], "dest": request["src"], "body": response}) + "\n")
        sys.stdout.flush()
        if body["type"] == "add" and defect == "ack-first":
            save()


if __name__ == "__main__":
    main(*sys.argv[1:])
