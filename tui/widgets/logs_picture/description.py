"""What a picture of Raft logs shows. Everything that follows from the logs is left to `comparison`."""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.telemetry.events import TermRun
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.cursor import Cursor

_first_index = attrgetter("first_index")


class Log(NamedTuple):
    """The entries 1 to `last_index`. The terms before the first run are unknown. `names` are such as `x=1`."""

    last_index: int
    runs: Sequence[TermRun]
    names: Mapping[int, str] = {}

    def term_at(self, index: int) -> int:
        """Return the term of an entry, or 0 if it is unknown or the log has no such entry."""
        position = bisect_right(self.runs, index, key=_first_index)
        return self.runs[position - 1].term if position and index <= self.last_index else 0


class Replaced(NamedTuple):
    """A node's `log` before its entries from `first_index` on were overwritten, which was `age_us` ago."""

    first_index: int
    log: Log
    age_us: Micros = 0

    @property
    def when(self) -> str:
        return f"{self.age_us // SECOND} s ago" if self.age_us >= SECOND else "just now"


class NodeLog(NamedTuple):
    """One node.

    Attributes:
        state: A key of `NODE_GLYPHS`.
        log: None if the node has not reported it.
        commit: The node's own commit index, or 0 if it is unknown.
        obstacle: What keeps the node from receiving entries, such as "paused for 2 s".
        details: The values of the table beside the logs, by heading. All nodes have the same headings.
        in_flight: The number of entries that are normally on their way to the node, because of its distance.
    """

    name: str
    state: str
    log: Log | None
    commit: int = 0
    obstacle: str = ""
    replaced: Replaced | None = None
    details: Mapping[str, str] = {}
    cursor: Cursor = Cursor()
    is_pre_candidate: bool = False
    in_flight: int = 0


class Side(NamedTuple):
    """The nodes on one side of a partition, or all nodes."""

    nodes: Sequence[NodeLog]
    heading: Label | None = None
