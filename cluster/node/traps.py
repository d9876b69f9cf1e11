"""Stops a node before it reads a message, or right after it has done something: a debugger's break.

Law 1: a node without traps takes its inputs as ever, and does not know that there could be any.
Law 2: who is caught has read neither the message that it stands before nor anything behind it, and takes no turn until it goes on.
Law 3: what it stood before is read when it goes on, or lost: it is never caught by the same message again.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from cluster.causes.patterns import Pattern
from cluster.causes.traps import stops_after, stops_before
from cluster.core.effects import FromGossip, FromPeer, ReplicaInput
from cluster.node.inbox import Inbox, NumberedOrder
from cluster.node.recorder import Recorder
from cluster.telemetry.control import Caught


class Stands(Exception):
    """Not an error: the node takes no further turn for now."""

    def __init__(self, caught: Caught) -> None:
        super().__init__("stopped at a breakpoint")
        self.caught = caught


class Traps:
    """In the place of the node's inbox. For all but `take` it is that one."""

    def __init__(self, inbox: Inbox, recorder: Recorder) -> None:
        self.inbox = inbox
        self._recorder = recorder
        self.patterns: tuple[Pattern, ...] = ()
        self.version = 0
        self.stands = False  # until it goes on
        self._held: FromPeer | FromGossip | None = None  # what it stood before last
        self._loses = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.inbox, name)

    def __len__(self) -> int:
        return len(self.inbox)

    def take(self) -> Iterator[ReplicaInput | NumberedOrder]:
        """Raises `Stands` in the place of what would be taken next."""
        inputs = self.inbox.take()
        for at, input in enumerate(inputs):
            if self._recorder.last is not None and self._has_done():
                raise self._stand(inputs[at:])
            if isinstance(input, FromPeer | FromGossip):
                if input is self._held:
                    self._held = None
                    if self._loses:
                        self._recorder.lost(input.sender, self._recorder.replica.node, input.message, "dropped", 0)
                        self._loses = False
                        continue
                elif self._waits_for(input):
                    self._held = input
                    raise self._stand(inputs[at:], input)
            yield input
        if self._recorder.last is not None and self._has_done():
            raise self._stand(())

    def go_on(self, *, lose: bool) -> None:
        """Law 3."""
        self.stands = False
        self._loses = lose and self._held is not None

    def _stand(
        self, unread: Sequence[ReplicaInput | NumberedOrder], before: FromPeer | FromGossip | None = None
    ) -> Stands:
        self.inbox.put_back(unread)
        self.stands = True
        caught = Caught(self._recorder.replica.node, self.version)
        return Stands(caught if before is None else replace(caught, sender=before.sender, message=before.message))

    def _waits_for(self, input: FromPeer | FromGossip) -> bool:
        node = self._recorder.replica.node
        leader = self._recorder.replica.leader_hint
        return any(stops_before(pattern, node, input, leader) for pattern in self.patterns)

    def _has_done(self) -> bool:
        turns = self._recorder.last or []
        self._recorder.last = []
        leader = self._recorder.replica.leader_hint
        return any(stops_after(pattern, turn, leader) for turn in turns for pattern in self.patterns)
