"""Tells whether an operator's `get` has missed one of the operator's own `put` commands, and by how much.

A serializable read may be stale, so this is a label and no check. The workload's keys are not tracked.
"""

from collections import deque
from typing import Final, NamedTuple

from cluster.core.types import Micros
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count, shorten

# Far more than anyone types. A repeated `put` evicts the oldest, which makes a stale read seem less stale.
_PUTS_MAX: Final = 10_000
_VALUE_CHARS_MAX: Final = 20  # the label shares one line with the value that was read


class _AckedPut(NamedTuple):
    key: str
    value: str
    revision: int
    acked_us: Micros


class AckedPuts:
    """The acknowledged `put` commands. All times are lab times."""

    def __init__(self) -> None:
        self._puts = deque[_AckedPut](maxlen=_PUTS_MAX)

    def record(self, key: str, value: str, revision: int, acked_us: Micros) -> None:
        self._puts.append(_AckedPut(key, shorten(value, _VALUE_CHARS_MAX), revision, acked_us))

    def clear(self) -> None:
        """Forget every write, because the store's revisions start again."""
        self._puts.clear()

    def label_read(self, key: str, revision: int, sent_us: Micros) -> str:
        """Return the text that follows the result of a read at the store's `revision`: "", unless it is stale.

        A read need not see a write that was acknowledged after the read was sent.
        """
        missed = [put for put in self._puts if put.key == key and put.revision > revision and put.acked_us <= sent_us]
        if not missed:
            return ""
        first = min(missed, key=lambda put: put.revision)
        label = f", stale: {key} = {first.value} was acknowledged {format_duration(sent_us - first.acked_us)} earlier"
        if len(missed) > 1:
            label += f", and {format_count(len(missed) - 1, 'more write')} since"
        return label
