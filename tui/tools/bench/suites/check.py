"""Checker time and memory.

This benchmark checks generated histories of a correct key-value store, including one in which all operations overlap.
Each is checked again after one read in the middle is corrupted to return a value that was never written. These times
are median CPU times over the rounds; parsing is timed separately.

--long adds one long single-key history. --transactions adds valid and invalid transaction histories, from EDN files.
Each of these is checked once in a subprocess, and timed by the wall clock.
"""

import os
import statistics
import sys
import time
import tracemalloc
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click
import msgspec

from cluster.check.formats import read
from cluster.check.formats.entry import HistoryEntry
from cluster.check.history_checker import check_history
from cluster.check.operations import build_operations
from cluster.core.errors import UNDECODABLE, EnvironmentFailed
from cluster.runtime import native
from cluster.runtime.platform.processes import max_rss_bytes
from cluster.text.input_limits import MIB
from tui.tools.bench.histories import (
    APPEND_OPERATIONS,
    REGISTER_OPERATIONS,
    HistorySpec,
    generate_concurrent_history,
    generate_history,
    with_late_stale_read,
)
from tui.tools.bench.report import Progress, Report, Target, table
from tui.tools.bench.transactions import DatabaseSpec, generate_single_cycle, generate_transactions

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--rounds"],
        type=click.IntRange(1, 100),
        default=5,
        show_default=True,
        help="Number of histories of each type.",
    ),
    click.Option(
        ["--long"],
        type=click.IntRange(0, 10_000_000),
        default=0,
        metavar="N",
        help="Also time `faultline check` on a single-key history of N operations, with and without a corrupted read.",
    ),
    click.Option(
        ["--transactions"],
        type=click.IntRange(0, 1_000_000),
        default=0,
        metavar="N",
        help="Also time `faultline check` on histories of N/10 and N transactions. The performance targets assume N = "
        "100000.",
    ),
]

OVERLAPPING_OPERATIONS = 150  # the number of operations in the history in which all operations overlap
OVERLAPPING_TARGET_MS = 50.0  # the performance target for the median time to check that history
LONG_HISTORY_CLIENTS = 8  # the number of clients in the history of `--long`
# The types of history that are checked in addition to the overlapping one.
HISTORY_SPECS = (
    HistorySpec(
        "register, 10k ops, 5 clients a key, 100 keys", 10_000, 5, 100, REGISTER_OPERATIONS, unknown_probability=0.01
    ),
    HistorySpec("register, 10k ops, 20 clients, 1 key", 10_000, 20, 1, REGISTER_OPERATIONS),
    HistorySpec(
        "put/append/get, 10k ops, 10 clients a key, 10 keys",
        10_000,
        10,
        10,
        APPEND_OPERATIONS,
        unknown_probability=0.01,
    ),
    HistorySpec("put/append/get, 10k ops, 10 clients, 1 key", 10_000, 10, 1, APPEND_OPERATIONS),
    HistorySpec("put/append/get, 2k ops, 50 clients, 1 key", 2_000, 50, 1, APPEND_OPERATIONS),
)

# Transaction histories: the generator, which takes the size, and the consistency model to check.
TRANSACTION_WORKLOADS: dict[str, tuple[Callable[[int], Iterator[str]], str]] = {
    "list-append": (partial(generate_transactions, DatabaseSpec("append")), "strict-serializable"),
    "list-append, snapshots": (
        partial(generate_transactions, DatabaseSpec("append", "snapshot")),
        "snapshot-isolation",
    ),
    "list-append, stale reads": (
        partial(generate_transactions, DatabaseSpec("append", "stale")),
        "strict-serializable",
    ),
    "list-append, one cycle": (generate_single_cycle, "strict-serializable"),
    "rw-register": (partial(generate_transactions, DatabaseSpec("w")), "strict-serializable"),
    "rw-register, stale reads": (partial(generate_transactions, DatabaseSpec("w", "stale")), "strict-serializable"),
}
# The performance targets below apply only to a run with exactly this many transactions.
TARGET_TRANSACTIONS = 100_000
TARGET_CHECK_S = 30  # maximum time for one check
TARGET_MEMORY_MIB = 1024  # maximum peak memory
TARGET_TIME_GROWTH = 15  # maximum factor by which the run time grows for ten times as many transactions


class CheckTimes(msgspec.Struct, frozen=True):
    """The results for one history, before and after corrupting a read. All times are CPU times.

    Attributes:
        parse_ms: The time to parse the history.
        check_ms: The time to check the original history.
        steps: The search steps of that check.
        verdict: The verdict on the original history.
        corrupted_check_ms: The time to corrupt and check the history.
        corrupted_verdict: The verdict on the corrupted history.
    """

    parse_ms: float
    check_ms: float
    steps: int
    verdict: str
    corrupted_check_ms: float
    corrupted_verdict: str


class _CheckReport(msgspec.Struct, frozen=True):
    """The fields of a `check --json` report that the benchmark uses."""

    verdict: str
    ms: float


def measure(report_progress: Progress, *, rounds: int, long: int = 0, transactions: int = 0) -> Report:
    """Check `rounds` histories of each type.

    If `long` is nonzero, also check a single-key history with that many operations. If `transactions` is nonzero, also
    check transaction histories with that many transactions.
    """
    histories_by_type = {
        f"register, {OVERLAPPING_OPERATIONS} operations at once": [
            generate_concurrent_history(OVERLAPPING_OPERATIONS, seed) for seed in range(rounds)
        ]
    }
    rows: dict[str, dict[str, float | int | list[str]]] = {}
    for spec in HISTORY_SPECS:
        histories_by_type[spec.label] = [generate_history(spec, seed) for seed in range(rounds)]
    for label, texts in histories_by_type.items():
        report_progress(label)
        rows[label] = _summarize_rounds(
            [_check_original_and_corrupted(text) for text in texts], _measure_memory_mb(texts[0])
        )
    lines = table(
        ["history", "parse ms", "check ms", "max ms", "corrupted ms", "steps", "MB"],
        [_format_row(label, row) for label, row in rows.items()],
    )
    verdicts = sorted({str(row["verdicts"]) for row in rows.values()})
    lines += ["", f"verdicts (original, corrupted): {'; '.join(verdicts)}", ""]
    first = next(iter(rows.values()))
    target = Target(
        f"{OVERLAPPING_OPERATIONS} concurrent register operations, median",
        OVERLAPPING_TARGET_MS,
        float(str(first["judge_ms"])),
        "ms",
    )
    document: dict[str, Any] = {"rounds": rounds, "histories": rows}
    if long:
        document["long"] = results = _measure_long_history(report_progress, long)
        lines += [f"`faultline check` on a single-key history ({long} operations, {LONG_HISTORY_CLIENTS} clients):"]
        lines += [
            f"  {one['verdict']}: {one['verdict_s']} s to the verdict, {one['whole_s']} s total, {one['memory_mb']} MB"
            for one in results
        ]
    if not transactions:
        return Report(document, tuple(lines), (target,))
    report = _measure_transactions(report_progress, transactions)
    return Report(document | report.document, (*lines, *report.lines), (target, *report.targets))


def _measure_transactions(report_progress: Progress, transaction_count: int) -> Report:
    """Time `faultline check` on each of `TRANSACTION_WORKLOADS`, at 10% and at 100% of `transaction_count`."""
    sizes = (max(1, transaction_count // 10), transaction_count)
    rows: dict[str, list[dict[str, Any]]] = {}
    with TemporaryDirectory() as folder:
        path = Path(folder, "history.edn")
        for label, (generate, model) in TRANSACTION_WORKLOADS.items():
            for size in sizes:
                report_progress(f"{label}, {size} transactions")
                with path.open("w", encoding="utf-8") as file:
                    file.writelines(generate(size))
                measured = _check_in_subprocess(path, "--consistency", model)
                rows.setdefault(label, []).append({"transactions": size, "consistency": model, **measured})
    growth = {label: large["verdict_s"] / max(small["verdict_s"], 0.001) for label, (small, large) in rows.items()}
    lines = table(
        ["transactions", "verdict", f"{sizes[0]:,}: s", f"{sizes[1]:,}: s", "growth", "CPU s", "MB"],
        [
            [
                label,
                large["verdict"],
                *(f"{seconds:.1f}" for seconds in (small["whole_s"], large["whole_s"], growth[label], large["cpu_s"])),
                str(large["memory_mb"]),
            ]
            for label, (small, large) in rows.items()
        ],
    )
    subject = f"{transaction_count:,} transactions"
    targets = (
        Target(f"{subject}, slowest", TARGET_CHECK_S, max(large["whole_s"] for _, large in rows.values()), "s"),
        Target(
            f"{subject}, peak memory",
            TARGET_MEMORY_MIB,
            max(one["memory_mb"] for _, one in rows.values()) * 1e6 / MIB,
            "MiB",
        ),
        Target(
            "run time ratio at 10x the transactions, excluding startup", TARGET_TIME_GROWTH, max(growth.values()), "x"
        ),
    )
    return Report({"transactions": rows}, (*lines, ""), targets if transaction_count == TARGET_TRANSACTIONS else ())


def _measure_long_history(report_progress: Progress, operation_count: int) -> list[dict[str, Any]]:
    """Time `faultline check` for `--long`: on one long history, and on a copy with a stale read near the end.

    Unlike the other histories, each is checked only once and timed by the wall clock.
    """
    report_progress(f"generating {operation_count} operations on one key")
    history = generate_history(
        HistorySpec("long", operation_count, LONG_HISTORY_CLIENTS, 1, REGISTER_OPERATIONS, unknown_probability=0.001),
        seed=1,
    )
    results = []
    with TemporaryDirectory() as folder:
        for label in ("original", "with a corrupted read near the end"):
            path = Path(folder, "history.jsonl")
            path.write_text(history if label == "original" else with_late_stale_read(history), encoding="utf-8")
            report_progress(f"{operation_count} operations on one key, {label}")
            results.append(_check_in_subprocess(path))
    return results


def _check_in_subprocess(path: Path, *options: str) -> dict[str, Any]:
    """Run `faultline check` in a subprocess, to measure its own peak memory. Times are wall-clock times."""
    answer = path.with_suffix(".answer")
    command = [sys.executable, "-P", "-m", "tui", "check", "--json", *options, str(path)]
    to_file = (os.POSIX_SPAWN_OPEN, 1, str(answer), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    began = time.perf_counter()
    pid = os.posix_spawn(
        sys.executable, command, {**os.environ, "PYTHONPATH": str(native.ROOT)}, file_actions=[to_file]
    )
    _, _, used = os.wait4(pid, 0)
    whole_s = round(time.perf_counter() - began, 3)
    try:
        result = msgspec.json.decode(answer.read_bytes(), type=_CheckReport)
    except UNDECODABLE as error:
        raise EnvironmentFailed(f"faultline check wrote no complete report to {answer}") from error
    memory_mb = round(max_rss_bytes(used.ru_maxrss) / 1e6)
    return {
        "verdict": result.verdict,
        "verdict_s": round(result.ms / 1e3, 3),
        "whole_s": whole_s,
        "cpu_s": round(used.ru_utime + used.ru_stime, 3),
        "memory_mb": memory_mb,
    }


def _check_original_and_corrupted(text: str) -> CheckTimes:
    began = time.process_time()
    entries = read(text)
    was_read = time.process_time()
    result = check_history(build_operations(entries))
    ended = time.process_time()
    corrupted_result = check_history(build_operations(_with_corrupted_read(entries)))
    last = time.process_time()
    times = [
        round((after - before) * 1_000, 1) for before, after in ((began, was_read), (was_read, ended), (ended, last))
    ]
    return CheckTimes(times[0], times[1], result.steps, result.verdict, times[2], corrupted_result.verdict)


def _with_corrupted_read(entries: list[HistoryEntry]) -> list[HistoryEntry]:
    reads = [n for n, entry in enumerate(entries) if entry.kind == "ok" and entry.f in ("read", "get")]
    middle = reads[len(reads) // 2]
    return [*entries[:middle], msgspec.structs.replace(entries[middle], value="<never>"), *entries[middle + 1 :]]


def _measure_memory_mb(text: str) -> float:
    """Return the peak memory needed to parse and check a history."""
    tracemalloc.start()
    try:
        check_history(build_operations(read(text)))
        return round(tracemalloc.get_traced_memory()[1] / 1e6, 1)
    finally:
        tracemalloc.stop()


def _summarize_rounds(results: list[CheckTimes], memory_mb: float) -> dict[str, float | int | list[str]]:
    return {
        "read_ms": statistics.median(one.parse_ms for one in results),
        "judge_ms": statistics.median(one.check_ms for one in results),
        "judge_ms_max": max(one.check_ms for one in results),
        "falsified_ms": statistics.median(one.corrupted_check_ms for one in results),
        "steps_max": max(one.steps for one in results),
        "memory_mb": memory_mb,
        "verdicts": sorted({f"{one.verdict}, {one.corrupted_verdict}" for one in results}),
    }


def _format_row(label: str, summary: dict[str, float | int | list[str]]) -> list[str]:
    columns = ("read_ms", "judge_ms", "judge_ms_max", "falsified_ms", "steps_max", "memory_mb")
    return [label, *(f"{summary[column]:g}" for column in columns)]
