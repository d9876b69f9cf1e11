#!/usr/bin/env python3
"""Generates unique IDs without coordination, so it stays available during a partition."""

import itertools
import time

from node import Message, Node

node = Node()
started_ns = time.time_ns()  # keeps IDs unique after a restart, which resets `sequence`
sequence = itertools.count()


def on_generate(request: Message) -> None:
    node.reply(request, id=f"{node.id}-{started_ns}-{next(sequence)}")


if __name__ == "__main__":
    node.on("generate", on_generate)
    node.run()
