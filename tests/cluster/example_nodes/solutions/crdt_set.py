#!/usr/bin/env python3
"""A grow-only set as a state-based CRDT: each node periodically sends all of its elements to its peers."""

from node import Node

node = Node()
elements = set()


def on_add(request):
    elements.add(request["body"]["element"])
    node.reply(request)


def on_replicate(request):
    elements.update(request["body"]["elements"])


def replicate():
    for peer in node.peers:
        node.send(peer, {"type": "replicate", "elements": sorted(elements)})


if __name__ == "__main__":
    node.on("add", on_add)
    node.on("replicate", on_replicate)
    node.on("read", lambda request: node.reply(request, value=sorted(elements)))
    node.every(0.1, replicate)
    node.run()
