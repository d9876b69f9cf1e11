"""Stops a live node at the debugger's breakpoints.

A breakpoint is a pattern that matches in one of two ways:
- It matches an incoming message. The node stops before it handles that message.
- It matches something that the node did, such as changing its role. The node stops before the next input. These
  patterns are tested against turns.

The node's driver takes batches of inputs from an `Inbox`. It wraps the inbox in a `BreakpointInbox` only when
breakpoints are needed, so other nodes have no overhead.

Invariants:
- A stopped node has handled neither the matching message nor any later input, and handles none until it resumes.
- On resume, the matching message is handled or dropped. It never triggers a breakpoint twice.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from cluster.core.effects import FromGossip, FromPeer, ReplicaInput
from cluster.debugger.built_in.breakpoints import should_stop_after, should_stop_before
from cluster.debugger.search.patterns import Pattern
from cluster.lab.node.inbox import AwaitedCommand, Inbox
from cluster.lab.node.recorder import NodeTurnRecorder
from cluster.telemetry.control import BreakpointReached


class BreakpointHit(Exception):
    """Raised to interrupt a batch of inputs at a breakpoint; not an error.

    `report` is sent to the supervisor.
    """

    def __init__(self, report: BreakpointReached) -> None:
        super().__init__("stopped at a breakpoint")
        self.report = report


class BreakpointInbox:
    """A proxy for the inbox whose `take` checks breakpoints.

    Attributes:
        version: The version number of `patterns`, which each breakpoint report repeats.
    """

    def __init__(self, inbox: Inbox, recorder: NodeTurnRecorder) -> None:
        self.inbox = inbox
        self._recorder = recorder
        self.patterns: tuple[Pattern, ...] = ()
        self.version = 0
        self.is_stopped = False  # stopped at a breakpoint
        self._matched_message: FromPeer | FromGossip | None = None  # the message that triggered the last stop
        self._drop_on_resume = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.inbox, name)

    def __len__(self) -> int:
        return len(self.inbox)

    def take(self) -> Iterator[ReplicaInput | AwaitedCommand]:
        """Yield the next batch of inputs. At a breakpoint, requeue the rest and raise `BreakpointHit`."""
        inputs = self.inbox.take()
        for position, input in enumerate(inputs):
            if self._recorder.recent_turns is not None and self._matches_recent_turn():
                raise self._stop(inputs[position:])
            if isinstance(input, FromPeer | FromGossip):
                if input is self._matched_message:
                    self._matched_message = None
                    if self._drop_on_resume:
                        self._recorder.record_drop(
                            input.sender, self._recorder.replica.node, input.message, "dropped", 0
                        )
                        self._drop_on_resume = False
                        continue
                elif self._matches_message(input):
                    self._matched_message = input
                    raise self._stop(inputs[position:], input)
            yield input
        if self._recorder.recent_turns is not None and self._matches_recent_turn():
            raise self._stop(())

    def resume(self, *, drop_message: bool) -> None:
        """Let the node continue. With `drop_message`, drop the message at which it stopped instead of handling it."""
        self.is_stopped = False
        self._drop_on_resume = drop_message and self._matched_message is not None

    def _stop(
        self, unhandled: Sequence[ReplicaInput | AwaitedCommand], matched_message: FromPeer | FromGossip | None = None
    ) -> BreakpointHit:
        """Requeue `unhandled` and return the exception to raise."""
        self.inbox.put_back(unhandled)
        self.is_stopped = True
        report = BreakpointReached(self._recorder.replica.node, self.version)
        return BreakpointHit(
            report
            if matched_message is None
            else replace(report, sender=matched_message.sender, message=matched_message.message)
        )

    def _matches_message(self, input: FromPeer | FromGossip) -> bool:
        node = self._recorder.replica.node
        leader = self._recorder.replica.leader_hint
        return any(should_stop_before(pattern, node, input, leader) for pattern in self.patterns)

    def _matches_recent_turn(self) -> bool:
        """Return whether a breakpoint matches any turn that has run since the previous call."""
        turns = self._recorder.recent_turns or []
        self._recorder.recent_turns = []
        leader = self._recorder.replica.leader_hint
        return any(should_stop_after(pattern, turn, leader) for turn in turns for pattern in self.patterns)
