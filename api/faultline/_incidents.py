"""`run_incident`: runs an incident on real processes, like `faultline run`."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from faultline._connection import Connection, StrPath, require_numbers
from faultline._verdicts import BaseReport, Violation


@dataclass(frozen=True, kw_only=True)
class IncidentReport(BaseReport):
    """The result of `run_incident`.

    Attributes:
        violations: The first 50 violations that the incident's oracle found.
        run_dir: The run's records, for `faultline replay` and `faultline verify`.
    """

    violations: tuple[Violation, ...] = field(repr=False)
    metrics: Mapping[str, int | float] = field(repr=False)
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
    require_numbers(seed=seed, scale=scale)
    # The "./" keeps a relative path from being read as the name of a built-in incident.
    name = incident if isinstance(incident, str) else os.path.join(".", incident)
    engine = Connection()  # not a shared one, which would keep the incident's modules after they are edited
    try:
        return await engine.call(
            IncidentReport,
            "run_incident",
            incident=name,
            variant=variant,
            settings=settings,
            seed=seed,
            scale=scale,
            runs_dir=runs_dir,
        ).wait_async()
    finally:
        await engine.close_async()
