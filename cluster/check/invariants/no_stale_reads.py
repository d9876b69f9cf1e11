"""No stale reads: a read never returns a value that was overwritten before the read started.

This is the most commonly violated part of linearizability. A read that returns 1 is stale if the history has this
order: write(1) is acknowledged, write(2) is invoked, write(2) is acknowledged, the read is invoked.

The check assumes that written values are unique, and that no key exists at the start.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.history.history_line import HistoryLine

KEYS_MAX = 256  # only the newest keys are tracked, because clients keep moving on to new keys
VALUES_MAX = 256  # per key
PENDING_MAX = 4_096  # the most pending operations that are tracked, across all clients


class _Write:
    """A write in the history. `acked_us` is 0 until it is acknowledged."""

    __slots__ = ("acked_us", "invoked_us", "node", "value")

    def __init__(self, value: str | None, invoked_us: Micros) -> None:
        self.value = value
        self.invoked_us = invoked_us
        self.acked_us: Micros = 0
        self.node = ""


class _KeyWrites:
    """The recent writes of one key. `newest` is the acknowledged write that was invoked last."""

    __slots__ = ("newest", "writes")

    def __init__(self) -> None:
        self.writes: dict[str | None, _Write] = {}
        self.newest: _Write | None = None


class NoStaleReads(Monitor):
    name = "reads are fresh"
    needs_every_event = False  # it reads only client histories

    def __init__(self) -> None:
        super().__init__()
        self._keys: dict[str, _KeyWrites] = {}
        # Process -> its pending invocation, and the key's newest write at that time.
        self._open: dict[int, tuple[HistoryLine, _Write | None]] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {HistoryLine: self._on_history_line}

    def _on_history_line(self, line: HistoryLine) -> Violation | None:
        if line.kind == "invoke":
            self._record_invocation(line)
            return None
        invocation, newest = self._open.pop(line.process, (None, None))
        if line.kind != "ok" or invocation is None or invocation.key != line.key:
            return None
        if line.f == "read":
            return self._check_read(line, invocation, newest)
        self._record_acknowledgement(line)
        return None

    def _record_invocation(self, line: HistoryLine) -> None:
        key = self._keys.get(line.key)
        if key is None:
            key = self._keys[line.key] = _KeyWrites()
            forget_oldest(self._keys, KEYS_MAX)
        if line.f != "read":
            value = line.value[-1] if line.value else None
            key.writes[value] = _Write(value, line.at_us)
            if len(key.writes) > VALUES_MAX:
                forget_oldest(key.writes, VALUES_MAX)
        self._open[line.process] = (line, key.newest)
        if len(self._open) > PENDING_MAX:
            forget_oldest(self._open, PENDING_MAX)

    def _record_acknowledgement(self, line: HistoryLine) -> None:
        key = self._keys.get(line.key)
        write = key.writes.get(line.value[-1] if line.value else None) if key else None
        if key is None or write is None:
            return
        write.acked_us = line.at_us
        write.node = line.node
        if key.newest is None or write.invoked_us > key.newest.invoked_us:
            key.newest = write

    def _check_read(self, completion: HistoryLine, invocation: HistoryLine, newest: _Write | None) -> Violation | None:
        self.checked += 1
        value = completion.value[0] if completion.value else None
        key = self._keys.get(completion.key)
        if key is None or newest is None or value == newest.value:
            return None
        if newest.acked_us >= invocation.at_us:
            return None  # the read started before the acknowledgement, but its record arrived later
        seen = key.writes.get(value)
        if value is not None and (seen is None or not seen.acked_us or seen.acked_us >= newest.invoked_us):
            return None  # the value is not provably older
        return self._violated(
            completion.at_us,
            f"{completion.key}: {completion.node} returned {value!r}, "
            f"which was overwritten by {newest.value!r} before the read started",
            *([Observation(seen.node, seen.acked_us, f"acknowledged {value!r}")] if seen else []),
            Observation(newest.node, newest.invoked_us, f"received a write of {newest.value!r}"),
            Observation(newest.node, newest.acked_us, f"acknowledged {newest.value!r}"),
            Observation(completion.node, invocation.at_us, "received the read"),
            Observation(completion.node, completion.at_us, f"returned {value!r}"),
            detail=ViolationDetail((completion.node,), completion.key, (value, newest.value)),
        )
