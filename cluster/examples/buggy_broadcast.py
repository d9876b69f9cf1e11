#!/usr/bin/env python3
"""Broadcast by log replication, with one bug. The tutorial (docs/tutorials/own-tutorial.md) finds and fixes it.

A node appends its clients' values to a log, sends them to every peer, and resends what a peer has not acknowledged.
"""

from __future__ import annotations

from collections import Counter

from node import Body, Message, Node

RETRY_INTERVAL_S = 2.0

node = Node()
values: set[int] = set()
log: list[int] = []  # the values from this node's own clients
acked: Counter[str] = Counter()  # by peer: how many log entries it has


def on_broadcast(request: Message) -> None:
    values.add(request["body"]["message"])
    log.append(request["body"]["message"])
    for peer in node.peers:
        replicate(peer, start=len(log) - 1)
    node.reply(request)


def replicate(peer: str, start: int) -> None:
    def on_ack(response: Body) -> None:
        acked[peer] = max(acked[peer], response["end"])

    node.request(peer, {"type": "replicate", "start": start, "values": log[start:]}, on_ack)


def on_replicate(request: Message) -> None:
    body = request["body"]
    values.update(body["values"])
    node.reply(request, end=body["start"] + len(body["values"]))


def retry() -> None:
    for peer in node.peers:
        if acked[peer] < len(log):
            node.log(f"{peer} has {acked[peer]} of {len(log)} entries; resending")
            replicate(peer, start=acked[peer])


if __name__ == "__main__":
    node.on("topology", node.reply)
    node.on("broadcast", on_broadcast)
    node.on("replicate", on_replicate)
    node.on("read", lambda request: node.reply(request, messages=sorted(values)))
    node.every(RETRY_INTERVAL_S, retry)
    node.run()
