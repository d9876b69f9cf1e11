"""Implements `faultline.simulate`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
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
from faultline._engine.options import as_names, parse_tuning
from faultline._errors import EnvironmentFailed, UsageError
from faultline._simulation import SeedFailure, SimulationReport
from faultline._verdicts import Verdict, Violation

_VERDICTS: dict[str, Verdict] = {"good": "pass", "violated": "violation", "vacuous": "vacuous", "unknown": "unknown"}


def simulate(
    *,
    script: str | None,
    first_seed: int,
    last_seed: int,
    nodes: int,
    steps: int | None,
    faults: str | Sequence[str] | None,
    bugs: str | Sequence[str],
    tuning: Mapping[str, str | float] | None,
    calm: bool,
    gossip: bool,
    stop_after: int,
    repro_dir: str | None,
) -> SimulationReport:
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
        first_seed,
        last_seed,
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
