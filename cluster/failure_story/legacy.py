"""Reads the facts of a story from the text in which recordings and repros up to 0.8.0 store them.

These formats are frozen, and nothing else in this package parses text that faultline wrote.
"""

# allow-file(prose): maps the text of released recordings to codes

import re
from collections.abc import Iterable, Iterator
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.failure_story.diagnosis import Cause
from cluster.telemetry.event_types.traffic import CrashObserved, LostChange, RunChecked, StderrLine

_POINT = re.compile(r"\[disk\] stopped (.*)")
_LOST_CHANGE = re.compile(r"\[disk\] lost: (.*), from (\d{1,9}\.\d{4}) s")
_TRANSACTION_NAME = re.compile(r"\s*(T\d+)\s")
# The released forms are "T1  3.052 to 3.053 s, process 3 at n2, …" and "0.4321 to 0.4327 s: c2 wrote …".
_OPERATION_ROW = re.compile(r"\s*(?:T\d+\s+)?(\d{1,9}\.(\d{3,4})) to \S+ s(?:, process c?|[:,] c)(\d{1,9}) ")


class RowStart(NamedTuple):
    """The client and the rounded start time in a row of a witness."""

    client: str
    at_us: float
    precision_us: float

    def is_at(self, at_us: int) -> bool:
        return abs(at_us - self.at_us) < self.precision_us


def parse_row(text: str) -> RowStart | None:
    parts = _OPERATION_ROW.match(text)
    return RowStart(f"c{parts[3]}", float(parts[1]) * SECOND, SECOND / 10 ** len(parts[2])) if parts else None


def read_disk_lines(lines: Iterable[StderrLine]) -> Iterator[CrashObserved]:
    """Read one batch of a simulated node's log."""
    lost = []
    for line in lines:
        if found := _POINT.fullmatch(line.text):
            yield CrashObserved(line.at_us, line.node, point=found[1])
        elif found := _LOST_CHANGE.fullmatch(line.text):
            # The time was rounded to 100 µs, and must not precede the request that led to the change.
            lost.append(LostChange(round(float(found[2]) * SECOND) + 50, found[1]))
    if lost:
        yield CrashObserved(line.at_us, line.node, lost=tuple(lost), lost_count=len(lost))


def read_cause(cause: Cause) -> Cause:
    if cause.condition:
        return cause
    event, _, rerun = cause.text.rpartition("; ")
    undone = rerun.rpartition(", ")[0]
    if cause.kind == "unsynced-write":
        event = event[event.find("'") + 1 : event.rfind("'")]
    conditions = {"fault": "without this", "thread-switch": undone}
    return replace(cause, event=event, condition=conditions.get(cause.kind, f"if {undone}"))


def read_witness(result: RunChecked) -> RunChecked:
    """Complete the cited operations of workloads other than lin-kv."""
    if any(each.invoked_us for each in result.cited):
        return result
    cited = []
    for each in result.cited:
        row, *later = result.witness[each.row :] or [""]
        start = parse_row(row)
        each = replace(each, invoked_us=round(start.at_us) if start else 0, description=row.partition(": ")[2])
        if name := _TRANSACTION_NAME.match(row):
            rows = map(str.strip, takewhile(_TRANSACTION_NAME.match, later))
            reason = next((text for text in rows if text.startswith(f"{name[1]} -> ")), "")
            each = replace(each, description=f"{name[1]}: {each.description}", reason=reason)
        cited.append(each)
    return replace(result, cited=tuple(cited))
