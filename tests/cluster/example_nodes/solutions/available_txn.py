#!/usr/bin/env python3
"""Totally available, read-committed transactions on last-writer-wins registers with Lamport timestamps."""

from node import Node

node = Node()
registers = {}  # key -> [timestamp, value]
clock = 0
unacked = {}  # peer -> key -> [timestamp, value]


def on_txn(request):
    writes = {}
    results = []
    for f, key, value in request["body"]["txn"]:
        if f == "w":
            writes[key] = value
        else:
            value = writes.get(key, registers.get(key, [None, None])[1])
        results.append([f, key, value])
    versions = {key: [[clock + 1, node.id], value] for key, value in writes.items()}
    merge(versions.items())
    for peer in node.peers:
        unacked.setdefault(peer, {}).update(versions)
    node.reply(request, txn=results)


def merge(versions):
    global clock  # noqa: PLW0603
    for key, version in versions:
        clock = max(clock, version[0][0])
        registers[key] = max(version, registers.get(key, version))


def on_replicate(request):
    merge(request["body"]["versions"])
    node.reply(request)


def replicate(peer):
    def on_ack(_):
        for key, version in batch:
            if unacked[peer].get(key) == version:
                del unacked[peer][key]

    batch = list(unacked[peer].items())
    if batch:
        node.request(peer, {"type": "replicate", "versions": batch}, on_ack)


def replicate_to_all():
    for peer in unacked:
        replicate(peer)


if __name__ == "__main__":
    node.on("txn", on_txn)
    node.on("replicate", on_replicate)
    node.every(0.02, replicate_to_all)
    node.run()
