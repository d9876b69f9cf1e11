"""What the incident screens know: the list, the incident that is looked at, and its two runs beside each other.

Law 1: frozen; `tui.modes.incidents.runs` makes the next one, from files and from what runs tell, and never from what was asked of them.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.card.demo import Demo
from scenarios.card.questions import Questions
from scenarios.records.outcome import Outcome, variant_name
from scenarios.watch.differences import Differences, differences, struck
from scenarios.watch.messages import HAPPENED, NOTHING
from scenarios.watch.run_view import RunView
from tui.modes.incidents.process_order import ordered_processes
from tui.state import ModeView

SIDES = ("broken", "canonical")
EXPECTED = {"broken": "FAIL", "canonical": "PASS"}  # of a pair that shows what it should
COMPARISON_PANE = 6  # of the run screen; the first two are the pictures of the sides
START_AND_VERDICT_S = 1.5  # what servers, processes and the judge usually take beside the work of a run


class Listed(msgspec.Struct, frozen=True):
    """A line of the list. `last`: variant -> its newest verdict; `errors`: variant -> why a run after that came to none.

    `wrong`: why its card cannot be used.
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
    """A toggle of the card. `hot`: it can be changed while a run goes on. `formerly`: earlier names of values, as older runs have them.

    `late`: what its canonical value no longer mends when it is set while a run goes on."""

    name: str
    values: tuple[str, ...]
    broken: str
    canonical: str
    hot: bool
    help: str
    formerly: dict[str, str] = {}
    late: str = ""

    def following(self, now: str, tried: str = "") -> tuple[str, ...]:
        """All its values, beginning behind the present one; behind the broken one, and one that was tried, comes the canonical one."""
        first = (tried,) if tried in self.values and tried != self.canonical else (self.broken,)
        values = tuple(dict.fromkeys((*first, self.canonical, *self.values)))
        place = values.index(now) + 1 if now in values else 0
        return (*values[place:], *values[:place])


class IncidentCard(msgspec.Struct, frozen=True):
    """What is known of one incident beforehand: (heading, lines) of its card, and its toggles."""

    slug: str
    n: int
    title: str
    built: bool
    parts: tuple[tuple[str, str, tuple[str, ...]], ...]  # key, heading, paragraphs
    toggles: tuple[Toggle, ...] = ()
    lesson: str = ""
    mistake: str = ""  # what goes wrong in its broken run, and why
    window: str = ""  # what it means that the window is open
    alone: bool = False  # its timers are too tight for another run beside it
    wrong: str = ""  # why its card cannot be used
    watch: tuple[str, ...] = ()  # what is to be seen in its broken run
    deeds: tuple[str, ...] = ()  # what its faults do, each once: what somebody at the keyboard may do in their place
    questions: Questions = Questions()
    happened: tuple[str, ...] = ()  # where, of late
    demo: Demo | None = None  # how it is told to a room
    rule: str = ""  # which of its violations are the incident
    cure: tuple[str, ...] = ()  # the least that was measured to cure it, as `TOGGLE=VALUE`

    @property
    def solution(self) -> tuple[str, ...]:
        """What makes the canonical variant: its values of the toggles in which the two differ."""
        return tuple(
            f"{toggle.name}={toggle.canonical}" for toggle in self.toggles if toggle.broken != toggle.canonical
        )

    def missing_cure(self, shown: Outcome) -> list[str]:
        """What a run lacked of the least that cures it."""
        had = {f"{name}={value}" for name, value in shown.toggles.items()}
        return [setting for setting in self.cure if setting not in had]

    def why_not_comparable(self, broken: Outcome, canonical: Outcome) -> str:
        """What forbids to lay the difference of two verdicts to the toggles; "" for two that can be compared."""
        if broken.seed != canonical.seed:
            return f"different seeds ({broken.seed} and {canonical.seed})"
        if broken.scale != canonical.scale:
            return f"different time scales (×{broken.scale:g} and ×{canonical.scale:g})"
        if broken.by_hand != canonical.by_hand:
            return f"the {'broken' if broken.by_hand else 'fixed'} run was modified manually"
        for side, outcome in zip(SIDES, (broken, canonical), strict=True):
            for toggle in self.toggles:
                had = outcome.toggles.get(toggle.name, "")
                if toggle.formerly.get(had, had) != getattr(toggle, side):
                    return f"the {variant_name(side)} run had {toggle.name}={had}"
        return ""


class IncidentView(ModeView, frozen=True):
    """`runs`: side -> its newest run. `going`: sides that run now, `waiting`: those that follow. `chosen`: side -> toggles set for the
    next run. `by_hand`: sides whose faults are left to the person at the keyboard. `ours`: directories of the runs of this session.
    `expected_s`: side -> for how long its next run will work, if it is like the last one here, or else as usual. `read`: its earlier runs
    were looked for. `elsewhere`: the incident that runs while this one is looked at. `as_card`: how often the newest broken run with the
    card's own settings failed."""

    listed: tuple[Listed, ...] = ()
    card: IncidentCard | None = None
    runs: dict[str, RunView] = {}
    going: tuple[str, ...] = ()
    waiting: tuple[str, ...] = ()
    chosen: dict[str, dict[str, str]] = {}
    by_hand: tuple[str, ...] = ()
    ours: frozenset[str] = frozenset()
    differences: Differences | None = None  # of `pair`
    elsewhere: IncidentView | None = None
    expected_s: dict[str, float] = {}
    read: bool = False
    as_card: int = 0

    @property
    def slug(self) -> str:
        return self.card.slug if self.card is not None else ""

    @property
    def busy(self) -> bool:
        """Whether a run of this incident goes on, or is to follow."""
        return bool(self.going or self.waiting)

    def goes_on(self, side: str) -> bool:
        """Whether its run takes orders: one whose work is over takes none, though it has still to be judged."""
        run = self.runs.get(side)
        return side in self.going and not (run is not None and (run.over or run.phase == "ending"))

    @property
    def leaves(self) -> bool:
        """Whether all is judged, and only processes have still to leave."""
        return (
            bool(self.going)
            and not self.waiting
            and all(side in self.runs and self.runs[side].over for side in self.going)
        )

    @property
    def asks(self) -> bool:
        """Whether a run of this incident stands still, and waits for somebody to decide."""
        return any(self.runs[side].asks for side in self.going if side in self.runs)

    @property
    def untried(self) -> bool:
        """Whether neither side has ever run here, nor is about to."""
        return self.read and self.card is not None and self.card.built and not (self.runs or self.busy)

    @property
    def expected_both_s(self) -> float:
        """From the key that runs both sides to their verdicts; 0 where that is not known."""
        each = [self.expected_s.get(side, 0.0) for side in SIDES]
        if self.card is None or not all(each):
            return 0.0
        return sum(each) + len(each) * START_AND_VERDICT_S if self.card.alone else max(each) + START_AND_VERDICT_S

    def left_s(self, side: str) -> float:
        """How long it has still to go, going by the last run here; 0 where that is not known."""
        run = self.runs.get(side)
        return max(
            0.0, self.expected_s.get(side, 0.0) - (run.worked_s if run is not None and side in self.going else 0.0)
        )

    @property
    def deeds_to_repeat(self) -> tuple[str, ...] | None:
        """What somebody decided in the broken run by hand, to be done to both sides. None: the card's own faults.

        Nothing at all is not done again: two healthy runs beside each other show nobody anything.
        """
        run = self.runs.get("broken")
        answers = run.answers if run is not None else ()
        return None if {*answers} in (set(), {HAPPENED}, {NOTHING}) else answers

    @property
    def running(self) -> IncidentView | None:
        """The incident that runs now, looked at or not."""
        return self if self.busy else self.elsewhere

    def earlier(self, side: str) -> bool:
        """Whether the run that is shown was there before this session."""
        run = self.runs.get(side)
        return run is not None and run.opened is not None and run.opened.run_dir not in self.ours

    @property
    def pair(self) -> tuple[Outcome, Outcome] | None:
        """Broken and canonical, where both are over, both of this session or neither, and nothing but the variant tells them apart."""
        broken, canonical = (self.runs[side].outcome if side in self.runs else None for side in SIDES)
        if (
            broken is None
            or canonical is None
            or self.card is None
            or self.earlier("broken") != self.earlier("canonical")
        ):
            return None
        if len({{*self.runs[side].answers} == {NOTHING} for side in SIDES}) > 1:
            return None  # one of them was spared its faults
        return None if self.card.why_not_comparable(broken, canonical) else (broken, canonical)

    @property
    def mixed(self) -> bool:
        """Runs stand beside each other that do not belong together: of other seeds or time scales, or only one of them of this session."""
        shown = {side: run.opened for side, run in self.runs.items() if run.opened is not None}
        return len({(opened.seed, opened.scale, self.earlier(side)) for side, opened in shown.items()}) > 1

    def settings(self, side: str) -> dict[str, str]:
        """As they stand in the run that goes on; else as the next run will have them."""
        if self.goes_on(side) and side in self.runs and self.runs[side].toggles:
            return self.runs[side].toggles
        return {
            toggle.name: self.chosen.get(side, {}).get(toggle.name, getattr(toggle, side)) for toggle in self.toggles
        }

    def next_values(self, toggle: Toggle, side: str) -> tuple[str, ...]:
        """What `t` may set it to, in this order: what cures comes next where a run has tried another value in vain."""
        tried = "" if self.goes_on(side) else self.shown_settings(side).get(toggle.name, "")
        return toggle.following(self.settings(side).get(toggle.name, toggle.broken), tried)

    def shown_settings(self, side: str) -> dict[str, str]:
        """As they stand, or stood, in the run that is shown; of one that begins, as it was asked for; without one, as the card has them."""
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
        """Whether the settings that are chosen for its next run are those of its last one: somebody knows by now what they come to."""
        run = self.runs.get(side)
        return side in self.chosen and run is not None and run.over and self.settings(side) == run.toggles

    def seed_to_keep(self, sides: Sequence[str]) -> int:
        """For the next run of these sides, so that only settings tell it from what it is compared with; 0: any will do.

        That of the side which stays, or of the run of the same side before a setting was turned, if this session ran it.
        """
        turned = len(sides) == 1 and self.settings(sides[0]) != self.shown_settings(sides[0])
        compared = [*(side for side in self.runs if side not in sides), *(sides if turned else ())]
        seeds = (
            run.opened.seed
            for side in compared
            if (run := self.runs.get(side)) and run.opened and not self.earlier(side)
        )
        return next(seeds, 0)

    def cure_begun(self, side: str, toggle: str) -> dict[str, str]:
        """What somebody has turned of the cure in a run by hand: it stays for the next one if that gets another part of the cure."""
        run = self.runs.get(side)
        cure = dict(setting.split("=", 1) for setting in self.card.cure) if self.card is not None else {}
        if run is None or not run.over or not run.answers or self.chosen.get(side) or toggle not in cure:
            return {}
        return {name: value for name, value in cure.items() if run.toggles.get(name) == value}

    def set_late(self, run: RunView) -> tuple[str, str]:
        """A setting that came while the run went on, and what it no longer mends: "ttl=2s", "holds taken before never expire"."""
        came = {fault.target for fault in run.faults if fault.do == "set"}
        for toggle in self.toggles:
            setting = f"{toggle.name}={toggle.canonical}"
            if toggle.late and setting in came and run.toggles.get(toggle.name) == toggle.canonical:
                return setting, toggle.late
        return "", ""

    def processes(self, side: str) -> tuple[str, ...]:
        """Of the run that is shown, as its lanes stand."""
        return tuple(process.name for process in ordered_processes(self.runs[side])) if side in self.runs else ()

    def editors(self, side: str) -> tuple[str, ...]:
        """Of the run that is shown: the processes in which somebody at the keyboard may write."""
        opened = self.runs[side].opened if side in self.runs else None
        return tuple(member.name for member in opened.processes if member.editor) if opened is not None else ()

    @property
    def toggles(self) -> tuple[Toggle, ...]:
        return self.card.toggles if self.card is not None else ()

    def urgent_parts(self) -> tuple[object, ...]:
        runs = tuple((side, tuple(run.processes)) for side, run in self.runs.items())
        return self.card, runs, self.differences is None


NOTHING_KNOWN = IncidentView()


def with_differences(view: IncidentView) -> IncidentView:
    """With what differs between its two runs, if they are a pair, and with how often the broken one failed as its card has it."""
    shown = view.runs["broken"].outcome if "broken" in view.runs else None
    if (
        shown is not None
        and not shown.by_hand
        and all(shown.toggles.get(toggle.name) == toggle.broken for toggle in view.toggles)
    ):
        view = msgspec.structs.replace(view, as_card=shown.violations.count)
    if view.pair is None:
        return msgspec.structs.replace(view, differences=None)
    broken, canonical = (view.runs[side] for side in SIDES)
    alike = struck(broken, canonical)
    runs = {side: msgspec.structs.replace(run, struck=alike) for side, run in view.runs.items()}
    return msgspec.structs.replace(
        view, runs=runs, differences=differences(broken, canonical, view.card.cure if view.card else ())
    )
