"""`simulate`: runs the built-in cluster in the deterministic simulator, like `faultline sim`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from cluster.sim.script_parsing import encode_script, parse_simulated_script
from cluster.sim.shrink import RUNS_MAX
from cluster.sweep.options import build_template
from cluster.sweep.report import build_report
from cluster.sweep.repro_files import write_repros
from cluster.sweep.seeds import sweep
from cluster.sweep.totals import Failure
from cluster.telemetry.check_names import display_check
from faultline._errors import EnvironmentFailed, UsageError
from faultline._options import StrPath, as_names, parse_tuning
from faultline._verdicts import BaseReport, Verdict, Violation

_VERDICTS: dict[str, Verdict] = {"good": "pass", "violated": "violation", "vacuous": "vacuous", "unknown": "unknown"}


@dataclass(frozen=True)
class SeedFailure:
    """A seed whose run violated a check. `repro` is the saved run, if `simulate` was given a `repro_dir`."""

    seed: int
    violation: Violation
    repro: Path | None


@dataclass(frozen=True, kw_only=True)
class SimulationReport(BaseReport):
    """The result of `simulate`.

    Attributes:
        seeds: The number of seeds that ran.
        trace_hash: A digest of all runs. The same arguments give the same digest.
    """

    seeds: int
    failures: tuple[SeedFailure, ...]
    trace_hash: str


def simulate(
    script: str | None = None,
    *,
    seeds: range = range(100),
    nodes: int = 5,
    steps: int | None = None,
    faults: str | Sequence[str] | None = None,
    bugs: str | Sequence[str] = (),
    tuning: Mapping[str, str | float] | None = None,
    calm: bool = False,
    gossip: bool = False,
    stop_after: int = 1,
    repro_dir: StrPath | None = None,
) -> SimulationReport:
    """Simulate one run per seed, in this thread, and check its invariants. Raise `UsageError` for an invalid option.

    Args:
        script: Commands to run on every seed, one per line, such as "at 3 crash leader".
        seeds: Consecutive seeds.
        steps: The number of simulated events per seed before all faults are healed.
        faults: The kinds of random faults, "all" or "none". The default is "none" with a script, and otherwise "all".
        bugs: Protocol bugs to inject, as in `faultline sim --break`.
        tuning: Gossip and failure detector settings, as in `faultline sim --set`.
        calm: Whether to use a fast network and fast disks instead of random conditions.
        gossip: Whether to test gossip convergence too.
        stop_after: The number of failing seeds after which to stop, or 0 for no limit.
        repro_dir: The directory in which to save failing runs. For each check, the first run that violates it is
            shrunk to a smaller run.
    """
    if not isinstance(seeds, range) or not seeds or seeds.step != 1 or seeds.start < 0:  # type: ignore[redundant-expr]
        raise UsageError(
            f"seeds must be a range of consecutive non-negative integers, such as range(100), not {seeds!r}"
        )
    if stop_after < 0:
        raise UsageError(f"stop_after must be 0 or more, not {stop_after}")
    template = build_template(
        nodes=nodes,
        steps=steps,
        faults=None if faults is None else ",".join(as_names(faults)) or "none",
        bugs=as_names(bugs),
        calm=calm,
        tuning=parse_tuning(tuning),
        gossip_checks=gossip,
        has_script=script is not None,
    )
    lines = [] if script is None else parse_simulated_script(script, "script", template.members)
    totals = sweep(
        replace(template, script=encode_script(lines)),
        seeds[0],
        seeds[-1],
        stop_after=stop_after,
        shrink_runs=0 if repro_dir is None else RUNS_MAX,
        script=lines,
    )
    if totals.interrupted:  # `sweep` catches Ctrl-C; the seeds so far must not count as a pass
        raise EnvironmentFailed(totals.error_message) if totals.error_message else KeyboardInterrupt
    repros, write_error = ({}, "") if repro_dir is None else write_repros(totals, Path(repro_dir))
    if write_error:
        raise EnvironmentFailed(f"cannot save a failing run: {write_error}")
    failures = tuple(_convert_failure(failure, repros) for failure in totals.failures)
    verdict = totals.derive_verdict()
    return SimulationReport(
        verdict=_VERDICTS[totals.status],
        reason=f"seed {failures[0].seed}: {failures[0].violation}" if failures else verdict.reason,
        details={**build_report(totals, repros), "exit_code": int(verdict.code), "reason": verdict.reason},
        warnings=tuple(warning.text for warning in totals.list_warnings()),
        seeds=totals.seed_count,
        failures=failures,
        trace_hash=totals.trace_hash,
    )


def _convert_failure(failure: Failure, repros: Mapping[int, str]) -> SeedFailure:
    seed = failure.outcome.setup.seed
    found = failure.outcome.violation
    assert found is not None
    repro = Path(repros[seed]) if seed in repros else None
    return SeedFailure(seed, Violation(display_check(found.check_name), found.evidence), repro)
