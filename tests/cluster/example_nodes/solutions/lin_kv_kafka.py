#!/usr/bin/env python3
"""Kafka-style logs in the lin-kv service: one array per log, and one object for the committed offsets."""

from node import Node

node = Node()


def read(key, default, then):
    node.request("lin-kv", {"type": "read", "key": key}, lambda response: then(response.get("value", default)))


def update(key, default, change, then):
    """Replace a value with `change(value)`, retrying on conflicts, and call `then` with the old value."""

    def on_value(old):
        def on_result(response):
            if response["type"] == "error":
                read(key, default, on_value)
            else:
                then(old)

        body = {"type": "cas", "key": key, "from": old, "to": change(old), "create_if_not_exists": True}
        node.request("lin-kv", body, on_result)

    read(key, default, on_value)


def on_send(request):
    body = request["body"]
    update(f"log-{body['key']}", [], lambda log: [*log, body["msg"]], lambda log: node.reply(request, offset=len(log)))


def on_poll(request):
    remaining = list(request["body"]["offsets"].items())
    messages = {}

    def read_next_log():
        if remaining:
            read(f"log-{remaining[-1][0]}", [], on_log)
        else:
            node.reply(request, msgs=messages)

    def on_log(log):
        key, first = remaining.pop()
        messages[key] = list(enumerate(log))[first:]
        read_next_log()

    read_next_log()


def on_commit_offsets(request):
    def advance(old):
        return old | {key: max(offset, old.get(key, offset)) for key, offset in request["body"]["offsets"].items()}

    update("committed", {}, advance, lambda _: node.reply(request))


def on_list_committed_offsets(request):
    def on_offsets(offsets):
        node.reply(request, offsets={key: offsets[key] for key in request["body"]["keys"] if key in offsets})

    read("committed", {}, on_offsets)


if __name__ == "__main__":
    node.on("send", on_send)
    node.on("poll", on_poll)
    node.on("commit_offsets", on_commit_offsets)
    node.on("list_committed_offsets", on_list_committed_offsets)
    node.run()
