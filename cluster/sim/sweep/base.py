"""Collects and counts the outcomes of any sweep, whether of the built-in cluster or of a user's system.

Invariant: this module does not import the built-in simulator, which a sweep of a user's system does not need.
"""

import hashlib
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from itertools import chain
from typing import Protocol

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import Micros
from cluster.scripts.results import LineResult
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, decide
from cluster.text.phrases import format_count

# The number of failing seeds to keep. More would only be repetitive.
FAILURES_MAX = 100


class _HashedOutcome(Protocol):
    @property
    def trace_hash(self) -> str: ...


class BaseTotals(msgspec.Struct):
    """The running totals of any sweep. `wall_s` is its elapsed real time. The other numbers are sums over seeds."""

    seed_count: int = 0
    steps: int = 0
    messages: int = 0
    virtual_us: Micros = 0
    wall_s: float = 0.0
    violating_seeds: int = 0  # seeds with a violation
    trace_hash: str = ""
    interrupted: bool = False
    error_message: str = ""  # the error that interrupted the sweep; empty for Ctrl-C
    script_results: list[LineResult] = []  # one for each script line, merged over all seeds

    @property
    def messages_per_s(self) -> int:
        return round(self.messages / max(self.wall_s, 1e-9))

    def should_stop(self, stop_after: int) -> bool:
        """Return whether to skip the remaining seeds. `stop_after` is the value of `--stop`."""
        return 0 < stop_after <= self.violating_seeds

    def describe_violations(self, checks: Iterable[str]) -> str:
        names = ", ".join(dict.fromkeys(map(display_check, checks)))
        return f"{self.violating_seeds:,} of {format_count(self.seed_count, 'seed')} failed ({names})"

    def apply_interrupt(self, verdict: RunVerdict, seeds_planned: int) -> RunVerdict:
        """Add the finding of an interrupt, if there was one. Its text becomes the reason, even of a violation."""
        if not self.interrupted:
            return verdict
        interrupt = self._describe_interrupt(seeds_planned)
        so_far = Finding(FindingKind(verdict.kind), interrupt.text)
        return decide([interrupt, so_far])

    def _describe_interrupt(self, seeds_planned: int) -> Finding:
        share = f"{self.seed_count:,} of {seeds_planned:,} seeds"
        progress = f"interrupted after {share if seeds_planned else format_count(self.seed_count, 'seed')}"
        if not self.error_message:
            return Finding(FindingKind.UNEXPLAINED, progress, ExitCode.INTERRUPTED)
        first_line, newline, details = self.error_message.partition("\n")
        return Finding(FindingKind.UNEXPLAINED, f"{first_line}: {progress}{newline}{details}", ExitCode.ENVIRONMENT)

    def merge_script_results(self, results: Sequence[LineResult]) -> None:
        self.script_results = self.script_results or [LineResult(result.line) for result in results]
        for total, result in zip(self.script_results, results, strict=True):
            total.merge(result)


def collect_outcomes[OutcomeT: _HashedOutcome](
    chunks: Iterator[list[OutcomeT]],
    totals: BaseTotals,
    add: Callable[[OutcomeT], None],
    *,
    stop_after: int,
    progress: Callable[[], None],
) -> None:
    """Pass each outcome of an engine's run to `add`, which counts it in `totals`, and then stop the engine.

    On `KeyboardInterrupt`, set `totals.interrupted`. On `EnvironmentFailed`, also set `totals.error_message`, but raise
    the error again if no seed has finished.
    """
    began_s = time.monotonic()
    hashes = hashlib.blake2b(digest_size=16)
    try:
        for outcome in chain.from_iterable(chunks):
            add(outcome)
            hashes.update(outcome.trace_hash.encode())
            totals.wall_s = time.monotonic() - began_s
            progress()
            if totals.should_stop(stop_after):
                break
    except KeyboardInterrupt:
        totals.interrupted = True
    except EnvironmentFailed as error:
        if not totals.seed_count:
            raise
        totals.interrupted = True
        totals.error_message = str(error)
    finally:
        if isinstance(chunks, Generator):
            chunks.close()
    totals.trace_hash = hashes.hexdigest()
