#!/usr/bin/env python3
"""A counter stored in seq-kv, the built-in sequentially consistent key-value service."""

from __future__ import annotations

import uuid

from node import Body, Message, Node

SERVICE = "seq-kv"

node = Node()


def on_add(request: Message) -> None:
    """Read the counter and compare-and-set it. Start again if the value was stale or has changed."""

    def on_value(response: Body) -> None:
        old = response.get("value", 0)
        new = old + request["body"]["delta"]
        cas = {"type": "cas", "key": "counter", "from": old, "to": new, "create_if_not_exists": True}
        node.request(SERVICE, cas, on_result)

    def on_result(response: Body) -> None:
        if response["type"] == "error":
            on_add(request)
        else:
            node.reply(request)

    node.request(SERVICE, {"type": "read", "key": "counter"}, on_value)


def on_read(request: Message) -> None:
    """Reply with the counter's current value.

    seq-kv may serve stale reads, but never a state older than the caller's last write. Writing a unique value to
    another key first therefore makes the read fresh.
    """

    def on_written(_: Body) -> None:
        node.request(SERVICE, {"type": "read", "key": "counter"}, on_value)

    def on_value(response: Body) -> None:
        node.reply(request, value=response.get("value", 0))

    node.request(SERVICE, {"type": "write", "key": "barrier", "value": uuid.uuid4().hex}, on_written)


if __name__ == "__main__":
    node.on("add", on_add)
    node.on("read", on_read)
    node.run()
