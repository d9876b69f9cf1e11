"""Writes a lab's output files: the client history, the milestones, and the optional recording for replay."""

from contextlib import suppress
from functools import partial

from cluster.clock.monotonic import now_us
from cluster.core.errors import EnvironmentFailed
from cluster.lab.session.journal import HistoryFile, Journal
from cluster.lab.session.milestones import MilestoneJournal
from cluster.lab.supervisor.event_hub import EventHub
from cluster.processes import rundir
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import RECORDER, CommandDone, Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import LabSpec

_FALLBACK_BYTES_MAX = 128 * 1024 * 1024


class OutputFiles:
    """The open output files. A write error stops only that file, and `report_write_failures` reports it later."""

    def __init__(self, spec: LabSpec, run_dir: rundir.RunDir) -> None:
        self._write_failures: list[CommandResult] = []
        self.journal = (
            Journal(spec.record, partial(self._record_write_failure, CommandOutcome.RECORDING_STOPPED))
            if spec.record
            else None
        )
        if spec.fallback_record and not spec.record:
            with suppress(EnvironmentFailed):  # its reader reports a missing or incomplete file
                self.journal = Journal(spec.fallback_record, lambda _reason: None, _FALLBACK_BYTES_MAX)
        history_path = spec.history or str(run_dir.path / "history.jsonl")
        self.history = HistoryFile(history_path, partial(self._record_write_failure, CommandOutcome.HISTORY_STOPPED))
        self._milestones = MilestoneJournal(run_dir.path) if spec.user_nodes is None else None

    def _record_write_failure(self, outcome: CommandOutcome, detail: str) -> None:
        self._write_failures.append(CommandResult(outcome, detail))

    def write_event(self, event: Event) -> None:
        """Write an event to the recording and the milestones, if the lab has them."""
        if self.journal is not None:
            self.journal.write(event)
        if self._milestones is not None:
            self._milestones.write(event)

    def write_history_line(self, line: HistoryLine) -> None:
        """Write a client history line to the history file and the recording."""
        self.history.write(line)
        if self.journal is not None:
            self.journal.write_history(line)

    def write_trace_frame(self, frame: bytes) -> None:
        """Write an encoded batch of the debugger's trace to the recording, if there is one."""
        if self.journal is not None:
            self.journal.write_trace_frame(frame)

    def flush(self) -> None:
        if self.journal is not None:
            self.journal.flush()
        if self._milestones is not None:
            self._milestones.flush()

    def report_write_failures(self, event_hub: EventHub) -> None:
        """Emit one event for each write failure that has not been reported yet."""
        while self._write_failures:
            event_hub.emit(CommandDone.from_result(now_us(), RECORDER, 0, "record", self._write_failures.pop(0)))

    def close(self) -> None:
        if self.journal is not None:
            self.journal.close()
        if self._milestones is not None:
            self._milestones.close()
        self.history.close()
