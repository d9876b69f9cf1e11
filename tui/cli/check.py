"""`faultline check HISTORY…`: is what clients saw explainable, and if not, in as few operations as show it, why not."""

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

from cluster.check.formats import FORMATS, detected_format, entries, jsonl
from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.formats.line_limits import LineLimits
from cluster.check.initial_values import UNSTATED, said
from cluster.check.judge import LINEARIZABLE, NOT_LINEARIZABLE, STEPS_MAX, judge
from cluster.check.models import State
from cluster.check.operations import MODELS, Operations, operations_in_order, operations_of_entries
from cluster.check.witness import witness
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.session.recorded import MARK
from cluster.text.input_files import read_input, starts_with
from cluster.text.input_limits import HISTORY_BYTES_MAX
from cluster.text.plaintext import NotText, seen, text_of
from tui.cli.check_progress import Progress
from tui.cli.check_report import document, explanation, verdict
from tui.cli.exits import GOOD, UNKNOWN, USAGE, VIOLATION, complain
from tui.cli.witness_picture import WIDTH

EXIT = {LINEARIZABLE: GOOD, NOT_LINEARIZABLE: VIOLATION}
_JEPSEN = b"JEPSEN"  # so test.jepsen begins
_JEPSEN_HISTORY_FILES = (
    "history.edn",
    "history.txt",
    "jepsen.log",
)  # in a directory below Jepsen's store, the best first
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

Recordings from `faultline live --record` and Jepsen's history.edn, history.txt and jepsen.log are accepted unchanged, as are arrays of
records, UTF-16 and gzip.

\b
Each operation has two records: invoke, then one of these results:
  ok     the operation succeeded
  fail   it definitely had no effect
  info   the outcome is unknown, as after a timeout

\b
Operations by model:
  register   read, write, cas [expected new]
  kv         the same, plus get, put, append, delete

Give the key in the `key` field, or write every value as [key value]. Without keys, the history describes one register. Records that are
not operations are skipped, and counted in the report.

To record your own system, have each client log `invoke` before it sends a request, and the result when the response arrives. If clients
write separate files, concatenate them. Records are ordered by `time`, in integer nanoseconds from one clock:

\b
  cat client-*.jsonl | faultline check -

If your log has one record per operation, with start and end times, split it with jq:

\b
  jq -c '{process: .client, f: .op, key, value} +
    ({type: "invoke", time: .start},
     {type: (if .status == 200 then "ok" else "info" end), time: .end})
  ' LOG | faultline check -

Initial values are unknown, except in a lab recording, which starts empty. If the verdict depends on one, the verdict is "unknown" and
the report names the value to pass: a number (--initial 0), a quoted string (--initial '"a"'), or nil for an absent key.

\b
Exit codes (with several histories, 1 takes precedence, then 2, then 3):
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
    help="Search step limit (300 bytes of memory per step). At the limit, the verdict is unknown.",
)
@click.option(
    "--initial",
    metavar="VALUE",
    help="Initial value of every key: 0, '\"text\"' or nil.  [default: unknown]",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print the report as JSON; for several histories, {verdict, histories}."
)
def command(
    histories: tuple[str, ...], model: str | None, name: str | None, steps: int, initial: str | None, as_json: bool
) -> int:
    """Check client histories for linearizability."""
    asked = CheckOptions(
        model or "", name or "", steps, UNSTATED if initial is None else said(initial), as_json, len(histories) > 1
    )
    if len(histories) == 1:
        code, told = _judge_and_print(histories[0], asked)
        if as_json:
            print(msgspec.json.encode(told).decode())
        return code
    codes: list[int] = []
    documents: list[dict[str, Any]] = []
    for history in histories:
        try:
            code, told = _judge_and_print(history, asked)
        except UsageError as refused:
            code = complain(str(refused), USAGE)
            told = {"verdict": "malformed", "error": str(refused)}
        codes.append(code)
        documents.append({"history": history, **told})
    worst = next(code for code in _WORST_FIRST if code in codes)
    if as_json:
        print(
            msgspec.json.encode({"verdict": documents[codes.index(worst)]["verdict"], "histories": documents}).decode()
        )
    return worst


class CheckOptions(NamedTuple):
    """`initial`: a first value, or `UNSTATED`. `others`: more histories follow, so a long answer ends with an empty line."""

    model: str
    format: str
    steps: int
    initial: State
    as_json: bool
    others: bool


def _judge_and_print(history: str, asked: CheckOptions) -> tuple[int, dict[str, Any]]:
    """The exit code and the document; unless that was asked for, the answer is printed: the verdict first. Raises `UsageError`."""
    began = time.perf_counter()
    where = "standard input" if history == "-" else history
    progress = Progress(where)
    try:
        with _without_garbage_collection():
            operations, recorded = _operations(history, asked, progress)
        # A lab begins with an empty store.
        initial = None if recorded and asked.initial == UNSTATED else asked.initial
        judgement = judge(operations, asked.steps, initial, progress.judging(operations.count))
    except (Malformed, NotText) as refused:
        raise UsageError(f"{where}:{refused.line}: {refused.reason}") from None
    except MemoryError:
        raise EnvironmentFailed(f"{where}: not enough memory to check this history") from None
    finally:
        progress.end()
    ms = round((time.perf_counter() - began) * 1_000, 3)
    if not asked.as_json:
        print(seen(verdict(where, operations, judgement, ms)), flush=True)
    found = [witness(finding, operations.by_key[finding.key]) for finding in judgement.findings[:1]]
    if not asked.as_json:
        lines = explanation(operations, judgement, found, _width(), asked.others)
        print(
            "".join(f"{seen(line)}\n" for line in (*lines, *[""] * (asked.others and lines != []))), end="", flush=True
        )
    return EXIT.get(judgement.verdict, UNKNOWN), document(operations, judgement, found, ms) if asked.as_json else {}


@contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """Nothing that is read is garbage before it was judged: looking through a long history for some takes a tenth of the time."""
    collects = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if collects:
            gc.enable()


def _width() -> int:
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else WIDTH


# ---- in -------------------------------------------------------------------------------------------------------------


def _operations(history: str, asked: CheckOptions, progress: Progress) -> tuple[Operations, bool]:
    """What the history says was done, and whether it is a recording."""
    passed = SkipReasons()
    found, recorded = _entries(history, asked.format, passed)
    if not recorded and Path(history).is_file():  # which can be read once more
        operations = operations_in_order(progress.reading(found), asked.model, passed)
        if operations is not None:
            return operations, recorded
        passed = SkipReasons()
        found, _ = _entries(history, asked.format, passed)
    return operations_of_entries(progress.reading(found), asked.model, passed), recorded


def _entries(history: str, name: str, passed: SkipReasons) -> tuple[Iterator[HistoryEntry], bool]:
    """What the history holds, and whether it is a recording. The text is let go when the last record was read."""
    if Path(history).is_dir():
        inside = next((str(path) for name in _JEPSEN_HISTORY_FILES if (path := Path(history, name)).is_file()), "")
        raise UsageError(f"{history} is a directory{f': check {inside} instead' if inside else ', not a history file'}")
    if history != "-" and starts_with(history, MARK):
        return iter(_entries_of_recording(history, passed)), True
    data = read_input(history, HISTORY_BYTES_MAX, LineLimits().check)
    if data.startswith(MARK):
        if history == "-" or not Path(history).is_file():
            raise UsageError("a recording cannot be read from standard input or a pipe: pass its file name")
        raise UsageError(f"{history} is a compressed recording: decompress it first")
    if data.startswith(_JEPSEN):
        raise Malformed(1, "Jepsen's binary format is not supported: check history.edn in the same directory")
    return entries(_text(data, name), name, passed), False


def _text(data: bytes, name: str) -> str:
    """A log is full of other programs' words: a byte among them that is no text does no harm, and its reader sees to the operations."""
    try:
        return text_of(data)
    except NotText:
        text = text_of(data, strays=True)
        with suppress(Malformed):
            if (name or detected_format(text)) == "jepsen-log":
                return text
        raise


def _entries_of_recording(path: str, passed: SkipReasons) -> list[HistoryEntry]:
    """The client history in a recording; a "line" is the number of its record."""
    from cluster.session.playback import Recording

    with closing(Recording(path)) as recording:
        if recording.holes:
            raise UsageError(f"{recording.note}: a history with gaps cannot be checked")
        if recording.note:
            print(f"faultline: {recording.note}", file=sys.stderr)
        return list(jsonl.entries_of_recording(recording.history(), passed))
