"""The immutable view model of the incident screens: the catalog, the selected incident and its two runs.

A side is one of the two variants that are shown side by side: "broken" or "canonical" (the fixed variant).
`tui.modes.incidents.runs` builds each new view from stored records and run events. It never assumes that a command
succeeded.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.card.demo import Demo
from scenarios.card.questions import Questions
from scenarios.records.outcome import Outcome, variant_name
from scenarios.watch.differences import Differences, bad_in_both_runs, compare_runs
from scenarios.watch.messages import AS_PLANNED, NO_FAULT
from scenarios.watch.run_view import RunView
from tui.modes.incidents.process_order import ordered_processes
from tui.state import ModeView

SIDES = ("broken", "canonical")
EXPECTED = {"broken": "FAIL", "canonical": "PASS"}  # verdicts of a pair that reproduces the incident and its fix
COMPARISON_PANE = 6  # position on the run screen; panes 1 and 2 are the run panels
RUN_OVERHEAD_S = 1.5  # typical overhead of starting servers and processes and running the oracle


class CatalogEntry(msgspec.Struct, frozen=True):
    """An entry in the incident catalog.

    Attributes:
        built: Whether the incident is implemented.
        n: The incident's number in the catalog.
        last: The latest verdict of each variant.
        errors: For each variant, why a later run ended without a verdict.
        wrong: The spec's validation error, if any.
    """

    n: int
    slug: str
    family: str
    mechanism: str
    title: str
    built: bool
    last: dict[str, str] = {}
    errors: dict[str, str] = {}
    wrong: str = ""


class Toggle(msgspec.Struct, frozen=True):
    """A setting from the incident spec.

    Attributes:
        hot: Whether it can change during a run.
        formerly: Maps old value names, as found in stored runs, to current ones.
        late: What the fixed value cannot repair when it is set mid-run.
    """

    name: str
    values: tuple[str, ...]
    broken: str
    canonical: str  # the value in the fixed variant
    hot: bool
    help: str
    formerly: dict[str, str] = {}
    late: str = ""

    def following(self, now: str, tried: str = "") -> tuple[str, ...]:
        """Return all values in cycle order after `now`. The fixed value follows `tried`, or else the broken value."""
        first = (tried,) if tried in self.values and tried != self.canonical else (self.broken,)
        values = tuple(dict.fromkeys((*first, self.canonical, *self.values)))
        place = values.index(now) + 1 if now in values else 0
        return (*values[place:], *values[:place])


class IncidentCard(msgspec.Struct, frozen=True):
    """The parts of an incident spec that the screens use."""

    slug: str
    n: int
    title: str
    built: bool
    parts: tuple[tuple[str, str, tuple[str, ...]], ...]  # key, heading, paragraphs
    toggles: tuple[Toggle, ...] = ()
    lesson: str = ""
    mistake: str = ""  # the root cause
    window: str = ""  # description of the vulnerable window
    alone: bool = False  # too timing-sensitive to run both variants in parallel
    wrong: str = ""  # the spec's validation error
    watch: tuple[str, ...] = ()  # symptoms of the broken run
    deeds: tuple[str, ...] = ()  # the distinct fault kinds of the broken run
    questions: Questions = Questions()
    happened: tuple[str, ...] = ()  # real-world occurrences
    demo: Demo | None = None  # presentation settings
    rule: str = ""  # the violation rule that defines the incident
    cure: tuple[str, ...] = ()  # the measured minimal fix, as NAME=VALUE

    @property
    def solution(self) -> tuple[str, ...]:
        """The fixed values of the settings that differ between the variants, as NAME=VALUE."""
        return tuple(
            f"{toggle.name}={toggle.canonical}" for toggle in self.toggles if toggle.broken != toggle.canonical
        )

    def missing_fix(self, shown: Outcome) -> list[str]:
        """Return the settings of the minimal fix that a run lacked."""
        actual = {f"{name}={value}" for name, value in shown.toggles.items()}
        return [setting for setting in self.cure if setting not in actual]

    def why_not_comparable(self, broken: Outcome, canonical: Outcome) -> str:
        """Return what, apart from the variant, could explain different verdicts, or "" if the runs are comparable."""
        if broken.seed != canonical.seed:
            return f"different seeds ({broken.seed} and {canonical.seed})"
        if broken.scale != canonical.scale:
            return f"different time scales (×{broken.scale:g} and ×{canonical.scale:g})"
        if broken.by_hand != canonical.by_hand:
            return f"the {'broken' if broken.by_hand else 'fixed'} run was modified manually"
        for side, outcome in zip(SIDES, (broken, canonical), strict=True):
            for toggle in self.toggles:
                actual = outcome.toggles.get(toggle.name, "")
                if toggle.formerly.get(actual, actual) != getattr(toggle, side):
                    return f"the {variant_name(side)} run had {toggle.name}={actual}"
        return ""


class IncidentView(ModeView, frozen=True):
    """The catalog and the state of one incident.

    Attributes:
        listed: The catalog.
        card: The selected incident.
        runs: The latest run of each side.
        going: The sides that are running.
        waiting: The sides that are queued.
        chosen: For each side, the settings changed for its next run.
        by_hand: The sides whose faults the user injects.
        ours: The directories of runs started in this session.
        differences: The comparison of `pair`.
        elsewhere: Another incident that is running while this one is selected.
        expected_s: Each side's expected workload duration, from its last run here or else from the spec.
        read: Whether stored runs have been read.
        as_card: The violation count of the latest broken run with default settings.
    """

    listed: tuple[CatalogEntry, ...] = ()
    card: IncidentCard | None = None
    runs: dict[str, RunView] = {}
    going: tuple[str, ...] = ()
    waiting: tuple[str, ...] = ()
    chosen: dict[str, dict[str, str]] = {}
    by_hand: tuple[str, ...] = ()
    ours: frozenset[str] = frozenset()
    differences: Differences | None = None
    elsewhere: IncidentView | None = None
    expected_s: dict[str, float] = {}
    read: bool = False
    as_card: int = 0

    @property
    def slug(self) -> str:
        return self.card.slug if self.card is not None else ""

    @property
    def busy(self) -> bool:
        """Whether a run of this incident is in progress or queued."""
        return bool(self.going or self.waiting)

    def accepts_commands(self, side: str) -> bool:
        """Return whether a side's run accepts commands. It stops accepting them when its workload ends."""
        run = self.runs.get(side)
        return side in self.going and not (run is not None and (run.over or run.phase == "ending"))

    @property
    def is_shutting_down(self) -> bool:
        """Whether all active runs have finished and are only shutting down."""
        return (
            bool(self.going)
            and not self.waiting
            and all(side in self.runs and self.runs[side].over for side in self.going)
        )

    @property
    def asks(self) -> bool:
        """Whether a manual run is frozen and waiting for input."""
        return any(self.runs[side].asks for side in self.going if side in self.runs)

    @property
    def untried(self) -> bool:
        """Whether the incident has no stored, active or queued run."""
        return self.read and self.card is not None and self.card.built and not (self.runs or self.busy)

    @property
    def expected_both_s(self) -> float:
        """The expected time to run both sides to their verdicts, or 0 if unknown."""
        each = [self.expected_s.get(side, 0.0) for side in SIDES]
        if self.card is None or not all(each):
            return 0.0
        return sum(each) + len(each) * RUN_OVERHEAD_S if self.card.alone else max(each) + RUN_OVERHEAD_S

    def left_s(self, side: str) -> float:
        """Return a side's expected remaining time, or 0 if unknown."""
        run = self.runs.get(side)
        return max(
            0.0,
            self.expected_s.get(side, 0.0)
            - (run.workload_elapsed_s if run is not None and side in self.going else 0.0),
        )

    @property
    def answers_to_repeat(self) -> tuple[str, ...] | None:
        """The manual broken run's answers to repeat on both sides, or None to use the spec's faults.

        Skipping every fault is not repeated, because comparing two healthy runs shows nothing.
        """
        run = self.runs.get("broken")
        answers = run.answers if run is not None else ()
        return None if {*answers} in (set(), {AS_PLANNED}, {NO_FAULT}) else answers

    @property
    def running(self) -> IncidentView | None:
        """The view of the running incident, selected or not."""
        return self if self.busy else self.elsewhere

    def is_from_earlier_session(self, side: str) -> bool:
        """Return whether a side's displayed run is from an earlier session."""
        run = self.runs.get(side)
        return run is not None and run.opened is not None and run.opened.run_dir not in self.ours

    @property
    def pair(self) -> tuple[Outcome, Outcome] | None:
        """The broken and fixed outcomes, if they are comparable and both or neither are from this session."""
        broken, fixed = (self.runs[side].outcome if side in self.runs else None for side in SIDES)
        if (
            broken is None
            or fixed is None
            or self.card is None
            or self.is_from_earlier_session("broken") != self.is_from_earlier_session("canonical")
        ):
            return None
        if len({{*self.runs[side].answers} == {NO_FAULT} for side in SIDES}) > 1:
            return None  # only one run skipped its faults
        return None if self.card.why_not_comparable(broken, fixed) else (broken, fixed)

    @property
    def mixed(self) -> bool:
        """Whether the displayed runs differ in seed or time scale, or only one is from this session."""
        shown = {side: run.opened for side, run in self.runs.items() if run.opened is not None}
        return (
            len({(opened.seed, opened.scale, self.is_from_earlier_session(side)) for side, opened in shown.items()}) > 1
        )

    def settings(self, side: str) -> dict[str, str]:
        """Return the settings of a side's active run, or else of its next run."""
        if self.accepts_commands(side) and side in self.runs and self.runs[side].toggles:
            return self.runs[side].toggles
        return {
            toggle.name: self.chosen.get(side, {}).get(toggle.name, getattr(toggle, side)) for toggle in self.toggles
        }

    def next_values(self, toggle: Toggle, side: str) -> tuple[str, ...]:
        """Return the values that `t` cycles through. The fixed value comes next after another value was tried."""
        tried = "" if self.accepts_commands(side) else self.shown_settings(side).get(toggle.name, "")
        return toggle.following(self.settings(side).get(toggle.name, toggle.broken), tried)

    def shown_settings(self, side: str) -> dict[str, str]:
        """Return the displayed run's settings, the requested ones while it starts, or else the defaults."""
        run = self.runs.get(side)
        if run is not None and run.toggles:
            return run.toggles
        if side in (*self.going, *self.waiting):
            return self.settings(side)
        return {toggle.name: getattr(toggle, side) for toggle in self.toggles}

    def changed_settings(self) -> dict[str, tuple[str, str]]:
        """Map each setting that differs between the two displayed runs to its broken and fixed values."""
        broken, fixed = (self.shown_settings(side) for side in SIDES)
        return {name: (value, fixed[name]) for name, value in broken.items() if fixed.get(name, value) != value}

    def tried(self, side: str) -> bool:
        """Return whether a side's changed settings have already been run."""
        run = self.runs.get(side)
        return side in self.chosen and run is not None and run.over and self.settings(side) == run.toggles

    def seed_to_keep(self, sides: Sequence[str]) -> int:
        """Return the seed that keeps the next run of `sides` comparable, or 0 if any seed will do.

        This is the seed of the other side's run, or of the same side's run before a setting was changed. Only runs of
        this session count.
        """
        modified = len(sides) == 1 and self.settings(sides[0]) != self.shown_settings(sides[0])
        compared = [*(side for side in self.runs if side not in sides), *(sides if modified else ())]
        seeds = (
            run.opened.seed
            for side in compared
            if (run := self.runs.get(side)) and run.opened and not self.is_from_earlier_session(side)
        )
        return next(seeds, 0)

    def manual_partial_fix(self, side: str, toggle: str) -> dict[str, str]:
        """Return the parts of the fix that a manual run had, to carry over when `toggle` is also part of the fix."""
        run = self.runs.get(side)
        minimal_fix = dict(setting.split("=", 1) for setting in self.card.cure) if self.card is not None else {}
        if run is None or not run.over or not run.answers or self.chosen.get(side) or toggle not in minimal_fix:
            return {}
        return {name: value for name, value in minimal_fix.items() if run.toggles.get(name) == value}

    def late_fix(self, run: RunView) -> tuple[str, str]:
        """Return a fix that was set mid-run and its limitation: ("ttl=2s", "holds taken before never expire")."""
        set_mid_run = {fault.target for fault in run.faults if fault.do == "set"}
        for toggle in self.toggles:
            setting = f"{toggle.name}={toggle.canonical}"
            if toggle.late and setting in set_mid_run and run.toggles.get(toggle.name) == toggle.canonical:
                return setting, toggle.late
        return "", ""

    def processes(self, side: str) -> tuple[str, ...]:
        """Return the process names of the displayed run, in lane order."""
        return tuple(process.name for process in ordered_processes(self.runs[side])) if side in self.runs else ()

    def editors(self, side: str) -> tuple[str, ...]:
        """Return the processes of the displayed run that the user can type into."""
        opened = self.runs[side].opened if side in self.runs else None
        return tuple(member.name for member in opened.processes if member.editor) if opened is not None else ()

    @property
    def toggles(self) -> tuple[Toggle, ...]:
        return self.card.toggles if self.card is not None else ()

    def urgent_parts(self) -> tuple[object, ...]:
        runs = tuple((side, tuple(run.processes)) for side, run in self.runs.items())
        return self.card, runs, self.differences is None


EMPTY_INCIDENT_VIEW = IncidentView()


def with_differences(view: IncidentView) -> IncidentView:
    """Return the view with `differences`, `as_card` and each run's fault effects recomputed."""
    shown = view.runs["broken"].outcome if "broken" in view.runs else None
    if (
        shown is not None
        and not shown.by_hand
        and all(shown.toggles.get(toggle.name) == toggle.broken for toggle in view.toggles)
    ):
        view = msgspec.structs.replace(view, as_card=shown.violations.count)
    if view.pair is None:
        return msgspec.structs.replace(view, differences=None)
    broken, fixed = (view.runs[side] for side in SIDES)
    alike = bad_in_both_runs(broken, fixed)
    runs = {side: msgspec.structs.replace(run, struck=alike) for side, run in view.runs.items()}
    return msgspec.structs.replace(
        view, runs=runs, differences=compare_runs(broken, fixed, view.card.cure if view.card else ())
    )
