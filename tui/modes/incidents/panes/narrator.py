"""One plain sentence or two about the incident: what is happening in its run, and why; in the end, what it came to.

Law 1: as for the lab's narrator: the most important thing that is true now, computed from what was told.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.core.types import SECOND
from scenarios.card.faults import ON_ANSWERS
from scenarios.card.view import rule_in_words
from scenarios.records.outcome import Outcome, fault_name, variant_name
from scenarios.watch.messages import NOTHING
from scenarios.watch.run_view import FaultSeen, RunView, is_open, position_to_window
from tui.modes.incidents.panes import manual_prompt
from tui.modes.incidents.panes.fault_text import ENDS, TOGETHER_NS, standing_now
from tui.modes.incidents.panes.run_status import PHASES, differing_toggles
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentCard, IncidentView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import duration, fit, grouped, listed
from tui.widgets.narration import wrapped_sentence

Sentence = tuple[str, str]
MISSED_MAX = 2
ON_TWO_ROWS = 150  # letters of 80 columns: what cures it goes before the names of the harm, which the verdict has
TOO_SHORT_MS = 300.0  # a fault that is over before its sentence is read: fifty of them would only flicker


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """At most two rows."""
    asking = next(
        (
            view.runs[side]
            for side in (ui.of(IncidentState).side, *view.going)
            if side in view.runs and view.runs[side].asks
        ),
        None,
    )
    if asking is not None and ui.screen == "run":
        return fit(manual_prompt.rows(view, asking, width), width, height, ascii=ui.ascii)
    return fit(wrapped_sentence(*sentence(view, ui), ui, width, height), width, height, ascii=ui.ascii)


def sentence(view: IncidentView, ui: UiState) -> Sentence:
    state = ui.of(IncidentState)
    card = view.card
    if ui.screen == "incidents":
        return _sentence_of_list(view, ui)
    if card is None:
        return "Loading the incident.", "dim"
    if card.wrong:
        return f"Invalid spec. {card.wrong}", "bad"
    if not card.built:
        return f"{card.slug} is not implemented yet; only its report is available.", "dim"
    unjudged = [side for side in view.going if side not in view.runs or view.runs[side].outcome is None]
    for side in sorted(unjudged, key=lambda side: side != state.side):
        if side in view.runs and view.runs[side].opened is not None:
            return going(view, side, view.runs[side])
    if unjudged or view.waiting:
        return "The run is starting.", "dim"
    return (
        (_next(view, card, state.side), "text")
        if _is_turned(view, state.side)
        else _sentence_after_runs(view, card, ui)
    )


def _is_turned(view: IncidentView, side: str) -> bool:
    """Whether somebody has turned a setting since the run that is shown."""
    return bool(view.chosen.get(side)) and view.settings(side) != view.shown_settings(side)


def _next(view: IncidentView, card: IncidentCard, side: str) -> str:
    """What the next run of a side will be, and the key that begins it."""
    settings = view.settings(side)
    turned = [
        f"{toggle.name}={settings[toggle.name]}"
        for toggle in card.toggles
        if settings[toggle.name] != getattr(toggle, side)
    ]
    what = f"uses {listed(turned)}" if turned else "uses the default settings again"
    if len(turned) == 1:
        what += ", with no other change"
    said = (
        f"The next {variant_name(side)} run {what}: press {'b' if side == 'broken' else 'c'} to run it, or v for both."
    )
    if len(turned) != 1:
        return said
    name = turned[0].partition("=")[0]
    does = next(toggle.help for toggle in card.toggles if toggle.name == name)
    return f"{said} {name}: {' '.join(does.split()).replace('; ', ', ').removesuffix('.')}."


def _sentence_of_list(view: IncidentView, ui: UiState) -> Sentence:
    chosen = next((line for line in view.listed if line.slug == ui.of(IncidentState).slug), None)
    if chosen is not None and view.asks:
        return f"{chosen.title}: frozen, waiting for you to choose a fault. Press enter to open it.", "warn"
    if chosen is not None and view.busy:
        return f"{chosen.title}: running. Press enter to open it.", "accent"
    if chosen is None:
        return "Each incident runs a broken and a fixed variant on real processes, under the same faults.", "dim"
    if chosen.wrong:
        return f"{chosen.title}: invalid spec. {chosen.wrong}", "bad"
    if not chosen.built:
        return f"{chosen.title}: not implemented yet; only its report is available.", "dim"
    if chosen.errors:
        side, why = next(iter(chosen.errors.items()))
        return f"{chosen.title}: the latest {variant_name(side)} run ended without a verdict. {why}", "warn"
    if chosen.last.get("broken") == "FAIL" and chosen.last.get("canonical") == "PASS":
        return f"{chosen.title}: the latest broken run failed and the latest fixed run passed.", "good"
    return f"{chosen.title}: press enter to open it, or v to run the broken and fixed variants.", "text"


def going(view: IncidentView, side: str, run: RunView, *, at_onset: bool = False) -> Sentence:
    """Describe what is happening in a run. `at_onset` omits the elapsed time of a fault that has only just begun."""
    name = variant_name(side)
    if not run.went_ns:
        return f"The {name} run is {PHASES.get(run.phase, 'in progress')}.", "dim"
    if run.phase == "ending":
        return "The workload has finished. After the processes exit, the oracle checks the records.", "dim"
    lasting = [fault for fault in run.faults if not fault.ended_ns and not 0 < (fault.ms or 0) < TOO_SHORT_MS]
    if lasting:
        return _sentence_of_fault(side, run, _telling(lasting), at_onset=at_onset)
    if is_open(run) and view.card is not None:
        return f"The vulnerable window is open: {view.card.window}.", "warn"
    if run.faults and run.faults[-1].step < 0:
        fault = run.faults[-1]
        fell = position_to_window(run, fault)
        return (
            f"{name}: manual action {fault_name(fault.do)} {fault.target}{f', {fell}' if fell else ''}. The run is marked as modified.",
            "warn",
        )
    if side in view.by_hand and not run.answers:
        return f"The {name} run will freeze at the point of the original fault and ask you what to inject.", "text"
    if run.answers and set(run.answers) == {NOTHING}:
        return f"You skipped the fault in the {name} run. Watch whether it fails anyway.", "text"
    return _what_to_watch(view, side) or f"The {name} run is in progress; its records are shown live.", "text"


def _telling(lasting: Sequence[FaultSeen]) -> FaultSeen:
    """The newest; of those that came with it the one that the card has first: the others only add to it."""
    newest = lasting[-1]
    together = [fault for fault in lasting if fault.step >= 0 and newest.landed_ns - fault.landed_ns <= TOGETHER_NS]
    return min(together, key=lambda fault: fault.step) if newest.step >= 0 else newest


def _what_to_watch(view: IncidentView, side: str) -> str:
    """What the card says of its broken run, as long as that is what runs."""
    if (
        side != "broken"
        or view.card is None
        or any(changed == "warn" for _, _, changed in differing_toggles(view, side))
    ):
        return ""
    return f"Watch: {'; '.join(text.removesuffix('.') for text in view.card.watch)}." if view.card.watch else ""


def _sentence_of_fault(side: str, run: RunView, fault: FaultSeen, *, at_onset: bool) -> Sentence:
    since_us = (run.now_ns - fault.landed_ns) // 1_000
    planned_us = round((fault.ms or 0) * 1_000)
    length = duration(since_us)
    if planned_us > since_us:
        total = duration(planned_us).replace(".0 s", " s")
        length = total if at_onset and since_us < SECOND else f"{length} of {total}"
    planned = run.opened.plan[fault.step] if run.opened is not None and 0 <= fault.step < len(run.opened.plan) else None
    fell = position_to_window(run, fault)
    reason = (
        planned.why.replace(": ", "; ").removesuffix(".") if planned is not None else ""
    )  # a colon stands before it, and what has no room goes whole
    why = f": {reason}" if reason else f", {fell}" if fell else ""
    hand = " (manual)" if fault.step < 0 else ""
    if fault.do in ON_ANSWERS:
        return f"{variant_name(side)}: {_what_happens_to_answers(fault)}{hand}, {fault.hits} so far{why}.", "warn"
    back = " Press r to restart it." if hand and fault.do in ENDS and not fault.ms else ""
    return f"{variant_name(side)}: {standing_now(run, fault)}{hand} for {length}{why}.{back}", "warn"


def _what_happens_to_answers(fault: FaultSeen) -> str:
    """Describe a response fault: "responses from payd to checkout are delayed by 1.5 s each"."""
    caller, _, called = fault.target.partition(" > ")
    deed = (
        f"delayed by {fault.ms / 1_000:g} s each"
        if fault.do == "hold_response" and fault.ms
        else "dropped after the requests execute"
    )
    return f"responses from {called} to {caller} are {deed}"


def _sentence_after_runs(view: IncidentView, card: IncidentCard, ui: UiState) -> Sentence:
    state = ui.of(IncidentState)
    outcomes = {side: run.outcome for side, run in view.runs.items() if run.outcome is not None}
    broken = outcomes.get("broken")
    canonical = outcomes.get("canonical")
    lost = {
        side: f"The {variant_name(side)} run ended without a verdict: {run.lost}."
        for side, run in view.runs.items()
        if run.lost
    }
    if lost and (state.side in lost or not outcomes):
        return lost.get(state.side, next(iter(lost.values()))), "bad"
    if broken is None and canonical is None:
        return _first_run_hint(view, card), "text"
    if view.pair is not None and [outcome.verdict for outcome in view.pair] == ["FAIL", "PASS"]:
        alike = "Under the same faults" if view.runs["broken"].faults else "With the same workload"
        said = f"{alike}, the broken run {_came_to(view.pair[0])} and the fixed run passed."
        return f"{said} Press t to change one setting, or v to rerun both.", "good"
    if view.pair is not None and view.pair[0].by_hand:
        each = {outcome.variant: _came_to(outcome) for outcome in view.pair}
        is_same = len({*each.values()}) == 1
        came_to = (
            f"both {each['broken']}"
            if is_same
            else " and ".join(f"the {variant_name(side)} run {came}" for side, came in each.items())
        )
        return (
            f"Applied to both runs: {listed(view.pair[0].deeds())}. Result: {came_to}. Press b or c to use the original faults.",
            "warn",
        )
    if view.pair is not None and (not_cured := _why_not_cured(view, *view.pair)) is not None:
        return not_cured
    canonical_only = canonical is not None and (
        broken is None or (view.earlier("broken") and not view.earlier("canonical"))
    )
    shown = canonical if canonical_only else broken
    assert shown is not None
    if shown.verdict == "VACUOUS":
        return _no_trial(view.runs[shown.variant], shown)
    if shown.verdict == "ERROR":
        return f"No verdict: {shown.why}", "bad"
    if shown.by_hand:
        return _sentence_by_hand(card, view.runs[shown.variant], shown), "warn"
    if turned := _changed_settings(card, shown):
        cures = shown.variant == "broken" and state.toggle in {
            setting.partition("=")[0] for setting in card.missing_cure(shown)
        }
        next_keys = (
            f"Press t to set {state.toggle}, then b to run."
            if cures
            else "Press tab, ↓ for another setting. Press v to run both."
        )
        return f"{_sentence_of_settings(view, card, shown, turned)} {next_keys}", "text"
    rules = listed(_rules(view.runs[shown.variant], shown), 3)
    came_to = f"{shown.verdict} with {_violations(shown.violations.count)}{f': {rules}' if rules else ''}"
    return f"{variant_name(shown.variant)}: {came_to}. Press v to run both variants with the same seed.", "text"


def _why_not_cured(view: IncidentView, broken: Outcome, canonical: Outcome) -> Sentence | None:
    """Of a pair whose broken side alone shows nothing; None where that one says enough."""
    if (broken.verdict, canonical.verdict) == ("FAIL", "VACUOUS"):
        said, style = _no_trial(view.runs["canonical"], canonical)
        return f"fixed: {said[0].lower()}{said[1:]}", style
    if canonical.verdict == "FAIL":
        failed = f"The fixed run {'also ' if broken.verdict == 'FAIL' else ''}{_came_to(canonical)}"
        return f"{failed}, which is unexpected: this machine may be overloaded. Press v to rerun both.", "warn"
    return None


def _sentence_by_hand(card: IncidentCard, run: RunView, shown: Outcome) -> str:
    """What somebody did, what that came to, and what v would do of it."""
    repeated = run.answers and {*run.answers} != {NOTHING}  # else v runs the card's own faults
    came_to = f"{shown.verdict} with {_violations(shown.violations.count)}"
    settled = replace(shown, toggles=shown.toggles | run.toggles)  # also while it stood still
    turned = _changed_settings(card, settled)
    done = manual_prompt.done(run)
    if shown.variant != "broken":
        again = ""
    elif not repeated:
        again = " Press v to run both variants with the original faults."
    elif turned:  # settings changed by hand are not repeated
        again = " Press v to repeat this in both runs, with default settings."
    else:
        again = " Press v to repeat this in both runs."
    if not done:
        return f"{came_to} after manual actions: {listed(shown.deeds())}.{again}"
    if not turned:
        return f"{done}: {came_to}.{again}"
    is_half = shown.variant == "broken" and shown.verdict == "FAIL" and card.missing_cure(settled)
    return f"With {turned}: {came_to}.{_still_needed(card, settled) if is_half else ''} {done}.{again}"


def _sentence_of_settings(view: IncidentView, card: IncidentCard, shown: Outcome, turned: str) -> str:
    """What these settings alone came to, which harm was left, and what it still takes."""
    broken = shown.variant == "broken"
    said = f"With only {turned}, the run" if broken else f"With {turned}, the fixed run"
    before = view.as_card if broken else 0
    if shown.verdict != "FAIL":
        lacking = card.missing_cure(shown) if broken else []
        elsewhere = f" A reliable fix also needs {listed(lacking, 3)}." if 0 < len(lacking) < len(card.cure) else ""
        return f"{said} passed{f' (before: {_violations(before)})' if before else ''}.{elsewhere}"
    rules = listed(_rules(view.runs[shown.variant], shown), 3)
    failed = f"{'still ' if 0 < before <= shown.violations.count else ''}{_came_to(shown)}"
    failed += f" instead of {grouped(before)}" if before > shown.violations.count else ""
    needed = _still_needed(card, shown) if broken else ""
    whole = f"{said} {failed}{f': {rules}' if rules else ''}.{needed}"
    return whole if len(whole) <= ON_TWO_ROWS or not needed else f"{said} {failed}.{needed}"


def _rules(run: RunView, shown: Outcome) -> list[str]:
    """What it violated, the most frequent first."""
    by_count = sorted(shown.violations.by_rule, key=lambda rule: -shown.violations.by_rule[rule])
    return [rule_in_words(run.view, rule) for rule in by_count]


def _still_needed(card: IncidentCard, shown: Outcome) -> str:
    """The rest of what is known to cure it; where that was not measured, what the canonical side has besides."""
    if lacking := card.missing_cure(shown):
        return (
            f" The fix also needs {listed(lacking, 3)}."
            if len(lacking) < len(card.cure)
            else f" The fix is {listed(lacking, 3)}."
        )
    besides = [
        f"{toggle.name}={toggle.canonical}"
        for toggle in card.toggles
        if shown.toggles.get(toggle.name) != toggle.canonical
    ]
    return f" The fixed variant also sets {listed(besides, 3)}." if besides else ""


def _no_trial(run: RunView, shown: Outcome) -> Sentence:
    """Why a run proves nothing."""
    if run.answers and set(run.answers) == {NOTHING} and shown.violations.count:
        harm = f"the run still had {_violations(shown.violations.count)}: {listed(_rules(run, shown), 3)}"
        why = "A verdict requires the fault: press v to run both variants with it."
        return f"You skipped the fault, and {harm}. {why}", "warn"
    if run.answers and set(run.answers) == {NOTHING}:
        return (
            "You skipped the fault, and the system looked healthy. Press v to run both variants with the fault.",
            "text",
        )
    if run.ran_out:
        return (
            "Inconclusive: the run timed out because this machine is busy. Press v to retry with more time.",
            "warn",
        )
    missed = listed([name for name, met in shown.conditions().items() if not met], MISSED_MAX)
    if shown.by_hand and (done := manual_prompt.done(run)):
        is_undone = (
            replace(run, faults=()).ran_out and not shown.violations.count
        )  # whoever would have done it was left dead
        came_to = (
            "the workload never finished, so the run is inconclusive" if is_undone else f"the run {_came_to(shown)}"
        )
        return f"{done}. Result: {came_to}. Press m to retry.", "text"
    again = "" if shown.by_hand else " Press v to retry."
    return f"The run is inconclusive. Conditions not met: {missed}.{again}", "warn"


def _came_to(outcome: Outcome) -> str:
    if outcome.verdict == "FAIL" or outcome.violations.count:
        return f"had {_violations(outcome.violations.count)}"
    return "passed" if outcome.verdict == "PASS" else "had no violations"


def _violations(number: int) -> str:
    return f"{grouped(number)} violation{'' if number == 1 else 's'}"


def _changed_settings(card: IncidentCard, outcome: Outcome) -> str:
    """The settings of a run that are not those of its variant: "fencing=on"."""
    settings = {toggle.name: getattr(toggle, outcome.variant) for toggle in card.toggles}
    return listed([f"{name}={value}" for name, value in outcome.toggles.items() if settings.get(name, value) != value])


def _first_run_hint(view: IncidentView, card: IncidentCard) -> str:
    """Before the first run: what one key would do, and how long that takes."""
    about = f" (about {view.expected_both_s:.0f} s)" if view.expected_both_s else ""
    by_hand = " Press m to inject the faults manually." if card.deeds else ""
    if not view.read:
        return "Looking for earlier runs."
    return f"No runs yet. Press enter to run both variants{about}, b for broken or c for fixed.{by_hand}"
