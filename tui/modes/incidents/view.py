"""`IncidentView`: the immutable data that the incident screens display.

It holds the catalog, the selected incident, and the latest run of the incident's broken and fixed variants. A run was
either started in this *session* (since the dashboard started) or loaded from disk.
"""

import msgspec

from scenarios.records.outcome import Outcome
from scenarios.watch.differences import Differences, compare_runs
from scenarios.watch.messages import NO_FAULT
from scenarios.watch.ratings import bad_in_both_runs
from scenarios.watch.run_view import RunView
from tui.modes.incidents.details import CatalogEntry, IncidentDetails, SettingInfo
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS
from tui.state import ModeView

RUN_OVERHEAD_S = 1.5  # typical overhead of starting servers and processes and running the oracle


class IncidentView(ModeView, frozen=True):
    """The catalog and the state of one incident.

    Attributes:
        incident: The selected incident.
        runs: The latest run of each variant.
        queued_variants: The variants that have been requested but have not started yet.
        overrides: For each variant, the settings that the user changed for its next run.
        manual_variants: The variants whose runs ask the user before each fault.
        session_run_dirs: The directories of the runs that were started in this session.
        differences: The comparison of the two runs, or None if `comparable_outcomes` is None.
        background_view: The view of another incident that is running while this one is selected.
        expected_duration_s: Each variant's expected workload duration, from its last run here or else from the spec.
        stored_runs_loaded: Whether the incident's earlier runs have been read from disk.
        baseline_violations: The violation count of the latest broken run with default settings.
    """

    catalog: tuple[CatalogEntry, ...] = ()
    incident: IncidentDetails | None = None
    runs: dict[str, RunView] = {}
    running_variants: tuple[str, ...] = ()
    queued_variants: tuple[str, ...] = ()
    overrides: dict[str, dict[str, str]] = {}
    manual_variants: tuple[str, ...] = ()
    session_run_dirs: frozenset[str] = frozenset()
    differences: Differences | None = None
    background_view: IncidentView | None = None
    expected_duration_s: dict[str, float] = {}
    stored_runs_loaded: bool = False
    baseline_violations: int = 0

    @property
    def slug(self) -> str:
        return self.incident.slug if self.incident is not None else ""

    @property
    def is_busy(self) -> bool:
        """Whether a run of this incident is in progress or queued."""
        return bool(self.running_variants or self.queued_variants)

    def accepts_commands(self, variant: str) -> bool:
        """Return whether a variant's run accepts commands, which it does until its workload ends."""
        run = self.runs.get(variant)
        return variant in self.running_variants and not (run is not None and (run.is_over or run.phase == "ending"))

    @property
    def is_shutting_down(self) -> bool:
        """Whether all active runs have finished and are only shutting down."""
        return (
            bool(self.running_variants)
            and not self.queued_variants
            and all(variant in self.runs and self.runs[variant].is_over for variant in self.running_variants)
        )

    @property
    def awaits_input(self) -> bool:
        """Whether a run is frozen until the user chooses a fault."""
        return any(self.runs[variant].pending_faults for variant in self.running_variants if variant in self.runs)

    @property
    def has_no_runs(self) -> bool:
        """Whether the incident has no stored, active or queued run."""
        return (
            self.stored_runs_loaded
            and self.incident is not None
            and self.incident.implemented
            and not (self.runs or self.is_busy)
        )

    @property
    def expected_total_s(self) -> float:
        """The expected time to run both variants to their verdicts, or 0 if unknown."""
        durations_s = [self.expected_duration_s.get(variant, 0.0) for variant in VARIANTS]
        if self.incident is None or not all(durations_s):
            return 0.0
        return (
            sum(durations_s) + len(durations_s) * RUN_OVERHEAD_S
            if self.incident.runs_sequentially
            else max(durations_s) + RUN_OVERHEAD_S
        )

    def remaining_s(self, variant: str) -> float:
        """Return a variant's expected remaining time, or 0 if unknown."""
        run = self.runs.get(variant)
        return max(
            0.0,
            self.expected_duration_s.get(variant, 0.0)
            - (run.workload_elapsed_s if run is not None and variant in self.running_variants else 0.0),
        )

    @property
    def running_view(self) -> IncidentView | None:
        """The view of the incident that is running or queued, whether or not it is selected. None if there is none."""
        return self if self.is_busy else self.background_view

    def is_from_earlier_session(self, variant: str) -> bool:
        """Return whether a variant's displayed run is from an earlier session."""
        run = self.runs.get(variant)
        return run is not None and run.description is not None and run.description.run_dir not in self.session_run_dirs

    @property
    def comparable_outcomes(self) -> tuple[Outcome, Outcome] | None:
        """The broken and fixed outcomes, or None unless both runs have finished and can be compared.

        For example, runs with different seeds cannot be compared.
        """
        broken, fixed = (self.runs[variant].outcome if variant in self.runs else None for variant in VARIANTS)
        if (
            broken is None
            or fixed is None
            or self.incident is None
            # A run from this session is never compared with one from an earlier session.
            or self.is_from_earlier_session(BROKEN) != self.is_from_earlier_session(FIXED)
        ):
            return None
        if len({{*self.runs[variant].answers} == {NO_FAULT} for variant in VARIANTS}) > 1:
            return None  # only one run skipped its faults
        return None if self.incident.why_not_comparable(broken, fixed) else (broken, fixed)

    def process_names(self, variant: str) -> tuple[str, ...]:
        """Return the process names of the displayed run, in the timeline's order."""
        return tuple(process.name for process in ordered_processes(self.runs[variant])) if variant in self.runs else ()

    def editor_names(self, variant: str) -> tuple[str, ...]:
        """Return the displayed run's collaborative text editors, the processes that the user can type into."""
        description = self.runs[variant].description if variant in self.runs else None
        return (
            tuple(member.name for member in description.processes if member.is_editor)
            if description is not None
            else ()
        )

    @property
    def settings(self) -> tuple[SettingInfo, ...]:
        return self.incident.settings if self.incident is not None else ()

    def urgent_parts(self) -> tuple[object, ...]:
        """Return the values whose change triggers an immediate repaint, even if the user has reduced the frame rate."""
        runs = tuple((variant, tuple(run.processes)) for variant, run in self.runs.items())
        return self.incident, runs, self.differences is None


def with_differences(view: IncidentView) -> IncidentView:
    """Return the view with `differences` and `baseline_violations` recomputed from its runs."""
    outcome = view.runs[BROKEN].outcome if BROKEN in view.runs else None
    if (
        outcome is not None
        and not outcome.manual_action_log
        and all(outcome.settings.get(setting.name) == setting.broken_value for setting in view.settings)
    ):
        view = msgspec.structs.replace(view, baseline_violations=outcome.violations.count)
    if view.comparable_outcomes is None:
        return msgspec.structs.replace(view, differences=None)
    broken, fixed = (view.runs[variant] for variant in VARIANTS)
    # Values that are bad in both runs are marked as effects of the fault rather than of the bug.
    fault_effects = bad_in_both_runs(broken, fixed)
    runs = {variant: msgspec.structs.replace(run, bad_in_both=fault_effects) for variant, run in view.runs.items()}
    return msgspec.structs.replace(
        view, runs=runs, differences=compare_runs(broken, fixed, view.incident.minimal_fix if view.incident else ())
    )
