#!/usr/bin/env python3
"""Broadcast through a hub, in batches. The hub is hard-coded as n0, as in many real solutions."""

import time

from node import Node

HUB = "n0"
BATCH_INTERVAL_S = 0.1
RETRY_AFTER_S = 0.5

node = Node()
values = set()
send_at = {}  # peer -> unacknowledged value -> time of the next attempt


def on_topology(request):
    for peer in node.peers if node.id == HUB else [HUB]:
        send_at[peer] = {}
    node.reply(request)


def learn(request, received):
    for peer, pending in send_at.items():
        if peer != request["src"]:
            pending.update(dict.fromkeys(received - values, 0))
    values.update(received)
    node.reply(request)


def send_batch(peer):
    def on_ack(_):
        for value in batch:
            pending.pop(value, None)

    now = time.monotonic()
    pending = send_at[peer]
    batch = [value for value, due in pending.items() if due <= now]
    if batch:
        pending.update(dict.fromkeys(batch, now + RETRY_AFTER_S))
        node.request(peer, {"type": "batch", "values": batch}, on_ack)


def send_batches():
    for peer in send_at:
        send_batch(peer)


if __name__ == "__main__":
    node.on("topology", on_topology)
    node.on("broadcast", lambda request: learn(request, {request["body"]["message"]}))
    node.on("batch", lambda request: learn(request, set(request["body"]["values"])))
    node.on("read", lambda request: node.reply(request, messages=sorted(values)))
    node.every(BATCH_INTERVAL_S, send_batches)
    node.run()
