#!/usr/bin/env python3
"""Broadcast by gossip: a node passes each new value to its neighbors, and retries until they acknowledge it.

With --no-retry, each value is sent once, so a partition loses values. Values are kept in memory only.
"""

from __future__ import annotations

import argparse

from node import Message, Node

RETRY_INTERVAL_S = 0.5

node = Node()
values: set[int] = set()
unacked: dict[str, set[int]] = {}  # by neighbor
unacked_at_last_retry: dict[str, set[int]] = {}


def on_topology(request: Message) -> None:
    for neighbor in request["body"]["topology"][node.id]:
        unacked[neighbor] = set(values)
    node.reply(request)


def on_broadcast(request: Message) -> None:
    spread({request["body"]["message"]}, request["src"])
    node.reply(request)


def on_gossip(request: Message) -> None:
    spread(set(request["body"]["values"]), request["src"])
    node.reply(request)


def on_read(request: Message) -> None:
    node.reply(request, messages=sorted(values))


def spread(received: set[int], sender: str) -> None:
    new = received - values
    values.update(new)
    for neighbor, pending in unacked.items():
        if new and neighbor != sender:
            pending.update(new)
            send_gossip(neighbor, new)


def send_gossip(neighbor: str, batch: set[int]) -> None:
    body = {"type": "gossip", "values": sorted(batch)}
    node.request(neighbor, body, lambda _: unacked[neighbor].difference_update(batch))


def retry() -> None:
    """Resend the values that have been unacknowledged for a whole interval."""
    for neighbor, pending in unacked.items():
        if overdue := pending & unacked_at_last_retry.get(neighbor, set()):
            node.log(f"resending {len(overdue)} values to {neighbor}")
            send_gossip(neighbor, overdue)
        unacked_at_last_retry[neighbor] = set(pending)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--no-retry", action="store_true", help="send each value only once")
    if not parser.parse_args().no_retry:
        node.every(RETRY_INTERVAL_S, retry)
    node.on("topology", on_topology)
    node.on("broadcast", on_broadcast)
    node.on("gossip", on_gossip)
    node.on("read", on_read)
    node.run()
