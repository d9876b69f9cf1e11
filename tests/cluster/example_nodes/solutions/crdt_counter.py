#!/usr/bin/env python3
"""A PN-counter as a state-based CRDT: increments and decrements have separate sums, so that every sum only grows."""

from collections import Counter

from node import Node

node = Node()
sums = {"increments": Counter(), "decrements": Counter()}  # each by node


def on_add(request):
    delta = request["body"]["delta"]
    sums["increments" if delta >= 0 else "decrements"][node.id] += abs(delta)
    node.reply(request)


def on_read(request):
    node.reply(request, value=sum(sums["increments"].values()) - sum(sums["decrements"].values()))


def on_replicate(request):
    for kind, by_node in request["body"]["sums"].items():
        for owner, total in by_node.items():
            sums[kind][owner] = max(sums[kind][owner], total)


def replicate():
    for peer in node.peers:
        node.send(peer, {"type": "replicate", "sums": sums})


if __name__ == "__main__":
    node.on("add", on_add)
    node.on("read", on_read)
    node.on("replicate", on_replicate)
    node.every(0.1, replicate)
    node.run()
