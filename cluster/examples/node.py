"""A minimal library for nodes that exchange JSON messages on stdin and stdout (the Maelstrom protocol).

Handlers, callbacks and timers all run on one thread, so they need no locks. Needs Python 3.9 and no packages.
"""

from __future__ import annotations

import json
import os
import select
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

Body = dict[str, Any]
Message = dict[str, Any]  # src, dest and body

# Definite errors: the request did not take effect and never will.
NOT_SUPPORTED = 10
TEMPORARILY_UNAVAILABLE = 11
KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22

CALLBACKS_MAX = 10_000


@dataclass
class Timer:
    interval_s: float
    due: float
    action: Callable[[], None]


class Node:
    def __init__(self) -> None:
        self.id = ""
        self.peers: list[str] = []  # all other nodes
        self._handlers: dict[str, Callable[[Message], None]] = {"init": self._on_init}
        self._callbacks: dict[int, Callable[[Body], None]] = {}
        self._timers: list[Timer] = []
        self._last_msg_id = 0
        self._after_event: Callable[[], None] = lambda: None

    def on(self, message_type: str, handler: Callable[[Message], None]) -> None:
        """Call `handler` with each request of this type."""
        self._handlers[message_type] = handler

    def every(self, interval_s: float, action: Callable[[], None]) -> Timer:
        """Call `action` periodically, once the node is initialized."""
        self._timers.append(Timer(interval_s, time.monotonic() + interval_s, action))
        return self._timers[-1]

    def log(self, text: str) -> None:
        """Write a line to stderr. Stdout is reserved for messages."""
        sys.stderr.write(text + "\n")

    def report(self, **fields: Any) -> None:
        """Report fields of the node's state, which faultline shows and checks."""
        self.log(f"faultline-state {json.dumps(fields)}")

    def after_each_event(self, action: Callable[[], None]) -> None:
        """Call `action` whenever a message or a timer has been handled."""
        self._after_event = action

    def send(self, dest: str, body: Body, src: str = "") -> None:
        """Send a message. To forward a client's request, pass the client as `src`."""
        sys.stdout.write(json.dumps({"src": src or self.id, "dest": dest, "body": body}) + "\n")
        sys.stdout.flush()

    def request(self, dest: str, body: Body, callback: Callable[[Body], None]) -> None:
        """Send a request, and call `callback` with the body of the response, if one arrives."""
        self._last_msg_id += 1
        self._callbacks[self._last_msg_id] = callback
        self._callbacks.pop(self._last_msg_id - CALLBACKS_MAX, None)  # a lost request never gets a response
        self.send(dest, {**body, "msg_id": self._last_msg_id})

    def reply(self, request: Message, **fields: Any) -> None:
        """Respond to a request of type X. The response has type X_ok, unless `fields` has a type."""
        body = request["body"]
        self.send(request["src"], {"type": body["type"] + "_ok", **fields, "in_reply_to": body["msg_id"]})

    def run(self) -> None:
        """Handle messages and timers until stdin is closed."""
        unfinished = b""
        while True:
            if select.select([sys.stdin], [], [], self._time_to_next_timer())[0]:
                data = os.read(sys.stdin.fileno(), 65536)
                if not data:
                    return
                *lines, unfinished = (unfinished + data).split(b"\n")
                for line in lines:
                    self._dispatch(json.loads(line))
                    self._after_event()
            self._run_timers()

    def _time_to_next_timer(self) -> float | None:
        if not self.id or not self._timers:
            return None
        return max(0, min(timer.due for timer in self._timers) - time.monotonic())

    def _run_timers(self) -> None:
        now = time.monotonic()
        for timer in self._timers:
            if self.id and timer.due <= now:
                timer.due = now + timer.interval_s
                timer.action()
                self._after_event()

    def _dispatch(self, message: Message) -> None:
        body = message["body"]
        if "in_reply_to" in body:
            if callback := self._callbacks.pop(body["in_reply_to"], None):
                callback(body)
        elif body["type"] in self._handlers:
            self._handlers[body["type"]](message)
        elif "msg_id" in body:
            self.reply(message, type="error", code=NOT_SUPPORTED, text=f"unknown request type {body['type']}")

    def _on_init(self, request: Message) -> None:
        self.id = request["body"]["node_id"]
        self.peers = [node for node in request["body"]["node_ids"] if node != self.id]
        self.reply(request)
