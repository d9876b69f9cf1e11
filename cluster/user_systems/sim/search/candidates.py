"""`CandidateRunner`: runs the shrinker's candidates, each only once, and on several cores.

The shrinker keeps the first candidate of a list that fails. While this process runs one, workers *speculate*: they run
the next ones, whose outcomes are needed only if it is rejected.

Invariant: an outcome is stored and paid for only when the caller takes it, so the workers never change a result.
"""

import itertools
import math
import os
import signal
import time
from collections import deque
from collections.abc import Generator, Iterator
from concurrent.futures import BrokenExecutor, Future, ProcessPoolExecutor, wait
from contextlib import ExitStack, suppress
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import Micros, NodeId
from cluster.runtime.process_pool import process_pool
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import CUT_SHORT, Cutoff, Launcher
from cluster.user_systems.sim.run.outcome import PrecheckFailed, ProgramOutcome, RunStopped
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.setup import ProgramSetup

TOO_LONG = "too-long"
_SERIAL_S = 3  # a worker takes about a CPU second to start, which a short search would not regain
_TURNS_PER_POLL = 64


class Candidate(NamedTuple):
    """A setup, and when to stop its run."""

    setup: ProgramSetup
    cutoff: Cutoff | None
    turns_max: int


class CandidateRunner(ExitStack):
    """Serves all failures of a sweep. With several `jobs`, use it in a `with` block, which ends the workers.

    Attributes:
        known: Each candidate that has run, and its outcome, or None if a node failed to start.
        stop_at_s: The `time.monotonic()` after which a search should try no further candidate.
    """

    def __init__(self, launcher: Launcher, jobs: int = 1, stop_at_s: float = math.inf) -> None:
        super().__init__()
        self.stop_at_s = stop_at_s
        self.known: list[tuple[Candidate, ProgramOutcome | None]] = []
        self.launcher = launcher
        self._workers_max = jobs - 1
        self._pool: ProcessPoolExecutor | None = None
        self._futures: set[Future[ProgramOutcome | None]] = set()
        self._rejected = 0  # in a row
        self._began_s = time.monotonic()

    @property
    def is_late(self) -> bool:
        return time.monotonic() >= self.stop_at_s

    @property
    def cost(self) -> int:
        return sum(outcome.cost for _, outcome in self.known if outcome)

    def run_each(self, candidates: Iterator[Candidate]) -> Generator[ProgramOutcome | None]:
        """Yield the outcomes in order. Close the generator to cancel the runs that began early."""
        ahead: deque[tuple[Candidate, Future[ProgramOutcome | None] | None]] = deque()
        with NamedTemporaryFile(dir=self.launcher.work_dir or None) as lease:
            while True:
                if not ahead:
                    # Each rejection makes another one likelier. This width never wastes more runs than were needed.
                    is_worthwhile = time.monotonic() - self._began_s >= _SERIAL_S
                    width = min(self._workers_max, self._rejected) if is_worthwhile else 0
                    for each in itertools.islice(candidates, 1 + width):
                        ahead.append((each, self._speculate(each, lease.name) if ahead else None))
                if not ahead:
                    return
                rejected, self._rejected = self._rejected, 0
                yield self._take(*ahead.popleft())
                self._rejected = rejected + 1  # the caller has asked for another

    def run_alone(self, candidate: Candidate) -> ProgramOutcome | None:
        """Run a candidate while the workers are idle, in case the program's runs share a file."""
        wait(self._futures)
        return _run(self.launcher, candidate) if self._pool else self._take(candidate, None, stores=False)

    def _recall(self, candidate: Candidate) -> list[ProgramOutcome | None]:
        return [
            outcome
            for other, outcome in self.known
            if other.setup == candidate.setup and (outcome is None or _answers(outcome, other.cutoff, candidate.cutoff))
        ]

    def _take(
        self, candidate: Candidate, future: Future[ProgramOutcome | None] | None, *, stores: bool = True
    ) -> ProgramOutcome | None:
        if known := self._recall(candidate):
            return known[0]
        # A worker can be killed or run out of resources. This process then repeats its run.
        outcome = future.result() if future and not future.exception() else None
        outcome = outcome or _run(self.launcher, candidate)
        if stores:
            self.known.append((candidate, outcome))
        return outcome

    def _speculate(self, candidate: Candidate, lease: str) -> Future[ProgramOutcome | None] | None:
        if self._recall(candidate):
            return None
        with suppress(OSError, BrokenExecutor, NotImplementedError):  # the last one means that there are no semaphores
            self._pool = self._pool or self.enter_context(process_pool(self._workers_max, "spawn"))
            future = self._pool.submit(_run_in_worker, self.launcher, candidate, lease)
            self._futures = {future, *(each for each in self._futures if not each.done())}
            return future
        return None


def _answers(outcome: ProgramOutcome, used: Cutoff | None, wanted: Cutoff | None) -> bool:
    """Return whether a run with the cutoff `used` went as far as one with `wanted` would."""
    if not outcome.undecided or outcome.undecided.code != CUT_SHORT:
        return True
    if used is None or wanted is None:
        return False
    is_late_enough = used.check not in outcome.violated_us and used.wait_us >= wanted.wait_us
    return is_late_enough or wanted.check in outcome.violated_us


def _run_in_worker(launcher: Launcher, candidate: Candidate, lease: str) -> ProgramOutcome | None:
    # The nodes would inherit an ignored signal, but not a handler.
    signal.signal(signal.SIGINT, lambda *_: None)
    return _run(launcher, candidate, lease)


def _run(launcher: Launcher, candidate: Candidate, lease: str = "") -> ProgramOutcome | None:
    """Run a candidate. Give up once the file `lease` has been removed."""
    turns = itertools.count()

    def watch(_now_us: Micros, _node: NodeId, _turn: Turn) -> None:
        turn = next(turns)
        if turn > candidate.turns_max:
            raise RunStopped("the run is much longer than the original", TOO_LONG)
        if lease and turn % _TURNS_PER_POLL == 0 and not os.path.exists(lease):
            raise RunStopped("the run is no longer needed")

    try:
        return run_program(launcher._replace(cutoff=candidate.cutoff), candidate.setup, watch=watch)
    except EnvironmentFailed, PrecheckFailed:  # a node that fails to start has another bug
        return None
