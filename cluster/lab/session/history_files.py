"""Checks a client history with the checker of its workload."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from cluster.check.formats.entry import HistoryEntry, Malformed
from cluster.check.history_checker import STEPS_MAX, HistoryResult, check_history
from cluster.check.models import Value
from cluster.check.operations import Operations, build_operations, build_operations_streaming
from cluster.check.register.initial_values import UNSTATED
from cluster.check.reporting.registers import RegisterReport
from cluster.check.reporting.workloads import WorkloadReport
from cluster.check.workloads.history import Operation
from cluster.check.workloads.loading import (
    detect_workload,
    load_operations,
    peek_is_non_register,
    restore_poll_results,
    warn_if_unfinished,
)
from cluster.check.workloads.log_records import is_unrecorded
from cluster.check.workloads.registry import WORKLOADS, check_workload
from cluster.check.workloads.result import Reason
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.lab.session.history_input import (
    TEXT_SOURCE_NAME,
    OpenHistory,
    open_history_file,
    open_history_text,
    source_name,
)
from cluster.text.plaintext import TextDecodeError

REGISTER_WORKLOAD = "lin-kv"
_CAS_ATTEMPTS_MIN = 20  # in a short run of a correct store, each cas may expect a value that the key lacks


class CheckOptions(NamedTuple):
    """The options of one check.

    Attributes:
        model: The data type of each key in a `lin-kv` history, such as "register" or "kv", or "" to infer it.
        format: The name of the input format, or "" to detect it.
        steps_max: The maximum number of steps in the checker's search for a valid order of the operations.
        initial: The initial value of every key, or `UNSTATED` if the user gave none.
        workload: The name of the workload, or "" to detect it.
        consistency: The consistency models that transactions must satisfy, such as "strict-serializable".
        strict: Whether a warning makes an otherwise valid history invalid.
        names_servers: Whether a recording's servers appear by name. Programs rely on their IDs.
    """

    model: str = ""
    format: str = ""
    steps_max: int = STEPS_MAX
    initial: Value = UNSTATED
    workload: str = ""
    consistency: tuple[str, ...] = ()
    strict: bool = False
    names_servers: bool = False


class CheckObserver:
    """Receives the progress and the warnings of a check. This base class ignores them."""

    def loading(self) -> AbstractContextManager[None]:
        """Return a context manager to enter while the history loads, for example to pause garbage collection."""
        return nullcontext()

    def track_reading(self, entries: Iterator[HistoryEntry]) -> Iterator[HistoryEntry]:
        """Return an iterator that yields the same `entries` and reports the progress of reading."""
        return entries

    def start_register_check(self, operations: int) -> Callable[[int, int], None]:
        """Report the start of a register check of `operations` operations, and return its progress callback.

        The callback receives the number of operations checked and the number of search steps so far.
        """
        return lambda checked, steps: None

    def start_workload_check(self, operations: int) -> None:
        """Report the start of any other check. Such a check reports no further progress."""
        return

    def warn(self, message: str) -> None:
        return


def check_file(
    path: str, options: CheckOptions, observer: CheckObserver, data: bytes | None = None
) -> RegisterReport | WorkloadReport:
    """Check the history in a file, or on standard input if `path` is "-". Raise `UsageError` if it is malformed.

    Pass `data` if the pipe has already been read.
    """
    started_s = time.perf_counter()
    with translate_errors(source_name(path)):
        with observer.loading():
            history = open_history_file(
                path, options.format, observer.warn, names_servers=options.names_servers, data=data
            )
        return _check(history, options, observer, started_s)


def check_text(text: str, options: CheckOptions, observer: CheckObserver) -> RegisterReport | WorkloadReport:
    """Check the history in `text`. Raise `UsageError` if it is malformed."""
    started_s = time.perf_counter()
    with translate_errors(TEXT_SOURCE_NAME):
        return _check(open_history_text(text, options.format), options, observer, started_s)


@contextmanager
def translate_errors(source: str) -> Iterator[None]:
    """Turn a parse error into `UsageError`, and a lack of memory into `EnvironmentFailed`. Both name `source`."""
    try:
        yield
    except (Malformed, TextDecodeError) as error:
        raise UsageError(f"{source}:{error.line}: {error.reason}") from None
    except MemoryError:
        raise EnvironmentFailed(f"{source}: not enough memory to check this history") from None


def _check(
    history: OpenHistory, options: CheckOptions, observer: CheckObserver, started_s: float
) -> RegisterReport | WorkloadReport:
    if (
        not options.workload
        and history.recorded_workload is not None
        and history.recorded_workload.workload in WORKLOADS
    ):
        options = options._replace(workload=history.recorded_workload.workload)
    if options.workload:
        is_workload = options.workload != REGISTER_WORKLOAD
    else:
        is_workload, entries = peek_is_non_register(history.entries)
        history = history._replace(entries=entries)
    check = _check_workload if is_workload else _check_registers
    return check(history, options, observer, started_s)


def _check_workload(
    history: OpenHistory, options: CheckOptions, observer: CheckObserver, started_s: float
) -> WorkloadReport:
    with observer.loading():
        operations = load_operations(
            observer.track_reading(history.entries), history.skipped, is_jepsen=history.is_jepsen
        )
        workload = options.workload or detect_workload(operations)
        if workload == "kafka" and any(map(is_unrecorded, operations)):
            _restore_final_polls(history.path, operations, observer)
        _reject_unused_options(history.display_name, workload, options)
        observer.start_workload_check(len(operations))
        recorded_models = history.recorded_workload.consistency if history.recorded_workload else ()
        result = check_workload(workload, operations, options.consistency or recorded_models)
    if history.recorded_workload is None:
        result = warn_if_unfinished(result, operations)
    elif history.is_incomplete_recording:
        result = result.without_end(Reason.INCOMPLETE_RECORDING)
    elif result.anomalies and not any(operation.is_final for operation in operations):  # the lab was interrupted
        result = result.without_end(Reason.NO_FINAL_READ)
    result = replace(result, is_strict=options.strict)
    return WorkloadReport(workload, len(operations), result, dict(history.skipped), _elapsed_ms(started_s))


def _check_registers(
    history: OpenHistory, options: CheckOptions, observer: CheckObserver, started_s: float
) -> RegisterReport:
    _reject_unused_options(history.display_name, REGISTER_WORKLOAD, options)
    with observer.loading():
        operations = _load_registers(history, options, observer)
    pending = next((one for key in operations.by_key.values() for one in key if not one.outcome), None)
    if pending is not None and history.recorded_workload is None:
        location = f"{history.display_name}:{pending.line}"
        observer.warn(f"{location}: this operation has no result record, so the file may be truncated")
    starts_empty = history.recorded_workload is not None or history.is_maelstrom
    initial = None if starts_empty and options.initial == UNSTATED else options.initial
    report_progress = observer.start_register_check(operations.count)
    result = check_history(operations, options.steps_max, initial, report_progress)
    result = replace(result, reason=_find_reason(history, operations, result), is_strict=options.strict)
    return RegisterReport(operations, result, _elapsed_ms(started_s))


def _find_reason(history: OpenHistory, operations: Operations, result: HistoryResult) -> Reason | None:
    """Return why a history of registers cannot pass, even if it is linearizable."""
    if history.is_incomplete_recording:
        return Reason.INCOMPLETE_RECORDING
    untested = set(result.never_succeeded)
    if history.is_jepsen:
        # Maelstrom, whose histories have keys, requires a success of every type. Knossos and Porcupine do not.
        needs_cas = any(operations.by_key)
    else:
        needs_cas = result.never_succeeded.get("cas", 0) >= _CAS_ATTEMPTS_MIN
    if not needs_cas:
        untested.discard("cas")
    return Reason.TYPE_NEVER_SUCCEEDED if untested else result.reason


def _elapsed_ms(started_s: float) -> float:
    return round((time.perf_counter() - started_s) * 1_000, 3)


# ---- input ----------------------------------------------------------------------------------------------------------


def _reject_unused_options(source: str, workload: str, options: CheckOptions) -> None:
    """Raise `UsageError` for an option that would have no effect on this workload."""
    if options.consistency and (workload not in WORKLOADS or "txn" not in WORKLOADS[workload].functions):
        raise UsageError(f"{source}: --consistency applies only to transactions, not to workload {workload}: omit it")
    if workload != REGISTER_WORKLOAD and (options.model or options.initial != UNSTATED):
        option = "--model" if options.model else "--initial"
        raise UsageError(f"{source}: {option} applies only to registers, not to workload {workload}: omit it")


def _restore_final_polls(path: str, operations: list[Operation], observer: CheckObserver) -> None:
    """Take the poll results that Maelstrom omits from `history.edn` from the `history.txt` beside it, if possible."""
    copy_path = Path(path).parent / "history.txt"
    if Path(path).name != "history.edn" or not copy_path.is_file():
        return
    try:
        with translate_errors(str(copy_path)):
            copy = open_history_file(str(copy_path), "", observer.warn)
            restore_poll_results(operations, load_operations(copy.entries, copy.skipped))
    except UsageError as error:
        observer.warn(f"cannot read the results of the final polls: {error}")


def _load_registers(history: OpenHistory, options: CheckOptions, observer: CheckObserver) -> Operations:
    # A regular file can be reread if the fast path fails.
    if history.recorded_workload is None and history.path and Path(history.path).is_file():
        operations = build_operations_streaming(observer.track_reading(history.entries), options.model, history.skipped)
        if operations is not None:
            return operations
        history.close()
        history = open_history_file(history.path, options.format, observer.warn)
    return build_operations(observer.track_reading(history.entries), options.model, history.skipped)
