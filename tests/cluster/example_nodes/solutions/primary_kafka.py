#!/usr/bin/env python3
"""Kafka-style logs in the memory of one node. The other nodes forward their requests to it."""

from collections import defaultdict

from node import Node

node = Node()
logs = defaultdict(list)
committed = {}


def send(body):
    log = logs[body["key"]]
    log.append([len(log), body["msg"]])
    return {"offset": len(log) - 1}


def poll(body):
    return {"msgs": {key: logs[key][first:] for key, first in body["offsets"].items()}}


def commit_offsets(body):
    for key, offset in body["offsets"].items():
        committed[key] = max(offset, committed.get(key, offset))
    return {}


def list_committed_offsets(body):
    return {"offsets": {key: committed[key] for key in body["keys"] if key in committed}}


OPERATIONS = {operation.__name__: operation for operation in (send, poll, commit_offsets, list_committed_offsets)}


def on_request(request):
    primary = min([node.id, *node.peers])
    body = request["body"]
    if node.id == primary:
        node.reply(request, **OPERATIONS[body["type"]](body))
    else:
        node.send(primary, body, src=request["src"])


if __name__ == "__main__":
    for name in OPERATIONS:
        node.on(name, on_request)
    node.run()
