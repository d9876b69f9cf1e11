"""Real incident runs, made once per test session and shared between tests and xdist workers.

Invariants:
- Only the command's output and the run directory are shared. This module interprets neither.
- A run uses the requested seed, so all tests that share it see the same run.
"""

import fcntl
import hashlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec

from scenarios.catalog import load_incident
from scenarios.metamorphic import MetamorphicCase
from scenarios.records.outcome import Outcome
from scenarios.verdict.expectations import check_case, compare_pair
from tests.scenarios.faultline_runs import faultline

SEED = 5


class RealRuns:
    """The cache of runs. `root` is the same directory for all workers of a session."""

    def __init__(self, root: Path) -> None:
        self._root = root
        (root / "runs").mkdir(parents=True, exist_ok=True)

    def outcome(
        self, slug: str, variant: str, settings: tuple[str, ...] = (), without: tuple[str, ...] = (), seed: int = SEED
    ) -> Outcome:
        """Return the output of a run, making the run first if it is not cached."""
        options = [part for setting in settings for part in ("--set", setting)] + [
            part for what in without for part in ("--without", what)
        ]
        runs = self._root / f"runs-{slug}"  # a shared directory would exceed its limit, and lose runs that tests need
        command = ("run", slug, "--variant", variant, *options, "--seed", str(seed), "--runs", str(runs))
        said = self._root / f"{slug}-{hashlib.sha256(' '.join(command).encode()).hexdigest()[:12]}.json"
        with _locked(said.with_suffix(".lock")):
            if not said.exists():
                _, document = faultline(*command)
                said.write_bytes(msgspec.json.encode(document))
            return msgspec.json.decode(said.read_bytes(), type=Outcome)

    @property
    def runs(self) -> Path:
        return self._root / "runs"

    def pair(self, slug: str) -> Any:
        """Return both variants, in the format of `faultline pair`."""
        return msgspec.to_builtins(
            compare_pair(load_incident(slug).spec, self.outcome(slug, "broken"), self.outcome(slug, "canonical"))
        )

    def cases(self, slug: str) -> dict[str, Any]:
        """Return all metamorphic cases by name, in the format of `faultline meta`."""
        return {
            wanted.name: msgspec.to_builtins(check_case(wanted, self.case(slug, wanted)))
            for wanted in load_incident(slug).workload_module.METAMORPHIC
        }

    def case(self, slug: str, case: MetamorphicCase) -> Outcome:
        """Return the outcome of one metamorphic case."""
        return self.outcome(slug, case.base, tuple(f"{name}={value}" for name, value in case.overrides.items()))


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    with path.open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield
