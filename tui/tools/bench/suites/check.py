"""Checker time and memory.

Each register history is generated from a correct store and checked. Then one read in the middle is corrupted to return
a value that was never written, and the history is checked again. Times are median CPU times over the rounds; parsing is
timed separately.

With --transactions, valid and invalid transaction histories are also checked, from EDN files.
"""

from __future__ import annotations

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
from cluster.runtime import native
from cluster.runtime.platform import max_rss_bytes
from cluster.text.input_limits import MIB
from tui.tools.bench.histories import (
    APPEND_OPERATIONS,
    REGISTER_OPERATIONS,
    HistorySpec,
    concurrent_history,
    generate_history,
    with_late_stale_read,
)
from tui.tools.bench.report import Progress, Report, Target, table
from tui.tools.bench.transactions import Store, generate_ring, generate_transactions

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
        help="Also time `faultline check` on histories of N/10 and N transactions. The targets apply to 100000.",
    ),
]

AT_ONCE = 150  # the number of operations in the history in which all operations overlap
AT_ONCE_MS = 50.0  # the performance target for the median time to check that history
LONG_CLIENTS = 8  # the number of clients in the history of `--long`
# The other types of history to generate.
LOADS = (
    HistorySpec("register, 10k ops, 5 clients a key, 100 keys", 10_000, 5, 100, REGISTER_OPERATIONS, unknown=0.01),
    HistorySpec("register, 10k ops, 20 clients, 1 key", 10_000, 20, 1, REGISTER_OPERATIONS),
    HistorySpec("put/append/get, 10k ops, 10 clients a key, 10 keys", 10_000, 10, 10, APPEND_OPERATIONS, unknown=0.01),
    HistorySpec("put/append/get, 10k ops, 10 clients, 1 key", 10_000, 10, 1, APPEND_OPERATIONS),
    HistorySpec("put/append/get, 2k ops, 50 clients, 1 key", 2_000, 50, 1, APPEND_OPERATIONS),
)

# Transaction histories: the generator, which takes the size, and the consistency model to check.
TRANSACTION_LOADS: dict[str, tuple[Callable[[int], Iterator[str]], str]] = {
    "list-append": (partial(generate_transactions, Store("append")), "strict-serializable"),
    "list-append, snapshots": (partial(generate_transactions, Store("append", "snapshot")), "snapshot-isolation"),
    "list-append, stale reads": (partial(generate_transactions, Store("append", "stale")), "strict-serializable"),
    "list-append, one cycle": (generate_ring, "strict-serializable"),
    "rw-register": (partial(generate_transactions, Store("w")), "strict-serializable"),
    "rw-register, stale reads": (partial(generate_transactions, Store("w", "stale")), "strict-serializable"),
}
TARGET_TRANSACTIONS = 100_000
TARGET_S = 30
TARGET_MIB = 1024
TARGET_GROWTH = 15  # for ten times as many transactions


class CheckTimes(msgspec.Struct, frozen=True):
    """The results for one history, before and after corrupting a read. All times are CPU times.

    Attributes:
        read_ms: The time to parse the history.
        judge_ms: The time to check the original history.
        steps: The search steps of that check.
        verdict: The verdict on the original history.
        falsified_ms: The time to corrupt and check the history.
        falsified: The verdict on the corrupted history.
    """

    read_ms: float
    judge_ms: float
    steps: int
    verdict: str
    falsified_ms: float
    falsified: str


class _Answer(msgspec.Struct, frozen=True):
    """The fields of a `check --json` report that the benchmark uses."""

    verdict: str
    ms: float


def measure(report_progress: Progress, *, rounds: int, long: int = 0, transactions: int = 0) -> Report:
    """Check `rounds` histories of each type, and long histories of the sizes `long` and `transactions` if set."""
    histories_by_type = {
        f"register, {AT_ONCE} operations at once": [concurrent_history(AT_ONCE, seed) for seed in range(rounds)]
    }
    rows: dict[str, dict[str, float | int | list[str]]] = {}
    for load in LOADS:
        histories_by_type[load.what] = [generate_history(load, seed) for seed in range(rounds)]
    for what, texts in histories_by_type.items():
        report_progress(what)
        rows[what] = _row([_check_twice(text) for text in texts], _memory_mb(texts[0]))
    lines = table(
        ["history", "parse ms", "check ms", "max ms", "corrupted ms", "steps", "MB"],
        [_cells(what, row) for what, row in rows.items()],
    )
    verdicts = sorted({str(row["verdicts"]) for row in rows.values()})
    lines += ["", f"verdicts (original, corrupted): {'; '.join(verdicts)}", ""]
    first = next(iter(rows.values()))
    target = Target(
        f"{AT_ONCE} concurrent register operations, median", AT_ONCE_MS, float(str(first["judge_ms"])), "ms"
    )
    document: dict[str, Any] = {"rounds": rounds, "histories": rows}
    if long:
        document["long"] = found = _measure_long_history(report_progress, long)
        lines += [f"`faultline check` on a single-key history ({long} operations, {LONG_CLIENTS} clients):"]
        lines += [
            f"  {one['verdict']}: {one['verdict_s']} s to the verdict, {one['whole_s']} s total, {one['memory_mb']} MB"
            for one in found
        ]
    if not transactions:
        return Report(document, tuple(lines), (target,))
    report = _measure_transactions(report_progress, transactions)
    return Report(document | report.document, (*lines, *report.lines), (target, *report.targets))


def _measure_transactions(report_progress: Progress, transactions: int) -> Report:
    """Time `faultline check` once on each of `TRANSACTION_LOADS`, at a tenth of the size and at the full size."""
    sizes = (max(1, transactions // 10), transactions)
    rows: dict[str, list[dict[str, Any]]] = {}
    with TemporaryDirectory() as folder:
        path = Path(folder, "history.edn")
        for what, (generate, model) in TRANSACTION_LOADS.items():
            for size in sizes:
                report_progress(f"{what}, {size} transactions")
                with path.open("w", encoding="utf-8") as file:
                    file.writelines(generate(size))
                measured = _check_in_subprocess(path, "--consistency", model)
                rows.setdefault(what, []).append({"transactions": size, "consistency": model, **measured})
    growth = {what: large["verdict_s"] / max(small["verdict_s"], 0.001) for what, (small, large) in rows.items()}
    lines = table(
        ["transactions", "verdict", f"{sizes[0]:,}: s", f"{sizes[1]:,}: s", "growth", "CPU s", "MB"],
        [
            [
                what,
                large["verdict"],
                *(f"{seconds:.1f}" for seconds in (small["whole_s"], large["whole_s"], growth[what], large["cpu_s"])),
                str(large["memory_mb"]),
            ]
            for what, (small, large) in rows.items()
        ],
    )
    subject = f"{transactions:,} transactions"
    targets = (
        Target(f"{subject}, slowest", TARGET_S, max(large["whole_s"] for _, large in rows.values()), "s"),
        Target(
            f"{subject}, peak memory", TARGET_MIB, max(one["memory_mb"] for _, one in rows.values()) * 1e6 / MIB, "MiB"
        ),
        Target("time for 10 times the transactions, without startup", TARGET_GROWTH, max(growth.values()), "x"),
    )
    return Report({"transactions": rows}, (*lines, ""), targets if transactions == TARGET_TRANSACTIONS else ())


def _measure_long_history(report_progress: Progress, operations: int) -> list[dict[str, Any]]:
    """Time `faultline check` for `--long`: on one long history, and on a copy with a stale read near the end.

    Unlike the other histories, each is checked only once and timed by the wall clock.
    """
    report_progress(f"generating {operations} operations on one key")
    history = generate_history(
        HistorySpec("long", operations, LONG_CLIENTS, 1, REGISTER_OPERATIONS, unknown=0.001), seed=1
    )
    found = []
    with TemporaryDirectory() as folder:
        for what in ("original", "with a corrupted read near the end"):
            path = Path(folder, "history.jsonl")
            path.write_text(history if what == "original" else with_late_stale_read(history), encoding="utf-8")
            report_progress(f"{operations} operations on one key, {what}")
            found.append(_check_in_subprocess(path))
    return found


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
    result = msgspec.json.decode(answer.read_bytes(), type=_Answer)
    memory_mb = round(max_rss_bytes(used.ru_maxrss) / 1e6)
    return {
        "verdict": result.verdict,
        "verdict_s": round(result.ms / 1e3, 3),
        "whole_s": whole_s,
        "cpu_s": round(used.ru_utime + used.ru_stime, 3),
        "memory_mb": memory_mb,
    }


def _check_twice(text: str) -> CheckTimes:
    began = time.process_time()
    entries = read(text)
    was_read = time.process_time()
    judgement = check_history(build_operations(entries))
    ended = time.process_time()
    falsified = check_history(build_operations(_with_corrupted_read(entries)))
    last = time.process_time()
    times = [
        round((after - before) * 1_000, 1) for before, after in ((began, was_read), (was_read, ended), (ended, last))
    ]
    return CheckTimes(times[0], times[1], judgement.steps, judgement.verdict, times[2], falsified.verdict)


def _with_corrupted_read(entries: list[HistoryEntry]) -> list[HistoryEntry]:
    reads = [n for n, entry in enumerate(entries) if entry.kind == "ok" and entry.f in ("read", "get")]
    middle = reads[len(reads) // 2]
    return [*entries[:middle], msgspec.structs.replace(entries[middle], value="<never>"), *entries[middle + 1 :]]


def _memory_mb(text: str) -> float:
    """Return the peak memory needed to parse and check a history."""
    tracemalloc.start()
    try:
        check_history(build_operations(read(text)))
        return round(tracemalloc.get_traced_memory()[1] / 1e6, 1)
    finally:
        tracemalloc.stop()


def _row(found: list[CheckTimes], memory_mb: float) -> dict[str, float | int | list[str]]:
    return {
        "read_ms": statistics.median(one.read_ms for one in found),
        "judge_ms": statistics.median(one.judge_ms for one in found),
        "judge_ms_max": max(one.judge_ms for one in found),
        "falsified_ms": statistics.median(one.falsified_ms for one in found),
        "steps_max": max(one.steps for one in found),
        "memory_mb": memory_mb,
        "verdicts": sorted({f"{one.verdict}, {one.falsified}" for one in found}),
    }


def _cells(what: str, row: dict[str, float | int | list[str]]) -> list[str]:
    columns = ("read_ms", "judge_ms", "judge_ms_max", "falsified_ms", "steps_max", "memory_mb")
    return [what, *(str(row[column]) for column in columns)]
