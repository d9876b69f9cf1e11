#!/usr/bin/env python3
"""A key-value store on PySyncObj, a real Raft library. Run it with --ordered.

The library is unmodified: this adapter only replaces its TCP transport. With --snapshots, the library compacts its log
every 20 entries instead of every 5,000, so that a short run also tests snapshots. See docs/tutorials/own-library.md.
"""

from __future__ import annotations

import base64
import os
import sys
import uuid
from typing import Any

from node import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Body, Message, Node

try:
    from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
    from pysyncobj.node import Node as Peer
    from pysyncobj.transport import Transport
except ModuleNotFoundError:
    sys.exit(f"this example needs PySyncObj; run: {sys.executable} -m pip install pysyncobj==0.3.17")

RAFT_MESSAGES = (
    "request_vote",
    "response_vote",
    "append_entries",
    "next_node_idx",
    "apply_command",
    "apply_command_response",
)
OUTCOME_UNKNOWN = 13  # an indefinite error: the request may still take effect
TICK_S = 0.05  # as in the library's own thread

node = Node()


def to_json(value: Any) -> Any:
    """Encode the bytes in a message. Its other fields stay readable in the timeline."""
    if isinstance(value, dict):
        return {name: to_json(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [to_json(item) for item in value]
    return {"base64": base64.b64encode(value).decode()} if isinstance(value, bytes) else value


def from_json(value: Any) -> Any:
    if isinstance(value, dict) and "base64" in value:
        return base64.b64decode(value["base64"])
    if isinstance(value, dict):
        return {name: from_json(item) for name, item in value.items()}
    return [from_json(item) for item in value] if isinstance(value, list) else value


class MessageTransport(Transport):
    """Gives the library what TCP does: a connection delivers its messages in order, and nothing after a lost one.

    A receiver that sees a gap resets the connection. The sender then reports a disconnect, and opens a new connection.
    """

    def __init__(self) -> None:
        super().__init__(None, None, None)
        # For each peer, the connection's ID and the number of its next message
        self._outgoing: dict[str, tuple[str, int]] = {}
        self._incoming: dict[str, tuple[str, int]] = {}

    def connect(self, peer: str) -> None:
        self._outgoing[peer] = (uuid.uuid4().hex[:8], 0)
        self._onNodeConnected(Peer(peer))

    def send(self, peer: Peer, message: dict[str, Any]) -> bool:
        connection, number = self._outgoing[peer.id]
        self._outgoing[peer.id] = (connection, number + 1)
        node.send(peer.id, {**to_json(message), "connection": connection, "number": number})
        return True

    def on_message(self, message: Message) -> None:
        peer, body = message["src"], message["body"]
        connection, number = body.pop("connection"), body.pop("number")
        if number > 0 and self._incoming.get(peer) != (connection, number):
            node.send(peer, {"type": "reset", "connection": connection})
            return
        self._incoming[peer] = (connection, number + 1)
        self._onMessageReceived(Peer(peer), from_json(body))
        ticker.due = 0  # as the library's own loop does, tick once the available messages are handled

    def on_reset(self, message: Message) -> None:
        peer = message["src"]
        if message["body"]["connection"] == self._outgoing[peer][0]:
            self._onNodeDisconnected(Peer(peer))
            self.connect(peer)


class Store(SyncObj):
    def __init__(self) -> None:
        conf = SyncObjConf(autoTick=False, useFork=False)
        if directory := os.environ.get("FAULTLINE_DATA"):
            conf.journalFile = os.path.join(directory, "journal")
            conf.fullDumpFile = os.path.join(directory, "snapshot")
        if "--snapshots" in sys.argv:
            conf.logCompactionMinEntries = 20
        super().__init__(node.id, node.peers, conf, nodeClass=Peer, transport=transport)
        self.values: dict[Any, Any] = {}  # a snapshot contains the attributes that are set after `super().__init__`

    @replicated
    def execute(self, request: Body) -> Body:
        """Apply a committed request, and return the fields of its response. Reads also go through the log."""
        kind, key = request["type"], request["key"]
        if kind != "write" and key not in self.values:
            return {"type": "error", "code": KEY_DOES_NOT_EXIST}
        if kind == "read":
            return {"value": self.values[key]}
        if kind == "cas" and self.values[key] != request["from"]:
            return {"type": "error", "code": PRECONDITION_FAILED}
        self.values[key] = request["to" if kind == "cas" else "value"]
        return {}

    def describe_log(self) -> Body:
        """Return the log for `--watch`. The library has no public accessor."""
        entries = self._SyncObj__raftLog[:]
        return {"first": entries[0][1], "entries": [term for _command, _index, term in entries]}


transport = MessageTransport()
store: Store  # needs the node's ID, so `on_init` creates it
ticker = node.every(TICK_S, lambda: store.doTick())


def on_init(request: Message) -> None:
    global store  # noqa: PLW0603
    node.id = request["body"]["node_id"]
    node.peers = [peer for peer in request["body"]["node_ids"] if peer != node.id]
    store = Store()
    store.doTick()  # loads the snapshot, which must precede the first message
    for peer in node.peers:
        transport.connect(peer)
    node.reply(request)


def on_request(request: Message) -> None:
    def on_result(response: Body, error: int) -> None:
        if error == FAIL_REASON.SUCCESS:
            node.reply(request, **response)
        else:
            node.reply(request, type="error", code=OUTCOME_UNKNOWN, text=f"PySyncObj's FAIL_REASON {error}")

    store.execute(request["body"], callback=on_result)


if __name__ == "__main__":
    node.on("init", on_init)
    node.on("reset", transport.on_reset)
    for message_type in RAFT_MESSAGES:
        node.on(message_type, transport.on_message)
    for message_type in ("read", "write", "cas"):
        node.on(message_type, on_request)
    node.run()
