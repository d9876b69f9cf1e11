"""`faultline check HISTORY…`: check client histories for consistency anomalies and show a small counterexample.

A *history* is a log of client operations with their invocations and results. It is read from a text file, from standard
input, or from a lab recording, which is recognized by the magic bytes `MARK`. Its *workload*, such as `lin-kv`
(registers) or `txn-list-append`, selects the checker. The counterexample is called a *witness*.
"""

from __future__ import annotations

import gc
import shutil
import sys
import time
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import click
import msgspec

from cluster.check.formats import FORMATS, detect_format, entries, jsonl
from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.formats.line_limits import LineLimits
from cluster.check.history_checker import LINEARIZABLE, NOT_LINEARIZABLE, STEPS_MAX, check_history
from cluster.check.initial_values import UNSTATED, parse_initial_value
from cluster.check.models import State
from cluster.check.operations import MODELS, Operations, build_operations, build_operations_streaming
from cluster.check.witness import build_witness
from cluster.check.workloads import consistency
from cluster.check.workloads.loading import detect_workload, load_operations, peek_is_workload
from cluster.check.workloads.registry import WORKLOADS, check_workload
from cluster.check.workloads.result import Verdict
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.session.recording_format import MARK
from cluster.text.input_files import read_input, starts_with
from cluster.text.input_limits import HISTORY_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text, mask_controls
from tui.cli.check_progress import Progress
from tui.cli.check_report import build_json_report, format_details, format_verdict
from tui.cli.check_workload_report import WorkloadReport
from tui.cli.exits import GOOD, UNKNOWN, USAGE, VIOLATION, print_error
from tui.cli.witness_diagram import WIDTH

EXIT_CODES = {LINEARIZABLE: GOOD, NOT_LINEARIZABLE: VIOLATION, Verdict.VALID: GOOD, Verdict.INVALID: VIOLATION}
_REGISTER_WORKLOAD = "lin-kv"
_JEPSEN_MAGIC = b"JEPSEN"  # magic bytes of test.jepsen
# Files in a Jepsen store directory, in order of preference.
_JEPSEN_HISTORY_FILES = ("history.edn", "history.txt", "jepsen.log")
_WORST_FIRST = (VIOLATION, USAGE, UNKNOWN, GOOD)

EPILOG = """\b
The workload is detected from the operation names:
  lin-kv                 read, write, cas: linearizability
  txn-list-append        txn [[:append k v] [:r k [v]]]: isolation
  txn-rw-register        txn [[:w k v] [:r k v]]: isolation
  broadcast, g-set       broadcast or add, read: no lost elements
  g-counter, pn-counter  add, read: the final sum
  kafka                  send, poll: no lost or reordered messages
  echo, unique-ids       echo; generate

\b
A history is linearizable if every operation appears to take effect
atomically at some instant between its request and its response.

\b
HISTORY is a file, or - for standard input. Formats:
  jsonl        {"type": "invoke", "process": 4, "f": "write",
               "key": "x", "value": 1, "time": 5}
  edn          {:type :invoke, :process 4, :f :write, :value 1, :time 5}
  jepsen-log   INFO  jepsen.util - 4  :invoke  :write  1

Recordings from `faultline live --record` and Jepsen's history.edn, history.txt and jepsen.log are accepted
unchanged, as are arrays of records, UTF-16 and gzip.

\b
Each operation has two records: invoke, then one of these results:
  ok     the operation succeeded
  fail   it definitely had no effect
  info   the outcome is unknown, as after a timeout

\b
Operations of lin-kv, by model:
  register   read, write, cas [expected new]
  kv         the same, plus get, put, append, delete

Give the key in the `key` field, or write every value as [key value]. Without keys, the history describes one register.
Records that are not operations are skipped, and counted in the report.

To record your own system, have each client log `invoke` before it sends a request, and the result when the response
arrives. If clients write separate files, concatenate them. Records are ordered by `time`, in integer nanoseconds from
one clock:

\b
  cat client-*.jsonl | faultline check -

If your log has one record per operation, with start and end times, split it with jq:

\b
  jq -c '{process: .client, f: .op, key, value} +
    ({type: "invoke", time: .start},
     {type: (if .status == 200 then "ok" else "info" end), time: .end})
  ' LOG | faultline check -

Initial values are unknown, except in a lab recording, which starts empty. If the result depends on an initial value,
the verdict is "unknown" and the report suggests a value for --initial: a number (--initial 0), a quoted string
(--initial '"a"'), or nil for an absent key.

\b
Exit codes (with several histories, the order of precedence is 1, 2, 3):
  0  linearizable or valid
  1  not linearizable or invalid
  2  malformed history
  3  unknown or vacuous
  4  out of memory or internal error
"""


@click.command("check", epilog=EPILOG)
@click.argument("histories", metavar="HISTORY...", nargs=-1, required=True, type=click.Path(allow_dash=True))
@click.option(
    "-w",
    "--workload",
    type=click.Choice([_REGISTER_WORKLOAD, *WORKLOADS], case_sensitive=False),
    metavar="NAME",
    help="Workload, as listed below.  [default: detected]",
)
@click.option(
    "--consistency",
    "--consistency-models",
    "consistency_models",
    metavar="MODELS",
    help=f"Comma-separated consistency models for transactions: {', '.join(consistency.MODELS)}.  "
    f"[default: {consistency.DEFAULT_MODEL}]",
)
@click.option(
    "--model",
    type=click.Choice(list(MODELS), case_sensitive=False),
    help="Data model of each key.  [default: inferred from the operations]",
)
@click.option(
    "--format",
    "format_name",
    type=click.Choice(list(FORMATS), case_sensitive=False),
    help="Input format.  [default: detected]",
)
@click.option(
    "--steps",
    type=click.IntRange(1, 100_000_000),
    default=STEPS_MAX,
    show_default=True,
    help="Maximum search steps (each uses 300 bytes of memory). If the limit is reached, the verdict is unknown.",
)
@click.option(
    "--initial",
    metavar="VALUE",
    help="Initial value of every key, such as 0, '\"text\"' or nil.  [default: unknown]",
)
@click.option(
    "--json",
    "as_json",
    is_flag=True,
    help="Print the report as JSON. Multiple histories are combined in one document under `histories`.",
)
def command(
    histories: tuple[str, ...],
    model: str | None,
    format_name: str | None,
    steps: int,
    initial: str | None,
    as_json: bool,
    workload: str | None = None,
    consistency_models: str | None = None,
) -> int:
    """Check client histories for consistency anomalies."""
    options = CheckOptions(
        model or "",
        format_name or "",
        steps,
        UNSTATED if initial is None else parse_initial_value(initial),
        as_json,
        len(histories) > 1,
        workload or (_REGISTER_WORKLOAD if model else ""),
        () if consistency_models is None else consistency.parse_consistency(consistency_models),
    )
    if len(histories) == 1:
        code, report = _check_and_print(histories[0], options)
        if as_json:
            print(msgspec.json.encode(report).decode())
        return code
    codes: list[int] = []
    documents: list[dict[str, Any]] = []
    for history in histories:
        try:
            code, report = _check_and_print(history, options)
        except UsageError as error:
            code = print_error(str(error), USAGE)
            report = {"verdict": "malformed", "error": str(error)}
        codes.append(code)
        documents.append({"history": history, **report})
    worst = next(code for code in _WORST_FIRST if code in codes)
    if as_json:
        print(
            msgspec.json.encode({"verdict": documents[codes.index(worst)]["verdict"], "histories": documents}).decode()
        )
    return worst


class CheckOptions(NamedTuple):
    """The options of one `check` invocation.

    Attributes:
        model: The name of the data model of each key (`--model`), or "" to infer it.
        format: The name of the input format (`--format`), or "" to detect it.
        steps: The maximum number of search steps.
        initial: The initial value of every key, or `UNSTATED` if the user gave none.
        has_several_histories: Whether several histories are checked. A multi-line report then ends with an empty
            line.
        workload: The name of the workload, or "" to detect it.
        consistency: The models of `--consistency`, if any.
    """

    model: str
    format: str
    steps: int
    initial: State
    as_json: bool
    has_several_histories: bool
    workload: str = ""
    consistency: tuple[str, ...] = ()


class _RecordedRun(NamedTuple):
    """The workload and consistency models that a recording names. Both are empty for the built-in lab."""

    workload: str = ""
    consistency: tuple[str, ...] = ()


class _Input(NamedTuple):
    """An opened history. `skipped` is filled as the entries are read."""

    path: str
    entries: Iterator[HistoryEntry]
    skipped: SkipReasons
    recording: _RecordedRun | None
    parser: Iterator[HistoryEntry]  # the source of `entries`

    def close(self) -> None:
        """Free the text of a partly read history."""
        if isinstance(self.parser, Generator):
            self.parser.close()

    @property
    def source(self) -> str:
        return _source_name(self.path)


def _source_name(history: str) -> str:
    return "standard input" if history == "-" else history


def _check_and_print(history: str, options: CheckOptions) -> tuple[int, dict[str, Any]]:
    """Check one history and return the exit code and the JSON report. Raise `UsageError` for malformed input.

    Without `--json`, print the text report and return an empty dict.
    """
    started = time.perf_counter()
    source = _source_name(history)
    progress = Progress(source)
    try:
        skipped = SkipReasons()
        with _without_garbage_collection():
            parser, recording = _read_entries(history, options.format, skipped)
        if not options.workload and recording is not None and recording.workload in WORKLOADS:
            options = options._replace(workload=recording.workload)
        records = parser
        if options.workload:
            is_workload = options.workload != _REGISTER_WORKLOAD
        else:
            is_workload, records = peek_is_workload(records)
        check = _check_workload if is_workload else _check_registers
        return check(_Input(history, records, skipped, recording, parser), options, progress, started)
    except (Malformed, TextDecodeError) as error:
        raise UsageError(f"{source}:{error.line}: {error.reason}") from None
    except MemoryError:
        raise EnvironmentFailed(f"{source}: not enough memory to check this history") from None
    finally:
        progress.end()


def _reject_unused_options(source: str, workload: str, options: CheckOptions) -> None:
    """Raise `UsageError` for an option that would have no effect on this workload."""
    if options.consistency and (workload not in WORKLOADS or "txn" not in WORKLOADS[workload].functions):
        raise UsageError(f"{source}: --consistency applies only to transactions, not to workload {workload}: omit it")
    if workload != _REGISTER_WORKLOAD and (options.model or options.initial != UNSTATED):
        option = "--model" if options.model else "--initial"
        raise UsageError(f"{source}: {option} applies only to registers, not to workload {workload}: omit it")


def _check_workload(
    history: _Input, options: CheckOptions, progress: Progress, started: float
) -> tuple[int, dict[str, Any]]:
    with _without_garbage_collection():
        operations = load_operations(progress.track_reading(history.entries), history.skipped)
        workload = options.workload or detect_workload(operations)
        _reject_unused_options(history.source, workload, options)
        progress.report_checking(len(operations))
        recorded_models = history.recording.consistency if history.recording else ()
        result = check_workload(workload, operations, options.consistency or recorded_models)
    progress.end()
    elapsed_ms = round((time.perf_counter() - started) * 1_000, 3)
    report = WorkloadReport(workload, len(operations), result, dict(history.skipped), elapsed_ms)
    code = EXIT_CODES.get(result.verdict, UNKNOWN)
    if options.as_json:
        return code, report.build_document()
    lines = report.format_lines(history.source, _report_width())
    _print_lines([*lines, ""] if options.has_several_histories else lines)
    return code, {}


def _print_lines(lines: list[str]) -> None:
    print("".join(f"{mask_controls(line)}\n" for line in lines), end="", flush=True)


def _check_registers(
    history: _Input, options: CheckOptions, progress: Progress, started: float
) -> tuple[int, dict[str, Any]]:
    """Check linearizability. The verdict is printed before the *witness* is built, which can be slow."""
    source = history.source
    _reject_unused_options(source, _REGISTER_WORKLOAD, options)
    with _without_garbage_collection():
        operations = _load_registers(history, options, progress)
    # A lab begins with an empty store.
    initial = None if history.recording is not None and options.initial == UNSTATED else options.initial
    result = check_history(operations, options.steps, initial, progress.checker_callback(operations.count))
    progress.end()
    elapsed_ms = round((time.perf_counter() - started) * 1_000, 3)
    if not options.as_json:
        print(mask_controls(format_verdict(source, operations, result, elapsed_ms)), flush=True)
    witnesses = [build_witness(finding, operations.by_key[finding.key]) for finding in result.findings[:1]]
    if not options.as_json:
        lines = format_details(operations, result, witnesses, _report_width(), options.has_several_histories)
        if lines and options.has_several_histories:
            lines.append("")
        _print_lines(lines)
    report = build_json_report(operations, result, witnesses, elapsed_ms) if options.as_json else {}
    return EXIT_CODES.get(result.verdict, UNKNOWN), report


@contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """Disable garbage collection while a history loads, then exclude all existing objects from it (`gc.freeze`).

    The loaded records all stay live, and scanning them would cost 10% of the time.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if was_enabled:
            gc.enable()


def _report_width() -> int:
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else WIDTH


# ---- input ----------------------------------------------------------------------------------------------------------


def _load_registers(history: _Input, options: CheckOptions, progress: Progress) -> Operations:
    records = history.entries
    skipped = history.skipped
    # A regular file can be reread if the fast path fails.
    if history.recording is None and Path(history.path).is_file():
        operations = build_operations_streaming(progress.track_reading(records), options.model, skipped)
        if operations is not None:
            return operations
        history.close()
        skipped = SkipReasons()
        records, _ = _read_entries(history.path, options.format, skipped)
    return build_operations(progress.track_reading(records), options.model, skipped)


def _read_entries(
    history: str, format_name: str, skipped: SkipReasons
) -> tuple[Iterator[HistoryEntry], _RecordedRun | None]:
    """Return a history's records, and its workload and consistency models if it is a recording (else None).

    The input text is freed after the last record has been read.
    """
    if Path(history).is_dir():
        inside = next(
            (str(path) for format_name in _JEPSEN_HISTORY_FILES if (path := Path(history, format_name)).is_file()), ""
        )
        raise UsageError(f"{history} is a directory{f': check {inside} instead' if inside else ', not a history file'}")
    if history != "-" and starts_with(history, MARK):
        return _read_recording(history, skipped)
    data = read_input(history, HISTORY_BYTES_MAX, LineLimits().check)
    if data.startswith(MARK):
        if history == "-" or not Path(history).is_file():
            raise UsageError("a recording cannot be read from standard input or a pipe: pass its file name")
        raise UsageError(f"{history} is a compressed recording: decompress it first")
    if data.startswith(_JEPSEN_MAGIC):
        raise Malformed(1, "Jepsen's binary format is not supported: check history.edn in the same directory")
    return entries(_decode(data, format_name), format_name, skipped), None


def _decode(data: bytes, format_name: str) -> str:
    """Decode a history. Tolerate invalid bytes in a Jepsen log, which also contains other programs' output.

    The log parser still rejects invalid bytes inside an operation.
    """
    try:
        return decode_text(data)
    except TextDecodeError:
        text = decode_text(data, keep_invalid=True)
        with suppress(Malformed):
            if (format_name or detect_format(text)) == "jepsen-log":
                return text
        raise


def _read_recording(path: str, skipped: SkipReasons) -> tuple[Iterator[HistoryEntry], _RecordedRun]:
    """Return a recording's client history, and its workload and consistency models.

    Record numbers serve as line numbers.
    """
    from cluster.session.playback import Recording
    from cluster.telemetry.events import LabOpened

    with closing(Recording(path)) as recording:
        if recording.history_gaps:
            raise UsageError(f"{recording.damage_warning}: a history with gaps cannot be checked")
        if recording.damage_warning:
            print(f"faultline: {recording.damage_warning}", file=sys.stderr)
        first = recording.event(0) if recording.count else None
        run = _RecordedRun(first.workload, first.consistency) if isinstance(first, LabOpened) else _RecordedRun()
        return iter(list(jsonl.entries_of_recording(recording.history(), skipped))), run
