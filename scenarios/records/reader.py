"""Reads and validates the files that an incident run leaves in its directory.

These files are the only input of the incident's oracle. For example, an oracle calls `Records.ledger("payd")` to look
for an order that the payment service charged twice, and returns the violations that it found.

The directory contains these files. Each line of a `.jsonl` file is one record, which is read as a `Line`.

    version.json        the format version
    params.json         the run's parameters
    truth.json          the workload, as generated from the seed
    faults.jsonl        the injected faults
    supervisor.jsonl    process starts, stops and exits, as observed by their parent
    phases.jsonl        the phases of the run
    delays.jsonl        the scheduling delays of the processes and the runner
    ledger/NAME.jsonl   the side effects that a service performed; each record has the hash of the previous one
    history/NAME.jsonl  a client's requests and responses
    trace/NAME.jsonl    events that a process reports about itself; never used as proof of a violation
    picture/NAME.jsonl  events that only the incident's picture shows; not read here
    log/NAME.log        a process's standard output and error

Invariants:
- An undecodable record or a broken hash chain raises `RecordsDamaged` with the file and line.
- Times are nanoseconds on one machine-wide monotonic clock, so they are comparable between processes.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.text.documents import DocumentError, check_json_structure
from cluster.text.input_files import RejectedFile, read_file
from cluster.text.input_limits import RUN_FILE_BYTES_MAX, RUN_FILE_LINES_MAX
from scenarios.record_writer import GENESIS_HASH, digest
from scenarios.records.lines import Line, RecordsDamaged, decode_record
from scenarios.records.outcome import fault_name
from scenarios.records.version import check_version

MANUAL_TRIGGER = "hand"  # the value of a fault's trigger field, `on`, if the user injected the fault manually
SIGKILL_STATUS = -9  # the exit status after SIGKILL
DELAYS_FILE = "delays.jsonl"
RUNNER = "(runner)"  # the runner's name in that file, which no process of an incident can have
# The signals that suspend or resume a whole run reach all of its processes within this time.
_SUSPENSION_SKEW_NS = 250_000_000


class RunParams(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The parameters of a run.

    Attributes:
        settings: The value of each setting. The key in `params.json` is "toggles".
    """

    slug: str
    variant: str
    settings: dict[str, str] = msgspec.field(name="toggles")
    seed: int
    scale: float = 1.0


class Pause(msgspec.Struct, frozen=True):
    """A period in which a process was stopped. `until_ns` is None if it was never resumed."""

    from_ns: int
    until_ns: int | None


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
        return [line for line in self._read_lines("faults.jsonl") if not self._is_part_of_suspension(line)]

    def _is_part_of_suspension(self, fault: Line) -> bool:
        """Return whether a pause from outside stopped the runner too, as Ctrl-Z does. That is a stall, not a fault."""
        if (fault.get("do"), fault.get("on"), fault.get("ms")) != ("pause", MANUAL_TRIGGER, None):
            return False
        return any(
            delay["since_ns"] - _SUSPENSION_SKEW_NS < fault["mono_ns"] < delay["mono_ns"] + _SUSPENSION_SKEW_NS
            for delay in self._read_lines(DELAYS_FILE)
            if delay["process"] == RUNNER and delay["delay_ns"] > 2 * _SUSPENSION_SKEW_NS
        )

    def scheduling_delays(self) -> list[Line]:
        """Return the recorded scheduling delays, except those in which the process was paused."""
        stops = [line for line in self.supervisor_log() if line["event"] == "stopped"]
        return [
            delay
            for delay in self._read_lines(DELAYS_FILE)
            if not any(
                stop["process"] == delay["process"] and delay["since_ns"] <= stop["mono_ns"] <= delay["mono_ns"]
                for stop in stops
            )
        ]

    def ran_as_specified(self) -> bool:
        """Return whether the run had the spec's faults and workload, and no manual action."""
        is_partial = any(line.get("partial") for line in self._read_ending_phase_lines())
        return not is_partial and not self.manual_action_log()

    def fault_injected(self, kind: str = "") -> bool:
        """Return whether a fault of this type, such as "latency", took effect. By default, any type counts."""
        return any(
            kind in ("", line["do"], fault_name(line["do"])) and _shows_fault_in_effect(line)
            for line in self.fault_log()
        )

    def manual_action_log(self) -> tuple[str, ...]:
        """Return the user's manual actions in order, such as "set fencing=on" and "pause w1"."""
        done = (
            line
            for line in self.fault_log()
            if line["phase"] == "chosen" or (line["on"] == MANUAL_TRIGGER and _shows_fault_in_effect(line))
        )
        return tuple(f"{line['do']} {line['target']}" for line in done)

    def supervisor_log(self) -> list[Line]:
        """Return the starts, stops, continues and exits of all processes."""
        return list(self._read_lines("supervisor.jsonl"))

    def all_clients_finished(self) -> bool:
        """Return whether all clients finished before the run reached its time limit."""
        return any(line.get("done") for line in self._read_ending_phase_lines())

    def fault_warnings(self) -> tuple[str, ...]:
        """Return the runner's message for each planned fault that was not injected or affected nothing."""
        return tuple(str(text) for line in self._read_ending_phase_lines() for text in line.get("warnings") or ())

    def idle_network_faults(self) -> tuple[str, ...]:
        """Return the network faults that met no traffic and are not optional, as in "partition a | b"."""
        return tuple(str(text) for line in self._read_ending_phase_lines() for text in line.get("idle_faults") or ())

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
            elif line["event"] == "continued" and found and found[-1].until_ns is None:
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
        """Return the side effects that `server` performed just before exiting, without `client` getting a response.

        For each exit, only the server's last ledger record is considered. It must be of this `kind`, such as "charged".
        """
        ledger = self.ledger(server)
        unanswered = {line["index"] for line in self.history(client) if line["type"] == "info"}
        incarnations = (
            [line for line in ledger if line["mono_ns"] < died_ns] for died_ns in self.exit_times_ns(server)
        )
        last = [max(incarnation, key=lambda line: line["seq"]) for incarnation in incarnations if incarnation]
        return [line for line in last if line["kind"] == kind and line["request"] in unanswered]

    def _read_json[T](self, name: str, kind: type[T]) -> T:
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
            yield raw, Line(f"{name}:{number}", decode_record(raw, f"{name}:{number}"))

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


def _shows_fault_in_effect(line: Line) -> bool:
    """Return whether a line of `faults.jsonl` shows that its fault took effect."""
    # A `delay` fault has no effect until it delays an operation, which is logged as a hit.
    phase: str = line["phase"]
    return phase == ("hit" if line["do"] == "delay" else "landed")
