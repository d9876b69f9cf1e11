"""How far a lab's group had committed, kept beside its logs: these may all be damaged alike, and then no node misses anything.

Law 1: what stands here was committed when it was written. More may have been since: the logs know of that.
Law 2: nobody waits for this file, and one that is missing or damaged accuses nobody.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.telemetry.events import Event, LeaderCommit
from cluster.text.input_files import read_file
from cluster.text.input_limits import STATE_BYTES_MAX

_FILE = "committed.json"


class CommittedEntry(msgspec.Struct, frozen=True, order=True):
    """The newest that is known: a later term counts more than a longer log."""

    term: int = 0
    index: int = 0


class CommittedProgress:
    """`before`: what the lab before this one knew. Feed it what the nodes tell; `save` when there is time."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        try:
            self._newest = msgspec.json.decode(read_file(directory / _FILE, STATE_BYTES_MAX), type=CommittedEntry)
        except (OSError, *UNDECODABLE):
            self._newest = CommittedEntry()
        self._saved = self.before = self._newest

    def forget(self) -> None:
        """The disks were emptied by order: what is committed from now on counts anew."""
        self._newest = CommittedEntry()

    def event(self, event: Event) -> None:
        if isinstance(event, LeaderCommit):
            # What this group begins with is never older than `before`, unless entries are lost: that is told once, when it starts.
            known = CommittedEntry() if self._newest is self.before else self._newest
            self._newest = max(known, CommittedEntry(event.term, event.index))

    def save(self) -> None:
        """The old file, or the new one; a full disk is told by the nodes, which need it more."""
        if self._newest == self._saved:
            return
        fresh = self._directory / f"{_FILE}.new"
        with suppress(OSError):
            fresh.write_bytes(msgspec.json.encode(self._newest) + b"\n")
            fresh.replace(self._directory / _FILE)
            self._saved = self._newest
