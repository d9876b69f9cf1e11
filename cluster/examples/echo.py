#!/usr/bin/env python3
"""The smallest node: it returns the payload of each echo request."""

from node import Message, Node

node = Node()


def on_echo(request: Message) -> None:
    node.reply(request, echo=request["body"]["echo"])


if __name__ == "__main__":
    node.on("echo", on_echo)
    node.run()
