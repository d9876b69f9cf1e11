"""Reads are fresh (linearizability, its most often broken half): no read returns what a write had replaced before the read began.

Judged from client histories: write V was acknowledged before write W was asked for, W was acknowledged before the read was asked
for, and the read returned V. Values are written once, which is what tells V from W. Keys begin absent.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.check.invariants.monitor import Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.violations import ViolationDetail

KEYS_MAX = 256  # the newest: clients leave hot keys behind
VALUES_MAX = 256  # per key
OPEN_MAX = 4_096


class _Write:
    """`acked_us` 0: no answer yet, or none that says it happened."""

    __slots__ = ("acked_us", "asked_us", "node", "value")

    def __init__(self, value: str | None, asked_us: Micros) -> None:
        self.value = value
        self.asked_us = asked_us
        self.acked_us: Micros = 0
        self.node = ""


class _Key:
    """`newest`: of the acknowledged writes the one that was asked for last."""

    __slots__ = ("newest", "writes")

    def __init__(self) -> None:
        self.writes: dict[str | None, _Write] = {}
        self.newest: _Write | None = None


class ReadsAreFresh(Monitor):
    name = "reads are fresh"
    needs_every_event = False  # of nodes: it reads none of theirs

    def __init__(self) -> None:
        super().__init__()
        self._keys: dict[str, _Key] = {}
        self._open: dict[int, tuple[HistoryLine, _Write | None]] = {}  # process -> what it asked, the newest write then

    def handlers(self) -> Mapping[type, Handler]:
        return {HistoryLine: self._on_history_line}

    def _on_history_line(self, line: HistoryLine) -> Violation | None:
        if line.kind == "invoke":
            self._record_invocation(line)
            return None
        asked, newest = self._open.pop(line.process, (None, None))
        if line.kind != "ok" or asked is None or asked.key != line.key:
            return None
        if line.f == "read":
            return self._check_read(line, asked, newest)
        self._record_acknowledgement(line)
        return None

    def _record_invocation(self, line: HistoryLine) -> None:
        key = self._keys.get(line.key)
        if key is None:
            key = self._keys[line.key] = _Key()
            forget_oldest(self._keys, KEYS_MAX)
        if line.f != "read":
            value = line.value[-1] if line.value else None
            key.writes[value] = _Write(value, line.at_us)
            if len(key.writes) > VALUES_MAX:
                forget_oldest(key.writes, VALUES_MAX)
        self._open[line.process] = (line, key.newest)
        if len(self._open) > OPEN_MAX:
            forget_oldest(self._open, OPEN_MAX)

    def _record_acknowledgement(self, line: HistoryLine) -> None:
        key = self._keys.get(line.key)
        write = key.writes.get(line.value[-1] if line.value else None) if key else None
        if key is None or write is None:
            return
        write.acked_us = line.at_us
        write.node = line.node
        if key.newest is None or write.asked_us > key.newest.asked_us:
            key.newest = write

    def _check_read(self, line: HistoryLine, asked: HistoryLine, newest: _Write | None) -> Violation | None:
        self.checked += 1
        value = line.value[0] if line.value else None
        key = self._keys.get(line.key)
        if key is None or newest is None or value == newest.value:
            return None
        if newest.acked_us >= asked.at_us:
            return None  # the read had begun: a busy machine only told of it later
        seen = key.writes.get(value)
        if value is not None and (seen is None or not seen.acked_us or seen.acked_us >= newest.asked_us):
            return None  # as new, or nobody can say how old
        return self._violated(
            line.at_us,
            f"{line.key}: {line.node} returned {value!r}, which {newest.value!r} had overwritten before the read started",
            *([Observation(seen.node, seen.acked_us, f"acknowledged {value!r}")] if seen else []),
            Observation(newest.node, newest.asked_us, f"received a write of {newest.value!r}"),
            Observation(newest.node, newest.acked_us, f"acknowledged {newest.value!r}"),
            Observation(line.node, asked.at_us, "received the read"),
            Observation(line.node, line.at_us, f"returned {value!r}"),
            detail=ViolationDetail((line.node,), line.key, (value, newest.value)),
        )
