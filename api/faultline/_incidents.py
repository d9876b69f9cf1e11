"""`run_incident`: runs an incident on real processes, like `faultline run`.

faultline's package `scenarios` is imported only when `run_incident` is called. If a user's project has its own module
named `scenarios`, the rest of the API therefore still works.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import msgspec

from cluster.processes.state_dir import runs_home
from faultline._errors import EnvironmentFailed, UsageError
from faultline._options import StrPath, choose
from faultline._shadowing import require_own_package
from faultline._verdicts import BaseReport, Verdict, Violation

if TYPE_CHECKING:
    from scenarios.records.outcome import Outcome
    from scenarios.watch.request import RunRequest

_VERDICTS: dict[str, Verdict] = {"PASS": "pass", "FAIL": "violation", "VACUOUS": "vacuous", "ERROR": "error"}
_SEED_MAX = 2**32 - 1
_SCALE_MIN = 0.1
_SCALE_MAX = 20.0


@dataclass(frozen=True, kw_only=True)
class IncidentReport(BaseReport):
    """The result of `run_incident`.

    Attributes:
        violations: The first 50 violations that the incident's oracle found.
        run_dir: The run's records, for `faultline replay` and `faultline verify`.
    """

    violations: tuple[Violation, ...] = field(repr=False)
    metrics: Mapping[str, float] = field(repr=False)
    seed: int
    run_dir: Path


async def run_incident(
    incident: StrPath,
    *,
    variant: Literal["broken", "fixed"] = "broken",
    settings: Mapping[str, str] | None = None,
    seed: int | None = None,
    scale: float | None = None,
    runs_dir: StrPath | None = None,
) -> IncidentReport:
    """Run one variant of an incident and return its verdict. Cancelling the call stops the run.

    Args:
        incident: The name of a built-in incident, or the path of an incident's directory.
        variant: "broken" uses the settings that reproduce the failure, and "fixed" those that prevent it.
        settings: Overrides of the variant's settings, as for `--set`.
        seed: The workload's seed, by default a random one.
        scale: The factor for all durations. By default it is 1, but a busy machine gets a larger factor.
        runs_dir: The directory for the run's records. The default is the same as for `faultline run`.

    Raises:
        UsageError: The incident is unknown, or an option is invalid.
        EnvironmentFailed: This machine cannot run the incident, for example because a package is missing.
    """
    require_own_package("scenarios")
    from scenarios.catalog import load_incident, resolve_incident
    from scenarios.run.time_scale import measure_scale
    from scenarios.watch.request import RunOptions, RunRequest

    if seed is not None and not 0 <= seed <= _SEED_MAX:
        raise UsageError(f"the seed must be a number from 0 to {_SEED_MAX}, not {seed}")
    if scale is not None and not _SCALE_MIN <= scale <= _SCALE_MAX:
        raise UsageError(f"the scale must be from {_SCALE_MIN:g} to {_SCALE_MAX:g}, not {scale}")
    is_fixed = choose("variant", variant, ["broken", "fixed"]) == "fixed"
    # The "./" keeps a relative path from being read as the name of a built-in incident.
    slug = resolve_incident(incident if isinstance(incident, str) else os.path.join(".", incident))
    core_share = load_incident(slug).spec.scenario.core_share
    if scale is None:
        scale = await asyncio.to_thread(measure_scale, core_share)
    options = RunOptions(
        variant="canonical" if is_fixed else "broken",
        settings=tuple(f"{name}={value}" for name, value in (settings or {}).items()),
        seed=seed,
        scale=float(scale),
    )
    try:
        return _convert_outcome(await _run(RunRequest(slug, options, _create_runs_dir(runs_dir))))
    except OSError as error:
        raise EnvironmentFailed(f"the run did not start: {error}") from error


def _create_runs_dir(requested: StrPath | None) -> str:
    path = os.path.abspath(runs_home() if requested is None else requested)
    os.makedirs(path, mode=0o700, exist_ok=True)
    return path


async def _run(request: RunRequest) -> Outcome:
    from scenarios.watch.client import LostRun, RunSession
    from scenarios.watch.messages import RunFinished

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
    return IncidentReport(
        verdict=_VERDICTS[outcome.verdict],
        reason=reasons.get(outcome.verdict, ""),
        details=msgspec.json.decode(msgspec.json.encode(outcome)),
        warnings=tuple(warning.text for warning in outcome.warnings),
        violations=violations,
        metrics=outcome.metrics,
        seed=outcome.seed,
        run_dir=Path(outcome.run_dir),
    )
