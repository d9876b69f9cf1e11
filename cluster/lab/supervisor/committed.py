"""Saves the term and index of the newest committed Raft entry in a lab's data directory.

A later lab that starts from the same directory compares its nodes' logs with the saved entry, to detect lost entries.
Comparing the logs only with each other could not reveal a loss that affects all nodes equally.

Invariants:
- The stored entry was committed when it was written. The logs may hold later commits.
- Commits never wait for this file, and a missing or damaged file never causes a violation.
"""

from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.telemetry.events import Event, LeaderCommit
from cluster.text.input_files import read_file
from cluster.text.input_limits import STATE_BYTES_MAX
from cluster.text.output_files import replacing

FILE_NAME = "committed.json"


class CommittedEntry(msgspec.Struct, frozen=True, order=True):
    """The position of a committed entry. Ordered by term first, then by index."""

    term: int = 0
    index: int = 0


class CommittedProgress:
    """Tracks the newest commit that a leader has reported. Pass events to `handle_event`, and `save` periodically.

    Attributes:
        previous: The entry that was in the file when this lab started, or (0, 0) if there was none.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        try:
            self._newest = msgspec.json.decode(read_file(directory / FILE_NAME, STATE_BYTES_MAX), type=CommittedEntry)
        except (OSError, *UNDECODABLE):
            self._newest = CommittedEntry()
        self._saved = self.previous = self._newest

    def forget(self) -> None:
        """Forget the newest commit when an operator wipes data, so that the next lab reports no loss of entries."""
        self._newest = CommittedEntry()

    def handle_event(self, event: Event) -> None:
        if isinstance(event, LeaderCommit):
            # The first commit replaces `previous` even if it is older. An older commit means that entries were lost,
            # and that loss is reported only once, at startup.
            known = CommittedEntry() if self._newest is self.previous else self._newest
            self._newest = max(known, CommittedEntry(event.term, event.index))

    def save(self) -> None:
        """Replace the file atomically. Ignore write errors, because the nodes already report a full disk."""
        if self._newest == self._saved:
            return
        with suppress(OSError):
            with replacing(self._directory / FILE_NAME, self._directory / f"{FILE_NAME}.new") as partial:
                partial.write_bytes(msgspec.json.encode(self._newest) + b"\n")
            self._saved = self._newest
