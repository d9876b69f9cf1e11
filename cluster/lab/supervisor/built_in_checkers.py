"""Runs the safety checks of a lab that runs faultline's own Raft nodes.

- `linearizable` checks the client history. For example, a read must not return a value that was already overwritten.
- `acked` checks that no acknowledged write was lost. To verify this, the clients read their writes back.
- The monitors each check one protocol invariant, such as one leader per term, mostly from the nodes' events.
"""

import heapq
from collections.abc import Callable

from msgspec.structs import replace

from cluster.check.invariants import Monitors
from cluster.check.live_checker import LiveChecker
from cluster.clock.lab_clock import LabClock
from cluster.core.types import MS, SECOND, Micros, is_node_id
from cluster.lab.supervisor.checkers import Checkers, Publish
from cluster.telemetry.control import AckedWritesResult, HistoryBatch
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import AckedWritesVerified, Event, PlacesChanged, ProcessChanged
from cluster.telemetry.history.history_line import RESET_OPERATION, SINGLE_WRITER_KEY_PREFIX, HistoryLine
from cluster.telemetry.history.hot_keys import hot_key_unused_from
from cluster.text.phrases import format_count

# History lines arrive out of order, because the clients' sockets are read in any order. Each line therefore waits this
# long in a queue that is sorted by timestamp, so that no effect is checked before its cause.
_HOLD_BACK_US: Micros = 100 * MS
_QUEUED_LINES_MAX = 200_000
# Clients regularly move on to new keys. To bound memory, a key's history is discarded after this long without use.
_KEY_IDLE_US: Micros = 60 * SECOND
_LATENCIES_MAX = 20_000


class BuiltInCheckers(Checkers):
    """Takes the client history and the lab's events, and publishes the status of each check when it changes."""

    def __init__(
        self, publish: Publish, record_line: Callable[[HistoryLine], None], clock: LabClock | None = None
    ) -> None:
        super().__init__(publish, record_line, clock)
        self.reset()

    def reset(self, now: Micros | None = None) -> None:
        """Discard the checkers' state for a new cluster.

        If `now` is given, record a reset at that time in the history.
        """
        if now is not None:
            line = HistoryLine(-1, "info", RESET_OPERATION, "", (), now, "")
            self._record_line(line)
            self.stats.service.feed(self._in_lab_time(line))
        self._checker = LiveChecker()
        self.stats.reset_gap_meter()
        self._monitors = Monitors()
        self._queued_lines: list[tuple[Micros, int, HistoryLine, Micros]] = []
        self._lines_queued = 0
        self._client_exits: list[ProcessChanged] = []  # held back like the lines
        self._key_last_used_us: dict[str, Micros] = {}
        self._overflowed = self._has_late_operation = False
        self._has_lost_writes = False
        self._statuses.pop("acked", None)

    # ---- input --------------------------------------------------------------------------------------------------

    def add_history(self, history: HistoryBatch, now: Micros) -> None:
        """Count, record and queue a batch of a client's history."""
        for line in history.lines:
            self.stats.count(line)
            if line.kind == "ok" and line.f != "read":
                self.stats.notify_write_acked(line.at_us)
            self._record_line(line)
            self._queue_line(line, now)
        self.stats.latencies_us += history.latencies_us[: max(0, _LATENCIES_MAX - len(self.stats.latencies_us))]

    def _queue_line(self, line: HistoryLine, now: Micros) -> None:
        if len(self._queued_lines) >= _QUEUED_LINES_MAX:
            self._overflowed = True
            return
        self._lines_queued += 1
        heapq.heappush(self._queued_lines, (line.at_us, self._lines_queued, line, now))

    def handle_event(self, event: Event) -> None:
        """Feed an event to the invariant monitors."""
        if isinstance(event, PlacesChanged):  # the meter compares its time with those of the history
            self.stats.service.zones.handle_event(replace(event, at_us=self._to_lab_time(event.at_us)))
        else:
            self.stats.service.zones.handle_event(event)
        if isinstance(event, ProcessChanged) and event.state == "down" and not is_node_id(event.node):
            self._client_exits.append(event)
        if self._monitors.feed(event):
            self._emit_invariant_statuses(event.at_us)

    def report_acked_counts(self, counts: list[AckedWritesResult], now: Micros, incomplete_reason: str = "") -> None:
        """Update the `acked` check from the clients' read-back of their acknowledged writes.

        `incomplete_reason`, if not empty, explains why `counts` is incomplete.
        """
        complete = bool(counts) and not incomplete_reason and all(count.complete for count in counts)
        acked = sum(count.acked for count in counts)
        lost = sum(count.lost for count in counts)
        examples = tuple(example for count in counts for example in count.examples)[:5]
        if lost:
            self._has_lost_writes = True
            evidence = f"{format_count(lost, 'acknowledged write')} lost: {', '.join(examples)}"
            self._set_status("acked", "violated", evidence, acked, now, _lost_writes_detail(counts))
        elif not complete:
            if not self._has_lost_writes:
                self._statuses.pop("acked", None)  # emit the status even if it is unchanged: a caller waits for it
                self._set_status(
                    "acked",
                    "unknown",
                    incomplete_reason or "the cluster could not be read after the faults were healed",
                    acked,
                    now,
                )
            return
        elif not self._has_lost_writes:
            self._set_status("acked", "ok", f"all {acked} present", acked, now)
        self._publish(AckedWritesVerified(now, acked, lost, examples))

    # ---- output -------------------------------------------------------------------------------------------------

    def tick(self, now: Micros, received_until_us: Micros | None = None) -> None:
        """Check the history lines that have waited long enough, and emit the statuses that changed.

        `received_until_us` is the time up to which all history has been added. The default is `now`.
        """
        # A client reports an invocation before it sends the operation. By the time a completion is checked, the
        # invocations of all earlier operations have therefore arrived.
        until_us = (now if received_until_us is None else received_until_us) - _HOLD_BACK_US
        while self._queued_lines and self._queued_lines[0][3] <= until_us:
            self._check_line(heapq.heappop(self._queued_lines)[2], now)
        self._advance_service(until_us)
        self._forget_idle_keys(now)
        state = self._checker.state
        if state == "ok" and (self._overflowed or self._has_late_operation):
            state = "unknown"
        detail = self._checker.violations[0].detail if self._checker.violations else None
        self._set_status("linearizable", state, self._explain_linearizability(), self._checker.checked, now, detail)
        self._emit_invariant_statuses(now)
        if "acked" not in self._statuses:
            self._set_status("acked", "ok", "not verified yet", 0, now)

    def finish_stats(self) -> None:
        for *_, line, _ in sorted(self._queued_lines):
            self.stats.service.feed(self._in_lab_time(line))
        super().finish_stats()

    def _advance_service(self, until_us: Micros) -> None:
        if self._queued_lines:  # after a stall of the supervisor, the queue holds old lines
            until_us = min(until_us, self._queued_lines[0][0])
        while self._client_exits and self._client_exits[0].at_us <= until_us:
            self.stats.service.abandon_requests(self._client_exits.pop(0).node)
        if not self._overflowed:  # the response to a pending request may have been dropped
            self.stats.service.advance(self._to_lab_time(until_us))

    def _in_lab_time(self, line: HistoryLine) -> HistoryLine:
        lab_us = self._to_lab_time(line.at_us)  # a freeze does not count as unavailability
        return line if lab_us == line.at_us else replace(line, at_us=lab_us)

    def _check_line(self, line: HistoryLine, now: Micros) -> None:
        in_lab_time = self._in_lab_time(line)
        self.stats.gaps.feed(in_lab_time)
        self.stats.service.feed(in_lab_time)
        if line.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            return  # each has a single writer, and the `acked` check covers them
        if self._overflowed:
            return  # with gaps in the history, a read of a dropped write would look like a violation
        if self._key_last_used_us.pop(line.key, None) is None and _is_key_retired(line.key, now):
            # A completion alone belongs to an operation that was already checked.
            self._has_late_operation |= line.kind == "invoke"
            return
        self._key_last_used_us[line.key] = now  # newest last
        self._checker.feed(line)
        self._monitors.feed(line)

    def _forget_idle_keys(self, now: Micros) -> None:
        """Free the history of the keys that had no operation for `_KEY_IDLE_US`.

        A key that the workload may use again keeps its last value. Any other key gets a final check and is forgotten.
        """
        # The final check includes operations with an unknown outcome. Discarding history never turns `unknown` back
        # into `ok`, and a later operation on a discarded key makes `linearizable` unknown.
        while self._key_last_used_us:
            key, at_us = next(iter(self._key_last_used_us.items()))
            if now - at_us < _KEY_IDLE_US:
                return
            del self._key_last_used_us[key]
            if not _is_key_retired(key, now):
                self._checker.compact_key(key)
            else:
                self._checker.finish_key(key)  # adds any violation that it finds to `violations`

    def _explain_linearizability(self) -> str:
        """Explain why the linearizability check is violated or unknown, or return "" if it is neither."""
        if self._checker.state == "violated":
            return self._checker.violations[0].evidence
        if self._checker.unknown:
            return next(iter(self._checker.unknown.values()))
        if self._has_late_operation:
            return "a delayed client accessed a key that the checker no longer tracks"
        return "operations arrived faster than the checker could process them" if self._overflowed else ""

    def _emit_invariant_statuses(self, now: Micros) -> None:
        for check, status in self._monitors.statuses().items():
            self._set_status(check, status.state, status.evidence, status.checked, now, status.detail)


def _lost_writes_detail(counts: list[AckedWritesResult]) -> ViolationDetail:
    lost = sum(count.lost for count in counts)
    first = next((count.first_lost for count in counts if count.first_lost is not None), None)
    if first is None:
        return ViolationDetail(lost=lost)
    key, acknowledged, present = first
    return ViolationDetail(key=key, values=(str(acknowledged), None if present is None else str(present)), lost=lost)


def _is_key_retired(key: str, now: Micros) -> bool:
    """Return whether the workload moved on from `key` at least `_KEY_IDLE_US` ago, and will not return to it."""
    # Only a stalled client could still use such a key.
    retired_us = hot_key_unused_from(key)
    return retired_us is not None and retired_us + _KEY_IDLE_US <= now
