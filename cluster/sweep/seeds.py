"""Runs a range of simulator seeds in parallel, aggregates the results in seed order and shrinks the failures.

A *sweep* runs one simulation per seed. All of its runs use the same `Setup`, the *template*, apart from the seed. A
*chunk* is a few consecutive seeds that one worker runs. An *engine* decides where chunks run: in this process, in a
process pool or on Dask. *Shrinking* minimizes a failing run (see `cluster.sim.shrink`).

Invariants:
- The totals and the trace hash (a hash of all node inputs) depend only on the seeds, not on the number of workers or
  their timing.
- Memory is bounded: only a few chunks per worker are pending, and passing runs are only counted.
- A sweep that exercised nothing, or could not be checked, does not pass.
- An interrupt or a lost worker ends the sweep, is reported, and keeps the results so far.
- No worker process outlives its sweep.
"""

from __future__ import annotations

import hashlib
import multiprocessing
import os
import signal
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from itertools import chain
from threading import Thread
from typing import Protocol

import msgspec

from cluster.commands.script import ScriptLine
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros
from cluster.sim.counters import RunCounters
from cluster.sim.environment import sample_environment
from cluster.sim.run import Outcome, run_whole_script
from cluster.sim.run_policy import build_policy
from cluster.sim.setup import Setup
from cluster.sim.shrink import RUNS_MAX, shrink
from cluster.telemetry.gossip_invariants import DETECTOR_INVARIANTS, GOSSIP_INVARIANTS
from cluster.telemetry.script.results import LineResult
from cluster.telemetry.script.verdict import ExitCode, RunVerdict, derive_verdict

# Large enough to amortize the cost of sending a chunk to a worker, and small enough for steady progress reports.
SEEDS_PER_CHUNK = 4
_CHUNKS_AHEAD_PER_WORKER = 4
# The number of failing seeds to keep. More would only be repetitive.
FAILURES_MAX = 100
REJECTED_LINES_MAX = 20
# Shrinking costs hundreds of runs, so only the first failures of each checker are shrunk.
SHRUNK_FAILURES_PER_CHECKER = 1

Chunk = tuple[Setup, int, int]  # (template, first seed, last seed)
# Runs chunks and yields their outcomes in order. `dask_engine` provides one for multiple machines.
Engine = Callable[[Iterator[Chunk]], Iterator[list[Outcome]]]


class Failure(msgspec.Struct, frozen=True):
    """A failing run as it was found (`outcome`) and after shrinking (`minimized`)."""

    outcome: Outcome
    minimized: Outcome


class SweepTotals(msgspec.Struct):
    """The running totals of a sweep. The counts from `steps` to `virtual_us` are sums of the `Outcome` fields."""

    seeds: int = 0  # the number of seeds that have run
    steps: int = 0
    messages: int = 0
    heartbeats: int = 0
    gossip: int = 0
    virtual_us: Micros = 0
    wall_s: float = 0.0
    violating_seeds: int = 0  # seeds with a violation
    unchecked_seeds: int = 0  # seeds whose client history could not be fully checked
    exercised: RunCounters = msgspec.field(default_factory=RunCounters)
    failures: list[Failure] = msgspec.field(default_factory=list)
    trace_hash: str = ""
    interrupted: bool = False
    error_message: str = ""  # the error that interrupted the sweep; empty for Ctrl-C
    rejected_lines: Counter[str] = msgspec.field(default_factory=Counter)  # rejected script line -> number of seeds
    lines: list[LineResult] = []  # the results of the script's lines in all seeds
    gossip_checks: Counter[str] = msgspec.field(default_factory=Counter)  # invariant -> seeds that exercised it

    @property
    def verdict(self) -> str:
        """One of "violated", "unknown", "vacuous" and "good", in this order of precedence."""
        code = self.derive_verdict().code
        if code is ExitCode.UNKNOWN:
            return "vacuous" if self.vacuous and not self.unchecked_seeds else "unknown"
        return "violated" if code is ExitCode.VIOLATION else "good"

    def derive_verdict(self) -> RunVerdict:
        """Combine the violations, the unchecked histories and the script results into a verdict with an exit code."""
        unknown = ""
        if self.unchecked_seeds:
            count = self.unchecked_seeds
            unknown = f"the client history of {count} seed{'s' * (count != 1)} could not be fully checked"
        elif self.vacuous:
            unknown = "VACUOUS: no leader was elected or no write was acknowledged, so the run proves nothing"
        return derive_verdict(self.lines, violated=self.violating_seeds > 0, inconclusive_reason=unknown)

    @property
    def vacuous(self) -> bool:
        """Whether the sweep tested nothing: no leader was elected, or no write was acknowledged.

        If the sweep has a script, a successful read is accepted in place of an acknowledged write.
        """
        counters = self.exercised
        return not (counters.leader_changes and (counters.acked or (self.lines and counters.reads)))

    def add(self, outcome: Outcome) -> None:
        self.seeds += 1
        self.steps += outcome.steps
        self.messages += outcome.messages
        self.heartbeats += outcome.heartbeats
        self.gossip += outcome.gossip
        self.virtual_us += outcome.virtual_us
        self.exercised.add(outcome.exercised)
        self.violating_seeds += outcome.violation is not None
        self.unchecked_seeds += bool(outcome.unchecked_reason)
        self.rejected_lines.update(outcome.rejected_lines)
        self.gossip_checks.update(name for name, cases in outcome.gossip_cases.items() if cases)
        self.lines = self.lines or [LineResult(result.line) for result in outcome.lines]
        for total, result in zip(self.lines, outcome.lines, strict=True):
            total.merge(result)


def run_chunk(chunk: Chunk) -> list[Outcome]:
    """Run the seeds of one chunk sequentially. This is the task that workers execute."""
    template, first, last = chunk
    return [run_whole_script(msgspec.structs.replace(template, seed=seed)) for seed in range(first, last + 1)]


def serial_engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
    """Run all chunks in this process. This is the default engine."""
    return map(run_chunk, chunks)


def process_pool_engine(jobs: int) -> Engine:
    """Return an engine that uses a pool of `jobs` local processes."""

    def engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        # Spawn rather than fork, because the caller may have threads.
        context = multiprocessing.get_context("spawn")
        others = set(multiprocessing.active_children())
        with ProcessPoolExecutor(jobs, context, _initialize_worker) as pool:
            try:
                yield from map_in_order(chunks, lambda chunk: pool.submit(run_chunk, chunk), lambda: jobs)
            except (KeyboardInterrupt, GeneratorExit):
                # Terminate the workers. Waiting for them could itself be interrupted, which would leave them running.
                pool.shutdown(wait=False, cancel_futures=True)
                for worker in set(multiprocessing.active_children()) - others:
                    worker.terminate()
                raise
            except BrokenProcessPool as error:
                raise EnvironmentFailed("a worker process was killed by an external signal") from error

    return engine


def _initialize_worker() -> None:
    """Make a worker ignore Ctrl-C, which the parent handles, and exit when the parent does."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    """Exit when the parent process ends. A killed parent cannot stop its workers."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)


class PendingChunk(Protocol):
    """A submitted chunk. `result` blocks until it has finished."""

    def result(self) -> list[Outcome]: ...


def map_in_order(
    chunks: Iterator[Chunk], submit: Callable[[Chunk], PendingChunk], worker_count: Callable[[], int]
) -> Iterator[list[Outcome]]:
    """Submit chunks with `submit`, a few ahead per worker, and yield their outcomes in submission order."""
    pending: deque[PendingChunk] = deque()
    for chunk in chunks:
        pending.append(submit(chunk))
        if len(pending) >= worker_count() * _CHUNKS_AHEAD_PER_WORKER:
            yield pending.popleft().result()
    while pending:
        yield pending.popleft().result()


def sweep(
    template: Setup,
    first: int,
    last: int,
    engine: Engine = serial_engine,
    *,
    stop_after: int = 0,
    shrink_runs: int = RUNS_MAX,
    progress: Callable[[SweepTotals], None] = lambda _: None,
    script: Sequence[ScriptLine] = (),
) -> SweepTotals:
    """Run the seeds from `first` to `last` inclusive, and shrink failures with at most `shrink_runs` runs each.

    `stop_after` ends the sweep after that many failing seeds (0: never). `script` holds the parsed lines of
    `template.script`, and supplies their line numbers.

    On `KeyboardInterrupt`, return the totals so far with `interrupted` set. On `EnvironmentFailed`, do the same and
    also set `error_message`, but raise the error again if no seed has finished.
    """
    began_s = time.monotonic()
    totals = SweepTotals()
    hashes = hashlib.blake2b(digest_size=16)
    failing = list[Outcome]()
    totals.lines = [LineResult(line) for line in script]
    outcomes = chain.from_iterable(engine(_split_into_chunks(template, first, last)))
    try:
        for outcome in outcomes:
            totals.add(outcome)
            hashes.update(outcome.trace_hash.encode())
            if outcome.violation is not None and len(failing) < FAILURES_MAX:
                failing.append(outcome)
            totals.wall_s = time.monotonic() - began_s
            progress(totals)
            if stop_after and totals.violating_seeds >= stop_after:
                break
    except KeyboardInterrupt:
        totals.interrupted = True
    except EnvironmentFailed as error:
        if not totals.seeds:
            raise
        totals.interrupted = True
        totals.error_message = str(error)
    totals.trace_hash = hashes.hexdigest()
    totals.failures = [Failure(outcome, outcome) for outcome in failing]
    if not totals.interrupted:
        _shrink_first_failures(totals, shrink_runs)
    return totals


def _split_into_chunks(template: Setup, first: int, last: int) -> Iterator[Chunk]:
    for start in range(first, last + 1, SEEDS_PER_CHUNK):
        yield template, start, min(start + SEEDS_PER_CHUNK - 1, last)


def _shrink_first_failures(totals: SweepTotals, runs_max: int) -> None:
    """Shrink the first failures of each checker, in place."""
    failures_by_check: dict[str, int] = {}
    try:
        for at, failure in enumerate(totals.failures):
            assert failure.outcome.violation is not None
            check = failure.outcome.violation.check_name
            failures_by_check[check] = failures_by_check.get(check, 0) + 1
            if failures_by_check[check] <= SHRUNK_FAILURES_PER_CHECKER:
                totals.failures[at] = Failure(failure.outcome, shrink(failure.outcome, runs_max))
    except KeyboardInterrupt:
        totals.interrupted = True


def build_report(totals: SweepTotals, repros: dict[int, str]) -> dict[str, object]:
    """Build the JSON report of a sweep. `repros` maps failing seeds to their repro files."""
    counters = totals.exercised
    wall_s = max(totals.wall_s, 1e-9)
    omitted = {
        "violations": totals.violating_seeds - len(totals.failures),
        "refused": len(totals.rejected_lines) - REJECTED_LINES_MAX,
    }
    return {
        "verdict": totals.verdict,
        "interrupted": totals.interrupted,
        "seeds": totals.seeds,
        "steps": totals.steps,
        "messages": totals.messages,
        "messages_per_s": round(totals.messages / wall_s),
        "heartbeats": totals.heartbeats,
        "gossip": totals.gossip,
        "virtual_s": round(totals.virtual_us / SECOND, 3),
        "virtual_s_per_s": round(totals.virtual_us / SECOND / wall_s, 1),
        "wall_s": round(totals.wall_s, 3),
        "violating_seeds": totals.violating_seeds,
        "violations": [_violation_report(failure, repros) for failure in totals.failures],
        "exercised": msgspec.structs.asdict(counters),
        "gossip_checks": {name: totals.gossip_checks[name] for name in (*GOSSIP_INVARIANTS, *DETECTOR_INVARIANTS)},
        "refused": dict(totals.rejected_lines.most_common(REJECTED_LINES_MAX)),
        "script": [line.document() for line in totals.lines],
        "totals": {"violations": totals.violating_seeds, "refused": len(totals.rejected_lines)},
        "truncated": {name: count for name, count in omitted.items() if count > 0},
        "trace_hash": totals.trace_hash,
    }


def _violation_report(failure: Failure, repros: dict[int, str]) -> dict[str, object]:
    found = failure.outcome
    smallest = failure.minimized
    assert found.violation is not None
    later = found.later_violation
    return {
        "seed": found.setup.seed,
        "monitor": found.violation.check_name,
        "evidence": found.violation.evidence,
        "at_step": found.at_step,
        "faults": len(found.schedule),
        "repro": repros.get(found.setup.seed, ""),
        "repro_faults": len(smallest.schedule),
        "script": len(smallest.setup.script),
        "repro_steps": smallest.at_step,
        "conditions": _sampled_conditions(found.setup),
        "later_violation": later and {"monitor": later.check_name, "evidence": later.evidence},
    }


def _sampled_conditions(setup: Setup) -> dict[str, object]:
    """Return the conditions that the seed sampled for its network, disks, clients and faults."""
    sampled = sample_environment(setup)
    policy = build_policy(setup, sampled)
    raft = policy.raft
    return {
        "calm": setup.calm,
        "latency_us": sampled.latency_us,
        "jitter_us": sampled.jitter_us,
        "slow_message_share": sampled.slow_message_share,
        "ordered_links": sampled.in_order,
        "disk_us": sampled.disk_write_us,
        "batch_us": sampled.batch_window_us,
        "snapshot_every": sampled.snapshot_every,
        "snapshot_trailing": sampled.snapshot_trailing,
        "clients": sampled.clients,
        "think_us": sampled.think_us,
        "lease_reads": sampled.lease_reads,
        "election_min_us": raft.election_min_us,
        "election_max_us": raft.election_max_us,
        "fault_kinds": list(sampled.fault_kinds),
        "fault_gap_us": sampled.fault_gap_us,
        "fault_length_us": sampled.fault_duration_us,
        "gossip_interval_us": policy.gossip.interval_us,
        "gossip_key_workload": policy.gossip.key_workload_rounds > 0,
        "gossip_mtu_bytes": policy.gossip.mtu_bytes,
        "tombstone_grace_us": policy.gossip.tombstone_grace_us,
    }
