"""Converts the records of an incident run into what a drill's trainee can observe, during the run and afterwards.

The result for one run is a `BatchObservation`: log lines, process states and metrics.

Invariants:

- Link proxies, failpoints and other signs of fault injection are hidden from the trainee.
- A path on the host is reduced to its file name, because a team drill sends the log to other people's browsers.
"""

import os
import re
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

from cluster.text.phrases import shorten
from scenarios.drill.model.actions import visible_processes
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.trainee.log_levels import classify_record
from scenarios.drill.trainee.observations import NS, BatchObservation, ObservedProcess
from scenarios.drill.trainee.signals import PIPELINE_COUNTERS, SignalMeter
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, format_value, record_field
from scenarios.verdict.term_evaluators import SourceRecord, wrap_record
from scenarios.watch.messages import RecordLines
from scenarios.watch.tail import Tail

# For each subdirectory in which a run stores records, the fields that are added to every record. Log lines omit them.
_BOOKKEEPING_FIELDS = {
    "history": frozenset({"time", "process", "index", "type"}),
    "ledger": frozenset({"process", "prev_sha", "seq", "row", "kind"}),
    "trace": frozenset({"process", "event"}),
}
# Supervisor event -> whether the process is up afterwards. "stopped" means paused with SIGSTOP, so it is still up.
_IS_UP_AFTER = {"started": True, "continued": True, "stopped": True, "exited": False}
# Display names of stored record kinds. Any other kind is shown with spaces in place of its dots.
_EVENT_NAMES = {
    "invoke": "request sent",
    "ok": "request ok",
    "fail": "rejected",
    "info": "no response",
    "comp.ignored": "compensation ignored",
    "coord.leads": "became leader",
    "inv.delivered": "event delivered",
    "outbox.passed_on": "outbox published",
    "payd.committed": "committed",
    "payd.in_flight": "in_flight",
    "sched.leading": "became leader",
    "sched.not_extended": "lease not renewed",
    "sched.resigned": "stepped down",
    "shop.all_placed": "all orders placed",
    "shop.gave_up": "gave up",
    "text.heard": "edit received",
    "text.too_late": "input ignored",
    "toggle.set": "setting changed",
    "watchdog.too_late": "late lock renewal",
    "worker.gave_up": "gave up",
    "worker.holds_all": "all locks acquired",
}
# Display names of stored record fields, by incident slug.
_FIELD_NAMES = {
    "stale-config-read": {"asks": "first_endpoint", "told": "min_version"},
    "lww-lost-update": {"round": "edit_round"},
}
# A history stores a request's operation in the field `f`, as Jepsen does. These are the display names of unclear ones.
_OPERATION_NAMES = {"see": "read_profile", "look": "check_stock", "type": "keystroke"}
_PERIODIC_EVENTS = frozenset({"raft.state"})
# Events that a process logs when a fault is injected: a new link fault plan, or a clock skew.
_INJECTION_EVENTS = frozenset({"raft.plan", "clock.skewed"})
VALUE_CHARS_MAX = 240  # characters per field; the limit is high because values often differ only near their end


class RunObserver:
    """Accumulates the record lines of one run and summarizes them as a `BatchObservation`."""

    def __init__(self, spec: IncidentSpec) -> None:
        self._visible_processes = frozenset(visible_processes(spec))
        self._failpoints = frozenset(fault.on.removeprefix("failpoint:").partition("@")[0] for fault in spec.faults)
        self._field_names = _FIELD_NAMES.get(spec.slug, {})
        self._setup_ns = self._began_ns = self._ended_ns = 0
        self._lines: list[ObservedLine] = []
        self._counts = Counter[str]()
        self._process_events: list[dict[str, Any]] = []
        self._times_written: dict[str, list[int]] = {}
        self._roles: dict[str, str] = {}
        service = spec.drill.service
        components = service.components if service is not None else ()
        self._services = {process: component.name for component in components for process in component.processes}
        self._meter = SignalMeter(service.metric if service is not None else None)

    def add_records(self, records: RecordLines) -> None:
        """Add new lines of one of the run's record files."""
        folder, _, name = records.file.removesuffix(".jsonl").partition("/")
        if records.file == "phases.jsonl":
            for line in filter(None, records.lines):
                self._add_phase(str(line.get("phase", "")), int(line.get("mono_ns", 0)))
        elif records.file == "supervisor.jsonl":
            self._process_events += [line for line in records.lines if line.get("process") in self._visible_processes]
        elif folder in KIND_FIELD_BY_FOLDER and name in self._visible_processes:
            for number, line in enumerate(records.lines, records.first):
                if not line:
                    continue
                record = wrap_record(folder, name, line)
                if record.kind not in self._failpoints | _INJECTION_EVENTS:
                    self._add_record(record, number)

    def _add_phase(self, phase: str, at_ns: int) -> None:
        """Record when the run's setup began, and when its workload began ("running") or ended ("ending")."""
        self._setup_ns = self._setup_ns or at_ns
        if phase == "running":
            self._began_ns = self._began_ns or at_ns
        elif phase == "ending":
            self._ended_ns = at_ns

    def _add_record(self, record: SourceRecord, number: int) -> None:
        verb = _EVENT_NAMES.get(record.kind, record.kind.replace(".", " ")).removeprefix(f"{record.process} ")
        is_periodic = record.kind in _PERIODIC_EVENTS
        text = f"{verb} {_format_fields(record, self._field_names)}".strip()
        if record.folder == "history":
            operation = str(record.line.get("f"))
            text = text.replace(f" f={operation}", f" method={_OPERATION_NAMES.get(operation, operation)}", 1)
        self._lines.append(
            ObservedLine(
                record.at_ns,
                f"{record.folder}/{record.process}",
                text,
                is_periodic,
                number,
                level="DEBUG" if is_periodic else classify_record(record),
                service=self._services.get(record.process, ""),
                request_id=_request_id(record),
                kind=record.kind,
            )
        )
        self._meter.add(record)
        if is_periodic:
            self._roles[record.process] = str(record.line.get("role", ""))
        else:
            self._counts[f"{record.process} {verb}"] += 1
        for name in PIPELINE_COUNTERS:
            if isinstance(count := record_field(record.line, name), int) and record.kind == "ok":
                self._counts[f"{record.process} {name}"] += count
        self._times_written.setdefault(record.process, []).append(record.at_ns)

    def snapshot(self, now_ns: int = 0) -> BatchObservation:
        """Summarize the records so far.

        For a run in progress, pass the current time as `now_ns`. Metrics and gaps in the logs are measured up to that
        time.
        """
        until_ns = self._ended_ns or now_ns
        self._lines.sort(key=lambda line: line.at_ns)
        written = {line.file for line in self._lines}
        files = tuple(
            sorted(written, key=lambda file: (list(KIND_FIELD_BY_FOLDER).index(file.partition("/")[0]), file))
        )
        processes = tuple(self._observe_processes(until_ns))
        setup_ns = self._setup_ns or next((line.at_ns for line in self._lines), 0)
        counts = dict(sorted(self._counts.items()))
        signals = self._meter.measure(self._began_ns, until_ns)
        return BatchObservation(
            self._began_ns, self._ended_ns, tuple(self._lines), processes, counts, files, setup_ns, signals=signals
        )

    def _observe_processes(self, until_ns: int) -> Iterator[ObservedProcess]:
        starts = Counter(line["process"] for line in self._process_events if line["event"] == "started")
        states: dict[str, tuple[bool, int]] = {}
        for line in self._process_events:
            if line["event"] in _IS_UP_AFTER and (not until_ns or line["mono_ns"] <= until_ns):
                _, last_pid = states.get(line["process"], (False, 0))
                states[line["process"]] = _IS_UP_AFTER[line["event"]], line.get("pid") or last_pid
        for name, (up, pid) in states.items():
            times = [self._began_ns, *sorted(self._times_written.get(name, ())), until_ns]
            longest_ns = max((after - before for before, after in pairwise(times)), default=0)
            has_log = name in self._times_written and self._began_ns > 0
            gap_s = longest_ns / NS if has_log else None
            yield ObservedProcess(name, up, pid, starts[name], gap_s, self._roles.get(name, ""))


def observe_run(run_dir: Path, spec: IncidentSpec) -> BatchObservation:
    """Read the records of a finished run and return what the trainee can observe."""
    observer = RunObserver(spec)
    tail = Tail(run_dir)
    while batches := tail.read_new():
        for records in batches:
            observer.add_records(records)
    return observer.snapshot()


def _request_id(record: SourceRecord) -> str:
    """Return the ID of the request that a record belongs to, or "".

    A client numbers its requests, and a server records the caller and that number. The ID combines both, as in
    "w1-0007". The number is padded so that a search for request 7 does not also find request 70.
    """
    line = record.line
    caller, request = line.get("caller"), line.get("request")
    if record.folder == "history":
        caller, request = record.process, line.get("index")
    if caller and isinstance(request, int):
        return f"{caller}-{request:04}"
    return shorten("".join(str(request).split()), VALUE_CHARS_MAX) if isinstance(request, str | int) else ""


def _format_fields(record: SourceRecord, display_names: Mapping[str, str]) -> str:
    """Format a record's payload as `name=value` pairs, without bookkeeping fields, timestamps and nested objects.

    A field that is in `display_names` is shown under that name.
    """
    payload = record.line.get("value")
    hidden = {*_BOOKKEEPING_FIELDS[record.folder], "request"}  # the request is shown as the line's request ID
    shown = {name: value for name, value in record.line.items() if name not in hidden}
    shown |= payload if isinstance(payload, dict) else {}
    fields = {
        display_names.get(name, name): value
        for name, value in shown.items()
        if not isinstance(value, dict) and not name.endswith("_ns")
    }
    return re.sub(
        r"\s+",
        " ",
        " ".join(f"{name}={_format_field(value)}" for name, value in fields.items()),
    )


def _hide_host_paths(value: str) -> str:
    """Reduce each host path in a field's value to its file name. URL paths and keys such as `/config/db` are kept."""
    return _host_directory_pattern().sub("", value) if "/" in value else value


@cache
def _host_directory_pattern() -> re.Pattern[str]:
    """Return a pattern that matches the directory part of a host path.

    A host path is under the home or temporary directory, or names a `.sock`, `.jsonl` or `.py` file.
    """
    roots = {"/tmp", tempfile.gettempdir(), os.path.expanduser("~")}
    known = "|".join(re.escape(root.rstrip("/")) for root in roots if root.strip("/"))
    segments = r"(?:[^\s/]+/)*"
    return re.compile(rf"(?<![\w./:-])(?:(?:{known})/{segments}|/{segments}(?=[^\s/]+\.(?:sock|jsonl|py)\b))")


def _format_field(value: object) -> str:
    return shorten(_hide_host_paths(format_value(value)), VALUE_CHARS_MAX)
