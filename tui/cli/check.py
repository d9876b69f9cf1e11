"""`faultline check HISTORY…`: check client histories for linearizability and show a small counterexample.

A *history* is a log of client operations with their invocations and results. It is read from a text file, from standard
input, or from a lab recording, which is recognized by the magic bytes `MARK`.
"""

from __future__ import annotations

import gc
import shutil
import sys
import time
from collections.abc import Iterator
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
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.session.recording_format import MARK
from cluster.text.input_files import read_input, starts_with
from cluster.text.input_limits import HISTORY_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text, mask_controls
from tui.cli.check_progress import Progress
from tui.cli.check_report import build_json_report, format_details, format_verdict
from tui.cli.exits import GOOD, UNKNOWN, USAGE, VIOLATION, print_error
from tui.cli.witness_diagram import WIDTH

EXIT_CODES = {LINEARIZABLE: GOOD, NOT_LINEARIZABLE: VIOLATION}
_JEPSEN_MAGIC = b"JEPSEN"  # magic bytes of test.jepsen
# Files in a Jepsen store directory, in order of preference.
_JEPSEN_HISTORY_FILES = ("history.edn", "history.txt", "jepsen.log")
_WORST_FIRST = (VIOLATION, USAGE, UNKNOWN, GOOD)

EPILOG = """\b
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
Operations by model:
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
  0  linearizable
  1  not linearizable
  2  malformed history
  3  unknown
  4  out of memory or internal error
"""


@click.command("check", epilog=EPILOG)
@click.argument("histories", metavar="HISTORY...", nargs=-1, required=True, type=click.Path(allow_dash=True))
@click.option(
    "--model",
    type=click.Choice(list(MODELS), case_sensitive=False),
    help="Data model of each key.  [default: inferred from the operations]",
)
@click.option(
    "--format",
    "name",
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
    histories: tuple[str, ...], model: str | None, name: str | None, steps: int, initial: str | None, as_json: bool
) -> int:
    """Check client histories for linearizability."""
    options = CheckOptions(
        model or "",
        name or "",
        steps,
        UNSTATED if initial is None else parse_initial_value(initial),
        as_json,
        len(histories) > 1,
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
    """

    model: str
    format: str
    steps: int
    initial: State
    as_json: bool
    has_several_histories: bool


def _check_and_print(history: str, options: CheckOptions) -> tuple[int, dict[str, Any]]:
    """Check one history and return the exit code and the JSON report. Raise `UsageError` for malformed input.

    Without `--json`, print the text report and return an empty dict. The verdict is printed before the counterexample
    (the *witness*) is built, which can be slow.
    """
    started = time.perf_counter()
    source = "standard input" if history == "-" else history
    progress = Progress(source)
    try:
        with _without_garbage_collection():
            operations, is_recording = _load_operations(history, options, progress)
        # A lab begins with an empty store.
        initial = None if is_recording and options.initial == UNSTATED else options.initial
        result = check_history(operations, options.steps, initial, progress.checker_callback(operations.count))
    except (Malformed, TextDecodeError) as error:
        raise UsageError(f"{source}:{error.line}: {error.reason}") from None
    except MemoryError:
        raise EnvironmentFailed(f"{source}: not enough memory to check this history") from None
    finally:
        progress.end()
    elapsed_ms = round((time.perf_counter() - started) * 1_000, 3)
    if not options.as_json:
        print(mask_controls(format_verdict(source, operations, result, elapsed_ms)), flush=True)
    witnesses = [build_witness(finding, operations.by_key[finding.key]) for finding in result.findings[:1]]
    if not options.as_json:
        lines = format_details(operations, result, witnesses, _report_width(), options.has_several_histories)
        if lines and options.has_several_histories:
            lines.append("")
        print("".join(f"{mask_controls(line)}\n" for line in lines), end="", flush=True)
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


def _load_operations(history: str, options: CheckOptions, progress: Progress) -> tuple[Operations, bool]:
    """Load a history. Return its operations and whether it came from a lab recording."""
    skipped = SkipReasons()
    records, is_recording = _read_entries(history, options.format, skipped)
    if not is_recording and Path(history).is_file():  # a regular file can be reread if the fast path fails
        operations = build_operations_streaming(progress.track_reading(records), options.model, skipped)
        if operations is not None:
            return operations, is_recording
        skipped = SkipReasons()
        records, _ = _read_entries(history, options.format, skipped)
    return build_operations(progress.track_reading(records), options.model, skipped), is_recording


def _read_entries(history: str, format_name: str, skipped: SkipReasons) -> tuple[Iterator[HistoryEntry], bool]:
    """Return a history's records and whether it is a lab recording. The text is freed after the last record."""
    if Path(history).is_dir():
        inside = next(
            (str(path) for format_name in _JEPSEN_HISTORY_FILES if (path := Path(history, format_name)).is_file()), ""
        )
        raise UsageError(f"{history} is a directory{f': check {inside} instead' if inside else ', not a history file'}")
    if history != "-" and starts_with(history, MARK):
        return iter(_read_recording(history, skipped)), True
    data = read_input(history, HISTORY_BYTES_MAX, LineLimits().check)
    if data.startswith(MARK):
        if history == "-" or not Path(history).is_file():
            raise UsageError("a recording cannot be read from standard input or a pipe: pass its file name")
        raise UsageError(f"{history} is a compressed recording: decompress it first")
    if data.startswith(_JEPSEN_MAGIC):
        raise Malformed(1, "Jepsen's binary format is not supported: check history.edn in the same directory")
    return entries(_decode(data, format_name), format_name, skipped), False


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


def _read_recording(path: str, skipped: SkipReasons) -> list[HistoryEntry]:
    """Return the client history of a recording. Record numbers serve as line numbers."""
    from cluster.session.playback import Recording

    with closing(Recording(path)) as recording:
        if recording.history_gaps:
            raise UsageError(f"{recording.damage_warning}: a history with gaps cannot be checked")
        if recording.damage_warning:
            print(f"faultline: {recording.damage_warning}", file=sys.stderr)
        return list(jsonl.entries_of_recording(recording.history(), skipped))
