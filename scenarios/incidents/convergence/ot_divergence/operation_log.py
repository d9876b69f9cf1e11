"""The server side of operational transformation: a totally ordered log of operations. No I/O.

Invariants:
- Revision n is the text after the first n entries, and every editor receives the same entries in the same order.
- An operation based on an older revision is transformed to account for all later entries.
- No pair of operations is ever transformed in two different orders, so convergence needs only transformation
  property 1: two concurrent operations give the same text in either order, once the second is transformed.
- A resubmitted operation is applied only once.

Source: Nichols, Curtis, Dixon and Lamping, "High-latency, low-bandwidth windowing in the Jupiter collaboration system"
(UIST 1995).
"""

import msgspec

from scenarios.incidents.convergence.ot_divergence.operation import Operation, apply, transform


class Submission(msgspec.Struct, frozen=True, array_like=True):
    """An operation that an editor sends to the server.

    Attributes:
        sequence: The author's sequence number, starting at 1.
        base_revision: The revision that the operation is based on.
        keystroke_count: The number of keystrokes in the operation.
        is_final: Whether the author has finished editing.
    """

    author: str
    sequence: int
    base_revision: int
    operation: Operation
    keystroke_count: int
    is_final: bool = False


class LogEntry(msgspec.Struct, frozen=True, array_like=True):
    """A submission after transformation, as broadcast to all editors."""

    author: str
    sequence: int
    operation: Operation
    keystroke_count: int
    is_final: bool = False


class OperationLog:
    """The server's log of operations and the text that it produces."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.entries: list[LogEntry] = []
        self._last_sequences: dict[str, int] = {}

    @property
    def revision(self) -> int:
        return len(self.entries)

    def append(self, submission: Submission) -> LogEntry | None:
        """Transform and append a submission. Return None if it is a duplicate."""
        last_sequence = self._last_sequences.get(submission.author, 0)
        assert submission.sequence <= last_sequence + 1, "an editor must submit operations in sequence"
        assert submission.base_revision <= self.revision, "an operation cannot be based on a future revision"
        if submission.sequence <= last_sequence:
            return None
        operation = submission.operation
        for entry in self.entries[submission.base_revision :]:
            operation = transform(operation, entry.operation, wins_ties=False)
        self.text = apply(self.text, operation)
        self._last_sequences[submission.author] = submission.sequence
        entry = LogEntry(
            submission.author, submission.sequence, operation, submission.keystroke_count, submission.is_final
        )
        self.entries.append(entry)
        return entry

    def last_sequence_of(self, author: str) -> int:
        """Return the sequence number of the author's last accepted operation, or 0."""
        return self._last_sequences.get(author, 0)
