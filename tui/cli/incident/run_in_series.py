"""Runs an incident for `faultline run`, `pair`, `matrix` and `meta`, and repeats a run that the host disturbed.

If a command's first run cannot start, the command fails. If a later run cannot start, it gets the verdict ERROR, so
that the earlier verdicts are still reported.

Invariant: a run with lost or wrong data is never repeated.
"""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from scenarios.run.time_scale import measure_scale, retry_scale, scale_notice
from tui.cli.incident.options import print_progress
lazy from scenarios.records import Records
lazy from scenarios.records.outcome import RepeatedRun, outcome_without_run
lazy from scenarios.run.runner import run
lazy from scenarios.spec.settings import resolve_settings
lazy from scenarios.verdict.stalls import has_wrong_data

if TYPE_CHECKING:
    from scenarios.catalog import Incident
    from scenarios.records.outcome import Outcome
    from scenarios.watch.request import RunOptions

_REPEATS_MAX = 2


class Repeats:
    """Tracks the attempts at one run. `options` are those of the next attempt."""

    def __init__(self, options: RunOptions) -> None:
        self.options = options
        self.earlier_runs: list[RepeatedRun] = []

    def prepare_next(self, outcome: Outcome) -> bool:
        """Raise the scale and announce a repeat of `outcome`'s run. Return False if a limit forbids the repeat."""
        scale = retry_scale(self.options.scale)
        if len(self.earlier_runs) == _REPEATS_MAX or scale <= self.options.scale:
            return False
        self.earlier_runs.append(RepeatedRun(outcome.verdict, self.options.scale, outcome.run_dir, outcome.stall))
        self.options = replace(self.options, seed=outcome.seed, scale=scale)
        print_progress(f"{outcome.slug}: {self.earlier_runs[-1].description}; repeating with --scale {scale:g}")
        return True


def run_one(incident: Incident, options: RunOptions, runs_dir: Path, *, is_first: bool) -> Outcome:
    """Run an incident once, and store its records under the directory `runs_dir`.

    A run that cannot start gets an ERROR outcome. With `is_first`, `EnvironmentFailed` is raised instead.
    """
    try:
        return run(incident, options, runs_dir)
    except EnvironmentFailed as error:
        if is_first:  # no verdict is lost, and the later runs would fail the same way
            raise
        resolved_settings = resolve_settings(incident.spec, options.variant, options.settings)
        return outcome_without_run(
            incident.spec.slug, options.variant, resolved_settings, options.seed or 0, options.scale, str(error)
        )


def run_with_repeats(
    incident: Incident,
    options: RunOptions,
    runs_dir: Path,
    *,
    is_first: bool,
    needs_repeat: Callable[[Outcome], bool] = lambda outcome: outcome.is_explained_by_stall,
) -> Outcome:
    """Like `run_one`, but repeat the run with the same seed and a larger scale while `needs_repeat` holds."""
    repeats = Repeats(options)
    outcome = run_one(incident, options, runs_dir, is_first=is_first)
    while needs_repeat(outcome) and repeats.prepare_next(outcome):
        outcome = run_one(incident, repeats.options, runs_dir, is_first=False)
    return replace(outcome, repeated_runs=tuple(repeats.earlier_runs))


def run_autoscaled(incident: Incident, options: RunOptions, runs_dir: Path, *, is_first: bool) -> Outcome:
    """Like `run_with_repeats`, for a long series in which the machine's load could pass for the effect of a setting.

    First increase the scale to what the load requires. Also repeat, once, a VACUOUS run whose workload did not finish.
    """
    required_scale = float(measure_scale(incident.spec.scenario.core_share))
    if required_scale > options.scale:
        print_progress(f"{incident.spec.slug}: {scale_notice(required_scale)}")
        options = replace(options, scale=required_scale)

    def needs_repeat(outcome: Outcome) -> bool:
        return outcome.is_explained_by_stall or (
            outcome.verdict == "VACUOUS"
            and outcome.scale <= options.scale
            and not has_wrong_data(incident.spec, outcome)
            and not Records(Path(outcome.run_dir)).all_clients_finished()
        )

    return run_with_repeats(incident, options, runs_dir, is_first=is_first, needs_repeat=needs_repeat)
