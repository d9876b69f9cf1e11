"""Reads and validates the files that an incident run leaves in its directory.

These files are the only input of the incident's oracle (`oracle.py`), which checks the finished run for violations. For
example, an oracle calls `Records.ledger("payd")` to look for an order that the payment service charged twice, and
returns what it found as an `OracleResult`.

The directory contains these files. Each line of a `.jsonl` file is one record, which is read as a `Line`.

    version.json        the format version
    params.json         the run's parameters
    truth.json          the generated workload
    faults.jsonl        the injected faults
    supervisor.jsonl    process starts, stops and exits, as observed by their parent
    phases.jsonl        the phases of the run
    ledger/NAME.jsonl   the side effects that a service performed; each record has the hash of the previous one
    history/NAME.jsonl  a client's requests and responses
    trace/NAME.jsonl    events that a process reports about itself; never used as proof of a violation
    log/NAME.log        a process's standard output and error

Invariants:
- An undecodable record or a broken hash chain raises `RecordsDamaged` with the file and line.
- Times are nanoseconds on one machine-wide monotonic clock, so they are comparable between processes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from cluster.core.errors import UNDECODABLE, FaultlineError
from cluster.text.documents import DocumentError, check_json_structure
from cluster.text.input_files import RejectedFile, read_file
from cluster.text.input_limits import RUN_FILE_BYTES_MAX, RUN_FILE_LINES_MAX
from scenarios.record_writer import GENESIS_HASH, LINE_BYTES_MAX, digest
from scenarios.records.outcome import Evidence, fault_name
from scenarios.records.version import check_version

# The records of `faults.jsonl` that mean that a fault took effect, as (`phase` field, whether it is a `delay` fault).
_IN_EFFECT_LOG_LINES = (("landed", False), ("hit", True))
MANUAL_TRIGGER = "hand"  # the trigger (`on`) of a manually injected fault
SIGKILL_STATUS = -9  # the exit status after SIGKILL
IN_PROGRESS = 409  # the response status for "still in progress"; the client retries
T = TypeVar("T")


class RecordsDamaged(FaultlineError):
    """The records are damaged. `where` is the file and line, and `reason` the problem."""

    def __init__(self, where: str, reason: str) -> None:
        super().__init__(f"{where}: {reason}")
        self.where = where
        self.reason = reason


class RunParams(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The parameters of a run. `scale` multiplies every duration of the incident."""

    slug: str
    variant: str
    settings: dict[str, str] = msgspec.field(name="toggles")
    seed: int
    scale: float = 1.0


class Line(msgspec.Struct, frozen=True):
    """One record and its location (`ledger/payd.jsonl:12`). Indexing a missing field raises `RecordsDamaged`."""

    where: str
    data: dict[str, Any]

    def __getitem__(self, field: str) -> Any:
        try:
            return self.data[field]
        except KeyError:
            raise RecordsDamaged(self.where, f"record has no field {field!r}") from None

    def get(self, field: str) -> Any:
        return self.data.get(field)


class OracleResult(msgspec.Struct, frozen=True):
    """An oracle's result, from which the verdict is computed.

    Besides the violations, it has three sets of conditions. Each set maps a label to whether the condition was met. A
    run passes only if it meets all conditions.

    Attributes:
        violations: The definite violations. Unfinished work is not a violation; report it in `finished`.
        coverage: Conditions that show that the run exercised the failure. If one is unmet, the run is inconclusive
            (VACUOUS), even if it has violations.
        metrics: Numbers for the run's report.
        fixed: Conditions that show that the fix took effect, such as "a stale write was rejected". If one is unmet, a
            run that would otherwise pass is inconclusive.
        finished: Conditions that show that all work completed. They affect the verdict as `fixed` does.
    """

    violations: tuple[Evidence, ...]
    coverage: dict[str, bool]
    metrics: dict[str, int | float] = {}
    fixed: dict[str, bool] = msgspec.field(default_factory=dict, name="cured")
    finished: dict[str, bool] = {}


class Pause(msgspec.Struct, frozen=True):
    """A period in which a process was stopped. `until_ns` is None if it was never resumed."""

    from_ns: int
    until_ns: int | None


class IntentOutcomes(msgspec.Struct, frozen=True):
    """The outcomes of a client's intents, by intent ID, each with the history record that shows it.

    An intent is one logical operation, such as a payment. The client may send several requests for it.

    Attributes:
        succeeded: Intents that succeeded.
        rejected: Intents that were definitively rejected.
        given_up: Intents that the client stopped retrying after too many timeouts. They may have taken effect.
        unfinished: The IDs of the intents that had none of these outcomes when the run ended.
    """

    succeeded: dict[str, Line]
    rejected: dict[str, Line]
    given_up: dict[str, Line]
    unfinished: tuple[str, ...]


class Records:
    """Read access to one run directory. Methods raise `RecordsDamaged` for damaged files."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def params(self) -> RunParams:
        """Read the run's parameters. Raise `NewerFormat` if a newer release wrote the directory."""
        check_version(self._root)
        return self._read_json("params.json", RunParams)

    def generated_input(self) -> dict[str, Any]:
        """Read the input that was generated from the seed before the run. Its key "workload" holds the workload."""
        return self._read_json("truth.json", dict[str, Any])

    def fault_log(self) -> list[Line]:
        """Return the lines of `faults.jsonl`, which `scenarios.faults.log` describes."""
        return list(self._read_lines("faults.jsonl"))

    def fault_injected(self, kind: str = "") -> bool:
        """Return whether a fault of this type, such as "latency", took effect. By default, any type counts."""
        return any(
            kind in ("", line["do"], fault_name(line["do"]))
            and (line["phase"], line["do"] == "delay") in _IN_EFFECT_LOG_LINES
            for line in self.fault_log()
        )

    def manual_action_log(self) -> tuple[str, ...]:
        """Return the user's manual actions in order, such as "set fencing=on" and "pause w1"."""
        done = (
            line
            for line in self.fault_log()
            if line["phase"] == "chosen"
            or (line["on"] == MANUAL_TRIGGER and (line["phase"], line["do"] == "delay") in _IN_EFFECT_LOG_LINES)
        )
        return tuple(f"{line['do']} {line['target']}" for line in done)

    def supervisor_log(self) -> list[Line]:
        """Return the starts, stops, continues and exits of all processes."""
        return list(self._read_lines("supervisor.jsonl"))

    def all_clients_finished(self) -> bool:
        """Return whether all clients finished before the run reached its time limit."""
        return any(line.get("done") for line in self._read_ending_phase_lines())

    def ended_ns(self) -> int:
        """Return when the runner ended the run, or 0 if that was not recorded."""
        return max((line["mono_ns"] for line in self._read_ending_phase_lines()), default=0)

    def workload_span_ns(self) -> tuple[int, int] | None:
        """Return the start and end of the workload, or None if either was not recorded."""
        began = [line["mono_ns"] for line in self._read_lines("phases.jsonl") if line["phase"] == "running"]
        return (began[0], self.ended_ns()) if began and self.ended_ns() else None

    def _read_ending_phase_lines(self) -> list[Line]:
        return [line for line in self._read_lines("phases.jsonl") if line["phase"] == "ending"]

    def history(self, process: str) -> list[Line]:
        """Return a client's requests and responses."""
        return list(self._read_lines(f"history/{process}.jsonl"))

    def trace(self, process: str, event: str = "") -> list[Line]:
        """Return a process's trace, optionally only one kind of event."""
        return [line for line in self._read_lines(f"trace/{process}.jsonl") if event in ("", line["event"])]

    def ledger(self, name: str) -> list[Line]:
        """Return the ledger of the process `name`, after verifying its hash chain."""
        if not (self._root / "ledger" / f"{name}.jsonl").is_file():
            started = {line["process"] for line in self.supervisor_log() if line["event"] == "started"}
            if started and name not in started:  # a process that never started has an empty ledger
                return []
            raise RecordsDamaged(f"ledger/{name}.jsonl", "file is missing")
        lines = []
        before = GENESIS_HASH
        for number, (raw, line) in enumerate(self._read_lines_with_bytes(f"ledger/{name}.jsonl")):
            if line["seq"] != number or line["prev_sha"] != before:
                raise RecordsDamaged(line.where, "hash chain mismatch: this line or the previous one was modified")
            before = digest(raw)
            lines.append(line)
        return lines

    def ledger_names(self) -> list[str]:
        """Return the names of the processes that wrote a ledger."""
        return self.processes_with_records("ledger")

    def processes_with_records(self, folder: str) -> list[str]:
        """Return the processes that have a file in `folder`: "ledger", "history" or "trace"."""
        return sorted(path.stem for path in (self._root / folder).glob("*.jsonl"))

    def process_records(self, folder: str, process: str) -> list[Line]:
        """Return all records of one process in `folder`, without verifying a hash chain."""
        return list(self._read_lines(f"{folder}/{process}.jsonl"))

    def pauses(self, process: str) -> list[Pause]:
        """Return the periods in which a process was stopped, as observed by its parent."""
        found: list[Pause] = []
        for line in self.supervisor_log():
            if line["process"] != process:
                continue
            if line["event"] == "stopped":
                found.append(Pause(line["mono_ns"], None))
            elif line["event"] == "continued" and found:
                found[-1] = Pause(found[-1].from_ns, line["mono_ns"])
        return found

    def sent_after_pause(self, process: str) -> list[Line]:
        """Return the requests that a process sent after it resumed from its first pause."""
        # Compare with the start of the pause, because a paused process sends nothing. The recorded end is too late: the
        # process may send a request before its parent records that it has resumed.
        stops = [pause.from_ns for pause in self.pauses(process) if pause.until_ns is not None]
        return [
            line for line in self.history(process) if line["type"] == "invoke" and stops and line["time"] > stops[0]
        ]

    def start_times_ns(self, process: str) -> list[int]:
        """Return the times at which a process started, as observed by its parent."""
        return [
            line["mono_ns"]
            for line in self.supervisor_log()
            if line["process"] == process and line["event"] == "started"
        ]

    def exit_times_ns(self, process: str, *, killed: bool = False) -> list[int]:
        """Return the times at which a process exited; with `killed`, only those caused by SIGKILL."""
        ends = (line for line in self.supervisor_log() if line["process"] == process and line["event"] == "exited")
        return [line["mono_ns"] for line in ends if not killed or line["status"] == SIGKILL_STATUS]

    def is_alive_at(self, process: str, at_ns: int) -> bool:
        """Return whether a process existed at `at_ns`. A paused process counts as existing."""
        return sum(at <= at_ns for at in self.start_times_ns(process)) > sum(
            at <= at_ns for at in self.exit_times_ns(process)
        )

    def last_event_before_kill(self, process: str, which: int = 0) -> Line | None:
        """Return a process's last trace event before a SIGKILL, or None. `which` is the index of the kill, from 0."""
        deaths = self.exit_times_ns(process, killed=True)
        events = [line for line in self.trace(process) if len(deaths) > which and line["mono_ns"] < deaths[which]]
        return events[-1] if events else None

    def unacknowledged_before_exit(self, server: str, client: str, kind: str) -> list[Line]:
        """Return the ledger records of requests whose response `client` never got because `server` exited.

        Only the last record before each exit is considered, and only if it is of this `kind`, such as "charged".
        """
        ledger = self.ledger(server)
        unanswered = {line["index"] for line in self.history(client) if line["type"] == "info"}
        incarnations = (
            [line for line in ledger if line["mono_ns"] < died_ns] for died_ns in self.exit_times_ns(server)
        )
        last = [max(incarnation, key=lambda line: line["seq"]) for incarnation in incarnations if incarnation]
        return [line for line in last if line["kind"] == kind and line["request"] in unanswered]

    def _read_json(self, name: str, kind: type[T]) -> T:
        try:
            return msgspec.json.decode(self._read_bytes(name), type=kind)
        except FileNotFoundError:
            raise RecordsDamaged(name, "file is missing") from None
        except UNDECODABLE as error:
            raise RecordsDamaged(name, str(error)) from None

    def _read_lines(self, name: str) -> Iterator[Line]:
        return (line for _, line in self._read_lines_with_bytes(name))

    def _read_lines_with_bytes(self, name: str) -> Iterator[tuple[bytes, Line]]:
        content = self._read_bytes(name) if (self._root / name).exists() else b""
        if content and not content.endswith(b"\n"):
            raise RecordsDamaged(name, "file is truncated in the middle of a line")
        for number, raw in enumerate(content.splitlines(), 1):
            yield raw, Line(f"{name}:{number}", _decode_record(raw, f"{name}:{number}"))

    def _read_bytes(self, name: str) -> bytes:
        """Read a file of the run. Raise `RecordsDamaged` if it is not a regular file or exceeds a limit."""
        try:
            content = read_file(self._root / name, RUN_FILE_BYTES_MAX)
            check_json_structure(content)
        except (RejectedFile, DocumentError) as error:
            raise RecordsDamaged(name, error.reason) from None
        if content.count(b"\n") + content.count(b"\r") > RUN_FILE_LINES_MAX:
            raise RecordsDamaged(name, f"file exceeds the limit of {RUN_FILE_LINES_MAX:,} lines")
        return content


def classify_intents(intent_ids: Iterable[str], history: Iterable[Line], timeouts_max: int) -> IntentOutcomes:
    """Classify intents by their outcome in a client's history.

    The client gives up on an intent once it has had more than `timeouts_max` timeouts.
    """
    succeeded: dict[str, Line] = {}
    refused: dict[str, Line] = {}
    timeouts: dict[str, list[Line]] = {}
    intents: dict[int, str] = {}
    for line in history:
        # A completion may hold only an error; its intent is then that of the request with the same index.
        intent = intents.setdefault(line["index"], line["value"].get("intent", ""))
        if line["type"] == "ok":
            succeeded[intent] = line
        elif line["type"] == "fail" and line["value"].get("status") not in (None, IN_PROGRESS):
            refused[intent] = line
        elif line["type"] == "info":
            timeouts.setdefault(intent, []).append(line)
    answered = succeeded.keys() | refused.keys()
    given_up = {
        intent_id: lines[-1]
        for intent_id, lines in timeouts.items()
        if intent_id not in answered and len(lines) > timeouts_max
    }
    return IntentOutcomes(
        succeeded,
        refused,
        given_up,
        tuple(intent_id for intent_id in dict.fromkeys(intent_ids) if intent_id not in answered | given_up.keys()),
    )


def first_dump_ns(dumps: Iterable[Line]) -> int:
    """Return when the first of several disk dumps began. Later writes may be missing from the dumps.

    A dump is a record of one database node's rows, which `scenarios.kit.storedump` writes.
    """
    return min((line.get("from_ns") or line["mono_ns"] for line in dumps), default=0)


def arrived_exactly_once(sends: Iterable[Line], arrivals: Iterable[Line]) -> bool:
    """Return whether each request that passed a rate limiter reached the service behind it exactly once.

    `sends` are the clients' history records (`scenarios.kit.traffic`), and `arrivals` are the service's ledger records.
    """
    sent = set[str]()
    confirmed = 0
    unanswered = 0
    for line in sends:
        value = line["value"]
        if line["type"] == "invoke":
            sent |= {*value["requests"]}
            unanswered += len(value["requests"])
        elif line["type"] == "ok":
            forwarded = value.get("served", 0) + value.get("dropped", 0)
            confirmed += forwarded
            unanswered -= forwarded + value["refused"]
    requests = [line["request"] for line in arrivals]
    unique = len({*requests}) == len(requests)
    # A request that got no response may be in the ledger or missing from it.
    return unique and sent.issuperset(requests) and confirmed <= len(requests) <= confirmed + unanswered


_decoder = msgspec.json.Decoder(dict[str, Any])


def _decode_record(raw: bytes, where: str) -> dict[str, Any]:
    if len(raw) > LINE_BYTES_MAX:
        raise RecordsDamaged(where, f"line is longer than {LINE_BYTES_MAX} bytes")
    try:
        return _decoder.decode(raw)
    except UNDECODABLE as error:
        raise RecordsDamaged(where, f"line is not a JSON object: {error}") from None
