"""Keeps one editor's copy of a shared text in step with the server, by operational transformation (OT). No I/O.

The server puts all editors' operations in a log (`operation_log.py`), and an operation is acknowledged when its author
receives it from that log.

An editor has at most one operation in flight, so the server always knows which text that operation refers to. Further
edits are buffered, and are sent as one operation after the acknowledgment. In-flight and buffered operations are
pending.

The editor normally shows pending operations at once, which is called local echo. An operation from another editor must
then be transformed before it is applied. For example, if a pending operation inserted 3 characters at the start, a
remote insert at position 10 must move to position 13. The broken variant skips this step.
"""

import msgspec

from scenarios.incidents.convergence.ot_divergence.operation import NO_OP, Operation, apply, compose, transform
from scenarios.incidents.convergence.ot_divergence.operation_log import LogEntry, Submission


class ClientPolicy(msgspec.Struct, frozen=True):
    """Client behavior, including the injected bugs.

    Attributes:
        transforms_remote_ops: Transform remote operations against pending ones. If False, apply them unchanged.
        uses_server_tie_break: Order two inserts at the same position as the server did. If False, put the local insert
            first.
        has_local_echo: Show local edits before the server acknowledges them.
    """

    transforms_remote_ops: bool = True
    uses_server_tie_break: bool = True
    has_local_echo: bool = True


class OtClient:
    """One editor's copy of the text, and its unacknowledged edits.

    Args:
        revision: The number of entries of the server's log that `text` includes.
        last_sequence: The sequence number of this editor's last operation that the server has accepted.
    """

    def __init__(self, name: str, text: str, revision: int = 0, last_sequence: int = 0) -> None:
        self.name = name
        self.text = text
        self.revision = revision
        self._sequence = last_sequence
        self._in_flight: Submission | None = None
        self._buffer: Operation = NO_OP
        self._base_revision: int | None = None  # base revision of the buffer when there is no local echo
        self._buffered_keystrokes = 0
        self._has_unsent_finish = False

    @property
    def has_operation_in_flight(self) -> bool:
        return self._in_flight is not None

    @property
    def unacked_keystroke_count(self) -> int:
        """The number of keystrokes that the server has not acknowledged."""
        return self._buffered_keystrokes + (self._in_flight.keystroke_count if self._in_flight is not None else 0)

    @property
    def has_unsent_finish(self) -> bool:
        """Whether the user has finished typing and the server has not been notified yet."""
        return self._has_unsent_finish

    @property
    def has_unacked_edits(self) -> bool:
        """Whether an operation is in flight or buffered."""
        return self._in_flight is not None or self._buffered_keystrokes > 0

    def edit(self, operation: Operation, policy: ClientPolicy, keystroke_count: int = 1) -> None:
        """Buffer a local edit. Without local echo, call this only while no operation is pending."""
        assert policy.has_local_echo or not self.has_unacked_edits
        if policy.has_local_echo:
            self.text = apply(self.text, operation)
        # Without local echo, only the server transforms operations. The edit must therefore be sent with the current
        # revision, even if more log entries arrive first.
        self._base_revision = None if policy.has_local_echo else self.revision
        self._buffer = compose(self._buffer, operation)
        self._buffered_keystrokes += keystroke_count

    def finish_typing(self) -> None:
        """Record that the user has finished typing."""
        self._has_unsent_finish = True

    def take_submission(self) -> Submission | None:
        """Return the buffered edits as one message for the caller to send to the server, and mark them as in flight.

        Return None if there is nothing to send, or if an operation is already in flight.
        """
        if self._in_flight is not None or not (self._buffered_keystrokes or self._has_unsent_finish):
            return None
        self._sequence += 1
        revision = self.revision if self._base_revision is None else self._base_revision
        self._in_flight = Submission(
            self.name, self._sequence, revision, self._buffer, self._buffered_keystrokes, self._has_unsent_finish
        )
        self._buffer = NO_OP
        self._base_revision = None
        self._buffered_keystrokes = 0
        self._has_unsent_finish = False
        return self._in_flight

    def receive(self, entry: LogEntry, policy: ClientPolicy) -> Operation:
        """Apply the next entry of the server's log and return the operation that was applied to the text."""
        self.revision += 1
        if self._in_flight is not None and (entry.author, entry.sequence) == (self.name, self._in_flight.sequence):
            self._in_flight = None
            operation = NO_OP if policy.has_local_echo else entry.operation
        elif policy.transforms_remote_ops and policy.has_local_echo:
            operation = self._transform_against_pending(entry.operation, policy)
        else:
            operation = entry.operation
        self.text = apply(self.text, operation)
        return operation

    def _transform_against_pending(self, operation: Operation, policy: ClientPolicy) -> Operation:
        """Return a remote operation transformed against the pending ones, and transform those against it in turn."""
        if self._in_flight is not None:
            in_flight = self._in_flight.operation
            transformed = transform(in_flight, operation, wins_ties=not policy.uses_server_tie_break)
            operation = transform(operation, in_flight, wins_ties=policy.uses_server_tie_break)
            self._in_flight = msgspec.structs.replace(self._in_flight, operation=transformed)
        transformed = transform(self._buffer, operation, wins_ties=not policy.uses_server_tie_break)
        operation = transform(operation, self._buffer, wins_ties=policy.uses_server_tie_break)
        self._buffer = transformed
        return operation
