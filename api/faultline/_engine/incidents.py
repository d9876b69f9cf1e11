"""Implements `faultline.run_incident`."""

import asyncio
import os
from collections.abc import Mapping
from pathlib import Path

import msgspec

from cluster.processes.state_dir import runs_home
from faultline._engine.options import choose
from faultline._errors import EnvironmentFailed, UsageError
from faultline._incidents import IncidentReport
from faultline._verdicts import Verdict, Violation
from scenarios.catalog import load_incident, resolve_incident
from scenarios.records.outcome import Outcome
from scenarios.run.time_scale import measure_scale
from scenarios.watch.client import LostRun, RunSession
from scenarios.watch.messages import RunFinished
from scenarios.watch.request import RunOptions, RunRequest

_VERDICTS: dict[str, Verdict] = {"PASS": "pass", "FAIL": "violation", "VACUOUS": "vacuous", "ERROR": "error"}
_SEED_MAX = 2**32 - 1
_SCALE_MIN = 0.1
_SCALE_MAX = 20.0


def run_incident(
    *,
    incident: str,
    variant: str,
    settings: Mapping[str, str] | None,
    seed: int | None,
    scale: float | None,
    runs_dir: str | None,
) -> IncidentReport:
    if seed is not None and not 0 <= seed <= _SEED_MAX:
        raise UsageError(f"the seed must be a number from 0 to {_SEED_MAX}, not {seed}")
    if scale is not None and not _SCALE_MIN <= scale <= _SCALE_MAX:
        raise UsageError(f"the scale must be from {_SCALE_MIN:g} to {_SCALE_MAX:g}, not {scale}")
    is_fixed = choose("variant", variant, ["broken", "fixed"]) == "fixed"
    slug = resolve_incident(incident)
    core_share = load_incident(slug).spec.scenario.core_share
    if scale is None:
        scale = measure_scale(core_share)
    options = RunOptions(
        variant="canonical" if is_fixed else "broken",
        settings=tuple(f"{name}={value}" for name, value in (settings or {}).items()),
        seed=seed,
        scale=float(scale),
    )
    try:
        return _convert_outcome(asyncio.run(_run(RunRequest(slug, options, _create_runs_dir(runs_dir)))))
    except OSError as error:
        raise EnvironmentFailed(f"the run did not start: {error}") from error


def _create_runs_dir(requested: str | None) -> str:
    path = os.path.abspath(runs_home() if requested is None else requested)
    os.makedirs(path, mode=0o700, exist_ok=True)
    return path


async def _run(request: RunRequest) -> Outcome:
    session = await RunSession.open(request)
    try:
        outcomes = [
            update.outcome async for batch in session.updates() for update in batch if isinstance(update, RunFinished)
        ]
    except LostRun as error:
        raise EnvironmentFailed(str(error)) from None
    finally:
        await session.close()
    return outcomes[0]


def _convert_outcome(outcome: Outcome) -> IncidentReport:
    violations = tuple(Violation(found.rule, found.text) for found in outcome.violations.evidence)
    unmet = [condition for condition, is_met in outcome.labelled_coverage().items() if not is_met]
    reasons = {
        "FAIL": str(violations[0]) if violations else "the oracle found a violation",
        "VACUOUS": f"the run did not exercise the failure; not met: {'; '.join(unmet)}",
        "ERROR": outcome.error,
    }
    warnings = [warning.text for warning in outcome.warnings]
    if outcome.is_explained_by_stall:
        warnings.append(outcome.describe_stall())
    return IncidentReport(
        verdict=_VERDICTS[outcome.verdict],
        reason=reasons.get(outcome.verdict, ""),
        details=msgspec.json.decode(msgspec.json.encode(outcome)),
        warnings=tuple(warnings),
        violations=violations,
        metrics=outcome.metrics,
        seed=outcome.seed,
        run_dir=Path(outcome.run_dir),
    )
