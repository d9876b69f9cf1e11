"""Row 2 of the incident screens: every process of both runs, one sign each; once both are judged, their faults.

After a run with other settings than its card has: which, and what they came to.
"""

from __future__ import annotations

from collections import Counter

from scenarios.records.outcome import Outcome
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.fault_text import faults_in_words, texts_that_fit
from tui.modes.incidents.panes.run_status import NAMES, sign_of
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, grouped, width_of

BEHIND_BYTES = 64 * 1024  # less is what one look at the files leaves
ROOM_FOR_WORDS = 28  # beside the signs of one side
ALIKE = "▒ in both runs: "
MANY = 20  # processes: fewer are always shown one by one


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """One row."""
    if ui.screen == "incidents":
        return fit(
            [[(" ↑ ↓ select · enter open · b run broken · c run fixed · v run both", "dim")]],
            width,
            height,
            ascii=ui.ascii,
        )
    if view.pair is not None:
        broken = view.runs["broken"]
        alike = (
            _faults_that_fit(broken, width - len(ALIKE) - 1) if broken.faults else "no fault, only the settings differ"
        )
        return fit([[(f" {ALIKE}", "warn"), (alike, "text")]], width, height, ascii=ui.ascii)
    if not view.busy and (
        told := _changed_and_judged(view, ui, width) or _set_late(view, ui) or _not_met(view, ui, width)
    ):
        return fit([told], width, height, ascii=ui.ascii)
    spans: list[Span] = []
    shown = {side: view.runs[side] for side in SIDES if side in view.runs and view.runs[side].opened is not None}
    for side, run in shown.items():
        chosen = side == ui.of(IncidentState).side
        spans += [
            ("▸" if chosen else " ", "cursor" if chosen else ""),
            (f"{NAMES[side]} ", "title" if chosen else "dim"),
            ("[", "faint"),
        ]
        spans += _signs(run, ui, width // len(shown) - ROOM_FOR_WORDS)
        spans += [("]", "faint"), (f" {count(sum(run.counts.values()), 'record')} ", "dim")]
        if run.behind >= BEHIND_BYTES:
            spans.append((f"{run.behind // 1024} kB behind ", "warn"))
    nothing = (
        " starting a run"
        if view.busy
        else " the run stopped before it wrote any records"
        if view.runs
        else " no runs yet"
    )
    return fit([spans or [(nothing, "dim")]], width, height, ascii=ui.ascii)


def _faults_that_fit(run: RunView, room: int) -> str:
    """That there was another fault matters more than where one fell and how long it lasted, which the lanes show."""
    forms = [
        faults_in_words(run),
        faults_in_words(run, position=False),
        faults_in_words(run, position=False, length=False),
    ]
    return texts_that_fit(next((form for form in forms if len("; ".join(form)) <= room), forms[-1]), room)


def _changed_and_judged(view: IncidentView, ui: UiState, width: int) -> list[Span]:
    """Of the chosen side, else of the other one: "seeds one → each_rack: FAIL 28 → PASS, fixed"."""
    for side in sorted(SIDES, key=lambda side: side != ui.of(IncidentState).side):
        outcome = view.runs[side].outcome if side in view.runs else None
        if outcome is None or outcome.by_hand or outcome.verdict not in ("FAIL", "PASS"):
            continue
        had = {toggle.name: (getattr(toggle, side), outcome.toggles.get(toggle.name, "")) for toggle in view.toggles}
        turned = {name: values for name, values in had.items() if values[0] != values[1]}
        if turned:
            passed = outcome.verdict == "PASS"
            before = view.as_card if side == "broken" else 0
            came_to = outcome.verdict if passed else f"FAIL {grouped(outcome.violations.count)}"
            whose: Span = (f" {NAMES[side]} ", "title")
            result: list[Span] = [
                (f"FAIL {grouped(before)} → " if before else "", "bad"),
                (came_to, "good" if passed else "bad"),
                (f", {_what_that_shows(view, outcome)}" if before else "", "text"),
            ]
            return [whose, (f"{_settings_that_fit(turned, width - width_of([whose, *result]) - 2)}: ", "warn"), *result]
    return []


def _set_late(view: IncidentView, ui: UiState) -> list[Span]:
    """Why a run by hand failed although somebody set what cures it."""
    state = ui.of(IncidentState)
    run = view.runs.get(state.side)
    setting, late = view.set_late(run) if run is not None else ("", "")
    if not late or run is None or run.outcome is None or run.outcome.verdict != "FAIL":
        return []
    return [(f" {NAMES[state.side]} ", "title"), (f"{setting} ", "warn"), (f"was set mid-run: {late}", "text")]


def _not_met(view: IncidentView, ui: UiState, width: int) -> list[Span]:
    """Why a run by hand proves nothing although it did harm: the violations leave no room for that in the verdict's pane."""
    state = ui.of(IncidentState)
    outcome = view.runs[state.side].outcome if state.side in view.runs else None
    if outcome is None or not outcome.by_hand or outcome.verdict != "VACUOUS" or not outcome.violations.count:
        return []
    whose: list[Span] = [(f" {NAMES[state.side]} ", "title"), ("inconclusive. Not met: ", "warn")]
    room = width - width_of(whose) - 1
    missed = sorted((name for name, met in outcome.conditions().items() if not met), key=len)
    told = texts_that_fit(missed, room)
    if len(told) > room:
        told = f"{count(len(missed), 'condition')}, see VERDICT (tab)"
    return [*whose, (told, "text")] if missed else []


def _settings_that_fit(turned: dict[str, tuple[str, str]], room: int) -> str:
    """What they came to stands behind them, and is never cut: the panes have the settings, too."""
    both = ", ".join(f"{name} {before} → {after}" for name, (before, after) in turned.items())
    new = ", ".join(f"{name}={after}" for name, (_, after) in turned.items())
    return next((text for text in (both, new) if len(text) <= room), f"{len(turned)} settings changed")


def _what_that_shows(view: IncidentView, outcome: Outcome) -> str:
    """One pass is no cure where other runs took more than it had."""
    if outcome.verdict != "PASS":
        return "not fixed"
    lacking = view.card.missing_cure(outcome) if view.card is not None else []
    return "partial fix" if view.card is not None and 0 < len(lacking) < len(view.card.cure) else "fixed"


def _signs(run: RunView, ui: UiState, room: int) -> list[Span]:
    """One for each process; of more than there is room for, each sign once, with how many have it."""
    signs = [sign_of(process, run, ascii=ui.ascii) for process in ordered_processes(run)]
    if len(signs) <= max(room, MANY):
        return signs
    counted = Counter(signs).items()
    return [(f"{' ' if place else ''}{sign}{count}", style) for place, ((sign, style), count) in enumerate(counted)]
