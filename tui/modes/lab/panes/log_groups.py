"""Groups similar log lines into one entry, so that repeats do not push important events off the screen.

For example, if three nodes each log that they suspect n1, after 310, 380 and 450 ms, the event list shows one entry
with `310–450 ms`.

Lines are *similar* if they differ only in the node that logged them and in their *measurements*: durations, suspicion
levels (φ) and PIDs. In a large cluster, they may also differ in their *subject*, the node that the line is about.

A group is *open* while similar lines can still join it. Important events, such as a new leader, close all groups.

Invariant: every input line is counted in exactly one group.
"""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.reducers.log_lines import KEY_EVENT_KINDS, KIND_FAILED, LogLine
from tui.widgets.drawing.spans import duration

# A group closes after this long without a similar line. GAP lines are exempt: a busy machine logs them all the time.
GROUP_GAP_MAX_US: Micros = 1_000_000
# A group that arrived out of order is moved ahead of another group only if their times differ by less than this.
REORDER_MAX_US: Micros = 100_000
SHOW_DURATION_MIN_US: Micros = 1_000_000  # groups that span this long show their duration
LARGE_CLUSTER_MIN = 16  # the minimum size of a large cluster
# Maps a kind of line to the kinds that it reverses. For example, CLEAR ends the suspicion that SUSPECT reported.
_OPPOSITE_KINDS: dict[str, frozenset[str]] = {
    "SUSPECT": frozenset({"CLEAR"}),
    KIND_FAILED: frozenset({"CLEAR"}),
    "CLEAR": frozenset({"SUSPECT", KIND_FAILED}),
    "UP": frozenset({"DOWN", "PAUSE"}),
    "PAUSE": frozenset({"UP"}),
    "DOWN": frozenset({"START", "UP", "READY"}),
}
# Matches a number that is not part of a name, and captures its unit if that is "ms" or "s".
_NUMBER = re.compile(r"(?<![\w.])\d+(?P<fraction>\.\d+)?(?!\w)(?=(?P<unit> m?s\b)?)")
_MEASUREMENT_PLACEHOLDER = "\0"


class LineGroup(NamedTuple):
    """A group of similar lines, which is shown as one entry.

    Attributes:
        first_us: The time of the first line.
        last_us: The time of the last line.
        nodes: The reporting nodes, in order of first appearance.
        kind: The lines' `LogLine.kind`, such as "SUSPECT".
        text: The first line's text, with ranges in place of the measurements that vary.
        fault_id: The ID of the related fault, or 0.
        subject: The first line's subject.
    """

    first_us: Micros
    last_us: Micros
    nodes: tuple[NodeId, ...]
    kind: str
    text: str
    fault_id: int
    line_count: int
    subject: NodeId = ""

    @property
    def reporters_label(self) -> str:
        """A short label for `nodes`: `n2`, `4 nodes`, or "" if the lab itself logged the lines."""
        return f"{len(self.nodes)} nodes" if len(self.nodes) > 1 else self.nodes[0]

    @property
    def repeat_suffix(self) -> str:
        """The repeat count, such as ` ×37, for 9.0 s`, or "" if each node reported the event once."""
        if self.line_count == len(self.nodes):
            return ""
        span_us = self.last_us - self.first_us
        return f" ×{self.line_count}" + (f", for {duration(span_us)}" if span_us >= SHOW_DURATION_MIN_US else "")


class _GroupBuilder:
    """An open group. It tracks the minimum and maximum of each measurement."""

    def __init__(self, line: LogLine, subject: str, measurements: tuple[str, ...]) -> None:
        self.first = self.last = line
        self.nodes = {line.node: None}
        self.subjects = {subject: None}
        self.times = 1
        self.minimums = list(measurements)
        self.maximums = list(measurements)

    def add(self, line: LogLine, subject: str, measurements: tuple[str, ...]) -> None:
        self.last = line
        self.nodes[line.node] = None
        self.subjects[subject] = None
        self.times += 1
        for index, measure in enumerate(measurements):
            self.minimums[index] = min(self.minimums[index], measure, key=float)
            self.maximums[index] = max(self.maximums[index], measure, key=float)

    def build(self) -> LineGroup:
        first = self.first
        return LineGroup(
            first.at_us,
            self.last.at_us,
            tuple(self.nodes),
            first.kind,
            self._format_text(),
            first.fault,
            self.times,
            first.subject,
        )

    def _format_text(self) -> str:
        spans = (
            low if low == high else f"{low}–{high}" for low, high in zip(self.minimums, self.maximums, strict=True)
        )
        text = _NUMBER.sub(
            lambda match: next(spans) if _is_measurement(match, self.first) else match[0], self.first.text
        )
        others = len(self.subjects) - 1
        if not others:
            return text
        subjects = f"{self.first.subject} and {others} more"
        return re.sub(rf"\b{re.escape(self.first.subject)}\b", lambda _: subjects, text, count=1)


def group_lines(lines: Iterable[LogLine], *, is_large_cluster: bool = False) -> tuple[LineGroup, ...]:
    """Group similar lines, oldest first. Set `is_large_cluster` for a cluster of at least `LARGE_CLUSTER_MIN` nodes."""
    return _group_cached(tuple(lines), is_large_cluster)


# The log rarely changes between repaints, and hashing it for the cache takes about 1% of the time of grouping it.
@lru_cache(maxsize=3)
def _group_cached(lines: tuple[LogLine, ...], is_large_cluster: bool) -> tuple[LineGroup, ...]:
    builders: list[_GroupBuilder] = []
    open_groups: dict[tuple[str, int, str], _GroupBuilder] = {}
    for line in lines:
        pattern, subject, measures = _split_measurements(line, is_large_cluster)
        key = (line.kind, line.fault, pattern)
        open_group = open_groups.get(key)
        # An operator action, a new leader or a check result closes every group.
        if line.kind in KEY_EVENT_KINDS:
            open_groups.clear()
        elif open_group is not None and (line.kind == "GAP" or line.at_us - open_group.last.at_us <= GROUP_GAP_MAX_US):
            open_group.add(line, subject, measures)
            continue
        _close_opposite_groups(open_groups, line)
        builders.append(_GroupBuilder(line, subject, measures))
        if line.kind not in KEY_EVENT_KINDS:
            open_groups[key] = builders[-1]
    return tuple(_sort_by_event_time(entry.build() for entry in builders))


def _sort_by_event_time(groups: Iterable[LineGroup]) -> list[LineGroup]:
    """Move groups that arrived slightly out of order (see `REORDER_MAX_US`) into the order of their first lines."""
    ordered: list[LineGroup] = []
    for entry in groups:
        index = len(ordered)
        while index and 0 < ordered[index - 1].first_us - entry.first_us < REORDER_MAX_US:
            index -= 1
        ordered.insert(index, entry)
    return ordered


def _close_opposite_groups(open_groups: dict[tuple[str, int, str], _GroupBuilder], line: LogLine) -> None:
    """Close the groups that `line` reverses, such as a node's SUSPECT groups when that node logs CLEAR."""
    opposite_kinds = _OPPOSITE_KINDS.get(line.kind, frozenset())
    for key in [key for key, entry in open_groups.items() if key[0] in opposite_kinds and line.node in entry.nodes]:
        del open_groups[key]


@lru_cache(maxsize=4_096)
def _split_measurements(line: LogLine, is_large_cluster: bool) -> tuple[str, str, tuple[str, ...]]:
    """Split a line into the text that similar lines share, its subject, and its measurements.

    The subject is "" unless `is_large_cluster` is set.
    """
    subject = line.subject if is_large_cluster else ""
    measures = tuple(match[0] for match in _NUMBER.finditer(line.text) if _is_measurement(match, line))
    pattern = _NUMBER.sub(
        lambda match: _MEASUREMENT_PLACEHOLDER if _is_measurement(match, line) else match[0], line.text
    )
    return re.sub(rf"\b{re.escape(subject)}\b", "", pattern, count=1) if subject else pattern, subject, measures


def _is_measurement(number: re.Match[str], line: LogLine) -> bool:
    """Return whether a number may differ between similar lines: a duration, the φ of a suspicion, or the line's PID."""
    return bool(
        number["unit"] or (number["fraction"] and line.kind == "SUSPECT") or (line.pid and number[0] == str(line.pid))
    )
