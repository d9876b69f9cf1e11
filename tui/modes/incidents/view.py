"""The immutable data that the incident screens display: the catalog, the selected incident and its two runs.

An *incident* is a reproducible failure. It is identified by its *slug*, such as "stale-lock-holder", and defined by its
*spec*. It has two variants that differ in their settings, such as `fencing=off` and `fencing=on`. The screen shows them
side by side, so each is called a *side*: "broken", or "canonical" for the fixed variant. The *minimal fix* is the
smallest set of setting changes that fixes the broken side.

A run normally injects the faults that the spec plans. A *manual run* freezes before each of them and lets the user
decide what to inject. The screens also show stored runs from earlier *sessions* (earlier starts of the dashboard).

`tui.modes.incidents.runs` builds a new `IncidentView` whenever a run is loaded or makes progress.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from scenarios.records.outcome import Outcome, variant_name
from scenarios.spec.demo import DemoSpec
from scenarios.spec.questions import Questions
from scenarios.watch.differences import Differences, compare_runs
from scenarios.watch.messages import AS_PLANNED, NO_FAULT
from scenarios.watch.ratings import bad_in_both_runs
from scenarios.watch.run_view import RunView
from tui.modes.incidents.process_order import ordered_processes
from tui.state import ModeView

SIDES = ("broken", "canonical")
# The verdict of each side if the incident and its fix both reproduce.
EXPECTED_VERDICTS = {"broken": "FAIL", "canonical": "PASS"}
# Pane numbers (`UiState.pane`) on the screen that shows the two runs. Panes 1 and 2 each show one side.
TIMELINE_PANE = 3
COMPARISON_PANE = 6
RUN_OVERHEAD_S = 1.5  # typical overhead of starting servers and processes and running the oracle


class CatalogEntry(msgspec.Struct, frozen=True):
    """An entry in the incident catalog.

    Attributes:
        number: The incident's number in the catalog.
        mechanism: The technique that the incident is about, such as fencing tokens.
        implemented: False if the incident has only a written description and no spec, or its spec is invalid.
        last_verdicts: The latest verdict of each variant.
        errors: For each variant whose latest run ended without a verdict, the reason.
        spec_error: The spec's validation error, or "".
    """

    number: int
    slug: str
    family: str
    mechanism: str
    title: str
    implemented: bool
    last_verdicts: dict[str, str] = {}
    errors: dict[str, str] = {}
    spec_error: str = ""


class SettingInfo(msgspec.Struct, frozen=True):
    """A setting from the incident spec.

    Attributes:
        broken_value: The value in the broken variant.
        fixed_value: The value in the fixed variant.
        is_live: Whether the setting can change during a run.
        former_values: Maps old value names, as found in stored runs, to current ones.
        mid_run_limitation: What the fixed value cannot repair if it is set in the middle of a run.
    """

    name: str
    values: tuple[str, ...]
    broken_value: str
    fixed_value: str
    is_live: bool
    help: str
    former_values: dict[str, str] = {}
    mid_run_limitation: str = ""

    def default_value(self, side: str) -> str:
        """Return the value that the spec gives this setting on a side."""
        return self.broken_value if side == "broken" else self.fixed_value

    def values_after(self, current: str, previous: str = "") -> tuple[str, ...]:
        """Return all values in the order in which the user cycles through them, starting after `current`.

        `previous` is the value that the last run used, if any.
        """
        # The fixed value directly follows `previous`, so that one key press selects the fix. If `previous` is empty or
        # is already the fixed value, the fixed value follows the broken value instead.
        first = (previous,) if previous in self.values and previous != self.fixed_value else (self.broken_value,)
        values = tuple(dict.fromkeys((*first, self.fixed_value, *self.values)))
        start = values.index(current) + 1 if current in values else 0
        return (*values[start:], *values[:start])


class IncidentDetails(msgspec.Struct, frozen=True):
    """The parts of an incident spec that the screens use."""

    slug: str
    number: int
    title: str
    implemented: bool
    sections: tuple[tuple[str, str, tuple[str, ...]], ...]  # the description, as (key, heading, paragraphs)
    settings: tuple[SettingInfo, ...] = ()
    lesson: str = ""
    root_cause: str = ""
    vulnerable_window: str = ""  # describes the interval in which a fault triggers the bug
    runs_sequentially: bool = False  # too timing-sensitive to run both variants in parallel
    spec_error: str = ""  # the spec's validation error
    symptoms: tuple[str, ...] = ()  # what to watch for in the broken run
    fault_kinds: tuple[str, ...] = ()  # the distinct kinds of fault in the broken run
    questions: Questions = Questions()  # the demo's multiple-choice questions
    references: tuple[str, ...] = ()  # articles and real-world occurrences
    demo: DemoSpec | None = None  # the spec's [demo] section
    violation_rule: str = ""  # the oracle's rule that the broken run is expected to violate
    minimal_fix: tuple[str, ...] = ()  # as NAME=VALUE

    def missing_fix_settings(self, outcome: Outcome) -> list[str]:
        """Return the settings of the minimal fix that a run lacked, as NAME=VALUE."""
        actual = {f"{name}={value}" for name, value in outcome.settings.items()}
        return [assignment for assignment in self.minimal_fix if assignment not in actual]

    def why_not_comparable(self, broken: Outcome, fixed: Outcome) -> str:
        """Return why the results of two runs cannot be compared, or "" if they can.

        Comparable runs have the same seed, time scale and user actions, and each uses its side's default settings.
        """
        if broken.seed != fixed.seed:
            return f"different seeds ({broken.seed} and {fixed.seed})"
        if broken.scale != fixed.scale:
            return f"different time scales (×{broken.scale:g} and ×{fixed.scale:g})"
        if broken.manual_action_log != fixed.manual_action_log:
            return f"the {'broken' if broken.manual_action_log else 'fixed'} run was modified manually"
        for side, outcome in zip(SIDES, (broken, fixed), strict=True):
            for setting in self.settings:
                actual = outcome.settings.get(setting.name, "")
                if setting.former_values.get(actual, actual) != setting.default_value(side):
                    return f"the {variant_name(side)} run used {setting.name}={actual}"
        return ""

    @property
    def short_name(self) -> str:
        """The incident's number, or its slug if it has none."""
        return f"{self.number:02}" if self.number else self.slug


class MidRunFix(NamedTuple):
    """A fix that was applied in the middle of a run. Both fields are empty if there was none.

    Attributes:
        assignment: The changed setting, such as "ttl=2s".
        limitation: What the change could not repair, such as data that was written before the change.
    """

    assignment: str = ""
    limitation: str = ""


class IncidentView(ModeView, frozen=True):
    """The catalog and the state of one incident.

    Attributes:
        catalog: All incidents.
        incident: The selected incident.
        runs: The latest run of each side.
        running_sides: The sides that are running.
        queued_sides: The sides that have been requested but have not started yet.
        overrides: For each side, the settings that the user changed for its next run.
        manual_sides: The sides that were started as manual runs.
        session_run_dirs: The directories of the runs that were started in this session.
        differences: The comparison of the two runs, or None unless they are comparable.
        background_view: The view of another incident that is running while this one is selected.
        expected_duration_s: Each side's expected workload duration, from its last run on this machine or else from the
            spec.
        stored_runs_loaded: Whether the incident's earlier runs have been read from disk.
        baseline_violations: The violation count of the latest broken run with default settings.
    """

    catalog: tuple[CatalogEntry, ...] = ()
    incident: IncidentDetails | None = None
    runs: dict[str, RunView] = {}
    running_sides: tuple[str, ...] = ()
    queued_sides: tuple[str, ...] = ()
    overrides: dict[str, dict[str, str]] = {}
    manual_sides: tuple[str, ...] = ()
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
        return bool(self.running_sides or self.queued_sides)

    def accepts_commands(self, side: str) -> bool:
        """Return whether a side's run accepts commands, such as a setting change. It does until its workload ends."""
        run = self.runs.get(side)
        return side in self.running_sides and not (run is not None and (run.is_over or run.phase == "ending"))

    @property
    def is_shutting_down(self) -> bool:
        """Whether all active runs have finished and are only shutting down."""
        return (
            bool(self.running_sides)
            and not self.queued_sides
            and all(side in self.runs and self.runs[side].is_over for side in self.running_sides)
        )

    @property
    def awaits_input(self) -> bool:
        """Whether a manual run is frozen and waiting for input."""
        return any(self.runs[side].pending_faults for side in self.running_sides if side in self.runs)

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
        """The expected time to run both sides to their verdicts, or 0 if unknown."""
        durations_s = [self.expected_duration_s.get(side, 0.0) for side in SIDES]
        if self.incident is None or not all(durations_s):
            return 0.0
        return (
            sum(durations_s) + len(durations_s) * RUN_OVERHEAD_S
            if self.incident.runs_sequentially
            else max(durations_s) + RUN_OVERHEAD_S
        )

    def remaining_s(self, side: str) -> float:
        """Return a side's expected remaining time, or 0 if unknown."""
        run = self.runs.get(side)
        return max(
            0.0,
            self.expected_duration_s.get(side, 0.0)
            - (run.workload_elapsed_s if run is not None and side in self.running_sides else 0.0),
        )

    @property
    def answers_to_repeat(self) -> tuple[str, ...] | None:
        """The user's fault choices in the manual broken run, to repeat on both sides. None means the planned faults."""
        run = self.runs.get("broken")
        answers = run.answers if run is not None else ()
        # Use the planned faults if there were no prompts, or if the user accepted every planned fault. Also use them if
        # the user skipped every fault, because two runs without faults would show no difference.
        return None if {*answers} in (set(), {AS_PLANNED}, {NO_FAULT}) else answers

    @property
    def running_view(self) -> IncidentView | None:
        """The view of the incident that is running or queued, whether or not it is selected. None if there is none."""
        return self if self.is_busy else self.background_view

    def is_from_earlier_session(self, side: str) -> bool:
        """Return whether a side's displayed run is from an earlier session."""
        run = self.runs.get(side)
        return run is not None and run.description is not None and run.description.run_dir not in self.session_run_dirs

    @property
    def comparable_outcomes(self) -> tuple[Outcome, Outcome] | None:
        """The broken and fixed outcomes, or None unless both runs have finished and can be compared."""
        broken, fixed = (self.runs[side].outcome if side in self.runs else None for side in SIDES)
        if (
            broken is None
            or fixed is None
            or self.incident is None
            # A run from this session is never compared with one from an earlier session.
            or self.is_from_earlier_session("broken") != self.is_from_earlier_session("canonical")
        ):
            return None
        if len({{*self.runs[side].answers} == {NO_FAULT} for side in SIDES}) > 1:
            return None  # only one run skipped its faults
        return None if self.incident.why_not_comparable(broken, fixed) else (broken, fixed)

    @property
    def has_mismatched_runs(self) -> bool:
        """Whether the displayed runs differ in seed or time scale, or only one is from this session."""
        descriptions = {side: run.description for side, run in self.runs.items() if run.description is not None}
        return (
            len(
                {
                    (description.seed, description.scale, self.is_from_earlier_session(side))
                    for side, description in descriptions.items()
                }
            )
            > 1
        )

    def current_values(self, side: str) -> dict[str, str]:
        """Return the setting values that the user can edit now: those of the side's active run, else its next run."""
        if self.accepts_commands(side) and side in self.runs and self.runs[side].settings:
            return self.runs[side].settings
        return {
            setting.name: self.overrides.get(side, {}).get(setting.name, setting.default_value(side))
            for setting in self.settings
        }

    def next_values(self, setting: SettingInfo, side: str) -> tuple[str, ...]:
        """Return a setting's values in the order in which the user cycles through them, starting with the next one."""
        tried = "" if self.accepts_commands(side) else self.shown_values(side).get(setting.name, "")
        return setting.values_after(self.current_values(side).get(setting.name, setting.broken_value), tried)

    def shown_values(self, side: str) -> dict[str, str]:
        """Return the setting values of a side's displayed run, even a finished one, or the defaults if it has none."""
        run = self.runs.get(side)
        if run is not None and run.settings:
            return run.settings
        if side in (*self.running_sides, *self.queued_sides):
            return self.current_values(side)
        return {setting.name: setting.default_value(side) for setting in self.settings}

    def changed_settings(self) -> dict[str, tuple[str, str]]:
        """Map each setting that differs between the two displayed runs to its broken and fixed values."""
        broken, fixed = (self.shown_values(side) for side in SIDES)
        return {name: (value, fixed[name]) for name, value in broken.items() if fixed.get(name, value) != value}

    def overrides_were_run(self, side: str) -> bool:
        """Return whether the user has changed a side's settings, and its latest finished run already used them."""
        run = self.runs.get(side)
        return side in self.overrides and run is not None and run.is_over and self.current_values(side) == run.settings

    def seed_to_keep(self, sides: Sequence[str]) -> int:
        """Return the seed of an existing run that the next run of `sides` should reuse, or 0 if any seed will do."""
        modified = len(sides) == 1 and self.current_values(sides[0]) != self.shown_values(sides[0])
        # Prefer the other side's seed, so that the two runs are comparable. Otherwise, a single side that is rerun with
        # changed settings keeps its previous seed. Runs from earlier sessions are ignored.
        compared = [*(side for side in self.runs if side not in sides), *(sides if modified else ())]
        seeds = (
            run.description.seed
            for side in compared
            if (run := self.runs.get(side)) and run.description and not self.is_from_earlier_session(side)
        )
        return next(seeds, 0)

    def settings_to_carry_over(self, side: str, setting_name: str) -> dict[str, str]:
        """Return the settings to keep from a side's last manual run when the user changes `setting_name`.

        This lets the user build up the minimal fix one setting at a time. For example, if the fix is `a=on b=on`, the
        last run used `a=on` and the user now changes `b`, the result is `{"a": "on"}`.
        """
        run = self.runs.get(side)
        minimal_fix = (
            dict(assignment.split("=", 1) for assignment in self.incident.minimal_fix)
            if self.incident is not None
            else {}
        )
        if (
            run is None
            or not run.is_over
            or not run.answers
            or self.overrides.get(side)  # the user has already chosen settings for the next run
            or setting_name not in minimal_fix  # the user is not working on the fix
        ):
            return {}
        return {name: value for name, value in minimal_fix.items() if run.settings.get(name) == value}

    def find_mid_run_fix(self, run: RunView) -> MidRunFix:
        """Find a fix that the user applied during `run` and that could not repair earlier damage."""
        set_mid_run = {fault.target for fault in run.faults if fault.fault_type == "set"}
        for setting in self.settings:
            assignment = f"{setting.name}={setting.fixed_value}"
            if (
                setting.mid_run_limitation
                and assignment in set_mid_run
                and run.settings.get(setting.name) == setting.fixed_value
            ):
                return MidRunFix(assignment, setting.mid_run_limitation)
        return MidRunFix()

    def process_names(self, side: str) -> tuple[str, ...]:
        """Return the process names of the displayed run, in the timeline's order."""
        return tuple(process.name for process in ordered_processes(self.runs[side])) if side in self.runs else ()

    def editor_names(self, side: str) -> tuple[str, ...]:
        """Return the displayed run's collaborative text editors, the processes that the user can type into."""
        description = self.runs[side].description if side in self.runs else None
        return (
            tuple(member.name for member in description.processes if member.is_editor)
            if description is not None
            else ()
        )

    @property
    def settings(self) -> tuple[SettingInfo, ...]:
        """The settings of the selected incident."""
        return self.incident.settings if self.incident is not None else ()

    def urgent_parts(self) -> tuple[object, ...]:
        """Return the values whose change triggers an immediate repaint, even if the user has reduced the frame rate."""
        runs = tuple((side, tuple(run.processes)) for side, run in self.runs.items())
        return self.incident, runs, self.differences is None


EMPTY_INCIDENT_VIEW = IncidentView()


def with_differences(view: IncidentView) -> IncidentView:
    """Return the view with `differences` and `baseline_violations` recomputed from its runs."""
    outcome = view.runs["broken"].outcome if "broken" in view.runs else None
    if (
        outcome is not None
        and not outcome.manual_action_log
        and all(outcome.settings.get(setting.name) == setting.broken_value for setting in view.settings)
    ):
        view = msgspec.structs.replace(view, baseline_violations=outcome.violations.count)
    if view.comparable_outcomes is None:
        return msgspec.structs.replace(view, differences=None)
    broken, fixed = (view.runs[side] for side in SIDES)
    # Values that are bad in both runs are marked as effects of the fault rather than of the bug.
    fault_effects = bad_in_both_runs(broken, fixed)
    runs = {side: msgspec.structs.replace(run, bad_in_both=fault_effects) for side, run in view.runs.items()}
    return msgspec.structs.replace(
        view, runs=runs, differences=compare_runs(broken, fixed, view.incident.minimal_fix if view.incident else ())
    )
