"""`faultline check HISTORY…`: check client histories for consistency anomalies and show a small counterexample.

`cluster.lab.session.history_files` reads and checks each history. `check_log` reports on the log of a Raft.
"""

import gc
import os
import shutil
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from functools import partial
from io import StringIO
from typing import Any, NamedTuple

import click
import msgspec

from cluster.check.formats import FORMATS
from cluster.check.history_checker import STEPS_MAX
from cluster.check.operations import MODELS
from cluster.check.register.initial_values import UNSTATED, parse_initial_value
from cluster.check.reporting.registers import RegisterReport, build_json_report, format_details, format_verdict
from cluster.check.reporting.witness_diagram import DEFAULT_WIDTH
from cluster.check.reporting.workloads import WorkloadReport
from cluster.check.workloads import consistency
from cluster.check.workloads.registry import WORKLOADS
from cluster.core.errors import UsageError
from cluster.lab.session.history_files import REGISTER_WORKLOAD, CheckOptions, check_file, translate_errors
from cluster.lab.session.history_input import source_name
from cluster.runtime.platform.system import usable_core_count
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, decide
from cluster.text.input_files import RECORDING_MAGIC, starts_with
from cluster.text.input_limits import MIB
from cluster.text.plaintext import mask_controls
from cluster.user_systems.logs.files import INSTRUCTIONS, open_input
from tui.cli.debug.check_progress import ProgressPrinter
from tui.cli.exits import print_error
from tui.option_types import log_test_option
lazy from cluster.runtime.process_pool import process_pool
lazy from tui.cli.debug.check_log import check_and_print_log
lazy from tui.cli.debug.check_recorded import format_recorded_checks, read_recorded_checks

_EXIT_CODES_WORST_FIRST = (ExitCode.VIOLATION, ExitCode.USAGE, ExitCode.UNKNOWN, ExitCode.PASS)

EPILOG = """\b
The workload is detected from the operation names:
  lin-kv                 read, write, cas: linearizability
  txn-list-append        txn [[:append k v] [:r k [v]]]: isolation
  txn-rw-register        txn [[:w k v] [:r k v]]: isolation
  watch                  change, list, watch: ordered, complete streams
  mvcc                   watch, with old revisions and leases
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
unchanged, as are arrays of records, UTF-16 and gzip. For an application's recording, the verdict also covers the
recorded results of its checks, which are not run again.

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

Initial values are unknown, except in a lab recording and in a history with Maelstrom's errors, which start empty. If
the result depends on an initial value, the verdict is "unknown" and the report suggests a value for --initial: a number
(--initial 0), a quoted string (--initial '"a"'), or nil for an absent key.

\b
Exit codes (with several histories, the order of precedence is 1, 2, 3):
  0  linearizable or valid
  1  not linearizable or invalid
  2  malformed history
  3  unknown or vacuous, as for an incomplete recording
  4  out of memory or internal error
"""
_UNCHECKED_STATES = "this is a history, so its state lines were not checked; to check them, remove the operations"
_WORKERS_MAX = 8
_WORKER_FILE_BYTES_MAX = 16 * MIB


class _Checked(NamedTuple):
    """What remains of one history's report. The report itself is too large to keep, or to send from a worker."""

    code: ExitCode
    verdict_word: str
    document: dict[str, Any]  # only for output
    error: str = ""


@click.command("check", epilog=EPILOG)
@click.argument("histories", metavar="HISTORY...", nargs=-1, required=True, type=click.Path(allow_dash=True))
@click.option(
    "-w",
    "--workload",
    type=click.Choice([REGISTER_WORKLOAD, *WORKLOADS], case_sensitive=False),
    metavar="NAME",
    help="Workload, as listed below.  [default: detected]",
)
@click.option(
    "--consistency",
    "--consistency-models",
    "consistency_models",
    metavar="MODELS",
    help=f"Comma-separated consistency models for transactions: {consistency.MODELS_HINT}.  "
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
    help="Maximum number of search steps (each uses 300 bytes of memory). If the limit is reached, the verdict is "
    "unknown.",
)
@click.option(
    "--initial",
    metavar="VALUE",
    help="Initial value of every key, such as 0, '\"text\"' or nil.  [default: unknown]",
)
@click.option("--strict", is_flag=True, help="Also fail on a warning, such as a duplicate element.")
@log_test_option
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
    strict: bool = False,
    test: str = "",
) -> int:
    """Check client histories, or the log of a Raft's tests.

    A log is any output with faultline-state lines, as in `go test -v | faultline check -`. It is checked for Raft's
    invariants. The rest of this page is about histories, which are checked for consistency anomalies.
    """
    options = CheckOptions(
        model or "",
        format_name or "",
        steps,
        UNSTATED if initial is None else parse_initial_value(initial),
        workload or (REGISTER_WORKLOAD if model else ""),
        () if consistency_models is None else consistency.parse_consistency(consistency_models),
        strict,
    )
    width = shutil.get_terminal_size().columns if sys.stdout.isatty() else DEFAULT_WIDTH
    if test and len(histories) > 1:
        raise UsageError("--test selects a test of one log, so pass only one file")
    if len(histories) == 1:
        checked = _check_and_print(histories[0], options, width, as_json=as_json, is_one_of_several=False, test=test)
        if as_json:
            print(msgspec.json.encode(checked.document).decode())
        return int(checked.code)
    results: list[_Checked] = []
    check = partial(_check_one_of_several, options=options, width=width, as_json=as_json)
    # A longer search needs more memory than several workers should take at once, and needs a progress line.
    with check_in_workers(check, histories if steps <= STEPS_MAX else ()) as result_of:
        for history in histories:
            checked = result_of(history)
            if checked.code is ExitCode.USAGE:
                print_error(checked.error, checked.code)
            results.append(checked)
    worst = min(results, key=lambda each: _EXIT_CODES_WORST_FIRST.index(each.code))
    if as_json:
        documents = [{"history": history, **each.document} for history, each in zip(histories, results, strict=True)]
        print(msgspec.json.encode({"verdict": worst.verdict_word, "histories": documents}).decode())
    return int(worst.code)


def _check_one_of_several(history: str, options: CheckOptions, width: int, as_json: bool) -> _Checked:
    """Like `_check_and_print`, but return the error of a malformed history in the report."""
    try:
        return _check_and_print(history, options, width, as_json=as_json, is_one_of_several=True)
    except UsageError as error:
        return _Checked(ExitCode.USAGE, "malformed", {"verdict": "malformed", "error": str(error)}, str(error))


def _check_and_print(
    history: str, options: CheckOptions, width: int, *, as_json: bool, is_one_of_several: bool, test: str = ""
) -> _Checked:
    """Check one history or log. Raise `UsageError` for malformed input.

    Without `as_json`, print the text report and leave the document empty.
    """
    check = partial(_check_history, history, options, width, as_json=as_json, is_one_of_several=is_one_of_several)
    if options._replace(strict=False) != CheckOptions() or os.path.isdir(history):  # these apply only to a history
        if test:
            raise UsageError("--test needs a log, and cannot be combined with a directory or the options of a history")
        return check(None)
    with open_input(history) as source:
        is_log = source.has_state_lines
        if test and not is_log:
            raise UsageError(f"{source.name}: --test needs a log, but there are no state lines; {INSTRUCTIONS}")
        history_error = None
        try:
            if not is_log or source.may_be_history:  # Maelstrom's jepsen.log can have the nodes' state lines too
                checked = check(source.read_copy())
                if is_log:
                    print(f"faultline: {source.name}: {_UNCHECKED_STATES}", file=sys.stderr)
                return checked
        except UsageError as error:
            if not is_log and source.is_other_text:
                raise UsageError(f"{error}. There are no state lines either; {INSTRUCTIONS}") from None
            if not is_log:
                raise
            if source.has_operations:
                history_error = error
        verdict, document = check_and_print_log(
            source, history_error, is_strict=options.strict, as_json=as_json, selector=test
        )
        return _Checked(verdict.exit_code, verdict.history_word, document)


def _check_history(
    history: str, options: CheckOptions, width: int, data: bytes | None, *, as_json: bool, is_one_of_several: bool
) -> _Checked:
    source = source_name(history)
    observer = _CommandLineObserver(source)
    try:
        report = check_file(history, options._replace(names_servers=not as_json), observer, data)
    finally:
        observer.end()
    checks = read_recorded_checks(history) if _is_recording(history) else []
    history_finding = Finding(FindingKind(report.verdict))
    overall = decide([history_finding, *(check.finding for check in checks)])
    is_overruled = overall.kind is not report.verdict
    word = report.verdict.history_word if isinstance(report, WorkloadReport) else report.result.verdict
    if is_overruled:
        word = overall.kind.history_word
    with translate_errors(source):
        if as_json:
            document = _build_json_report(report)
            if checks:
                document["recorded_checks"] = [check._asdict() for check in checks]
            if is_overruled:
                document |= {"verdict": word, "reason": "recorded-check"}
            return _Checked(overall.code, word, document)
        if is_overruled:
            _print_lines([f"{source}: {word.upper()}  ({overall.reason})"])
        if not is_overruled or _count_operations(report):
            label = f"{source}, client history" if is_overruled else source
            _print_report(label, report, width, is_one_of_several=is_one_of_several)
    if checks:
        _print_lines(format_recorded_checks(source, checks))
    return _Checked(overall.code, word, {})


def _count_operations(report: RegisterReport | WorkloadReport) -> int:
    return report.operation_count if isinstance(report, WorkloadReport) else report.operations.count


def _is_recording(path: str) -> bool:
    return path != "-" and starts_with(path, RECORDING_MAGIC)


def _build_json_report(report: RegisterReport | WorkloadReport) -> dict[str, Any]:
    if isinstance(report, WorkloadReport):
        return report.build_document()
    return build_json_report(report.operations, report.result, report.build_witnesses(), report.elapsed_ms)


def _print_report(source: str, report: RegisterReport | WorkloadReport, width: int, *, is_one_of_several: bool) -> None:
    """Print the report. For a linearizability check, print the verdict first, as building a witness can be slow."""
    if isinstance(report, WorkloadReport):
        lines = report.format_lines(source, width)
    else:
        operations, result, elapsed_ms = report
        _print_lines([format_verdict(source, operations, result, elapsed_ms)])
        lines = format_details(operations, result, report.build_witnesses(), width, is_one_of_several)
    _print_lines([*lines, ""] if lines and is_one_of_several else lines)


class _CommandLineObserver(ProgressPrinter):
    """Shows the progress and the warnings on standard error, and tunes the garbage collector of this process."""

    def warn(self, message: str) -> None:
        print(f"faultline: {message}", file=sys.stderr)

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Disable garbage collection while a history loads, then freeze the loaded objects (`gc.freeze`).

        None of the loaded records becomes garbage, and scanning them would take 10% of the run time.
        """
        was_enabled = gc.isenabled()
        gc.disable()
        try:
            yield
        finally:
            gc.freeze()
            if was_enabled:
                gc.enable()


def _print_lines(lines: list[str]) -> None:
    print("".join(f"{mask_controls(line)}\n" for line in lines), end="", flush=True)


@contextmanager
def check_in_workers[Result](check: Callable[[str], Result], paths: Sequence[str]) -> Iterator[Callable[[str], Result]]:
    """Start to run `check` on `paths`, and provide a replacement for `check` that uses the workers' results.

    The replacement waits for the result of one path, and prints what `check` printed in the worker.

    Only small regular files go to the workers. The calling process checks the others when their turn comes, so that it
    can show their progress and only one large history is in memory at a time.
    """
    small_files = [path for path in dict.fromkeys(paths) if _is_small_file(path)]
    jobs = min(usable_core_count(), len(small_files), _WORKERS_MAX)
    if jobs < 2:
        yield check
        return
    with ExitStack() as stack:
        try:
            pool = stack.enter_context(process_pool(jobs, "fork"))
        except OSError, NotImplementedError:  # some containers lack the semaphores that a pool needs
            futures = {}
        else:
            futures = {path: pool.submit(_capture_output, check, path) for path in small_files}

        def result_of(path: str) -> Result:
            if path not in futures:
                return check(path)
            result, output, errors = futures[path].result()
            print(errors, end="", file=sys.stderr, flush=True)
            print(output, end="", flush=True)
            return result

        yield result_of


def _is_small_file(path: str) -> bool:
    return path != "-" and os.path.isfile(path) and os.path.getsize(path) <= _WORKER_FILE_BYTES_MAX


def _capture_output[Result](check: Callable[[str], Result], path: str) -> tuple[Result, str, str]:
    with redirect_stdout(StringIO()) as output, redirect_stderr(StringIO()) as errors:
        return check(path), output.getvalue(), errors.getvalue()
