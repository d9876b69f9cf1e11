"""Enforces size limits on a history file while it is being read.

The checks work on raw bytes, so oversized input is rejected before it is fully decompressed and decoded.
"""

from cluster.check.formats.edn import RECORD_TOO_LONG
from cluster.check.formats.entry import Malformed
from cluster.text.input_limits import HISTORY_LINES_MAX, HISTORY_RECORD_CHARS_MAX

_CHARACTER_BYTES_MAX = 4
_RECORD_ENDS = (b"\n", b"\r", b"}")


class LineLimits:
    """Limits the number of lines in a history, and the size of each record.

    A record's size is only a lower bound, because the count restarts at any chunk that has a line break or a `}`.
    """

    def __init__(self) -> None:
        self._line_feeds = 0
        self._carriage_returns = 0
        self._unterminated_bytes = 0

    def check(self, chunk: bytes) -> None:
        """Count the next chunk of input. Raise `Malformed` if there are too many lines or a record is too long."""
        self._line_feeds += chunk.count(b"\n")
        if b"\r" in chunk:
            self._carriage_returns += chunk.count(b"\r")
        lines = self._line_feeds or self._carriage_returns
        if max(self._line_feeds, self._carriage_returns) > HISTORY_LINES_MAX:
            raise Malformed(HISTORY_LINES_MAX + 1, f"the history exceeds the limit of {HISTORY_LINES_MAX:,} lines")
        has_end = any(end in chunk for end in _RECORD_ENDS)
        self._unterminated_bytes = 0 if has_end else self._unterminated_bytes + len(chunk)
        if self._unterminated_bytes > _CHARACTER_BYTES_MAX * HISTORY_RECORD_CHARS_MAX:
            raise Malformed(lines + 1, RECORD_TOO_LONG)
