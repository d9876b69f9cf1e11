"""The sentence of the Faults screen, which says which fault hurt most."""

from cluster.telemetry.impact.builder import find_worst, is_schedule, list_main_faults
from cluster.telemetry.impact.model import Impact, Source
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words
from tui.modes.lab.panes.fault_selection import list_faults, name_fault
from tui.modes.lab.panes.faults.wording import describe_harm, list_numbers, summarize_harm
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.narration import fits_narration, wrap_narration

_NAME_WIDTH = 32
_VIOLATION = "A check failed, so the faults are not ranked: even one without an outage may have led to the violation."


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    cache = _get_cache(view.impact)
    is_violated = has_violation(view)
    key = (is_violated, ui.presenting, ui.ascii, width, height)
    if key not in cache:
        wordings = [_VIOLATION] if is_violated else _describe_worst(view)
        text = next((each for each in wordings if fits_narration(each, ui, width, height)), wordings[-1])
        drawn = wrap_narration(text, "bad" if is_violated else "text", ui, width, height)
        cache[key] = fit(drawn, width, height, ascii=ui.ascii)
    return cache[key]


@memoize_last
def _get_cache(impact: Impact) -> dict[object, list[Row]]:
    return {}


def has_violation(view: ClusterView) -> bool:
    return any(check.state == "violated" for check in view.checks.values())


def has_rivals(view: ClusterView) -> bool:
    """Return whether there are several faults to rank."""
    return sum(not is_schedule(fault.start) for fault in list_faults(view).values()) > 1


def list_worst_faults(view: ClusterView) -> list[int]:
    """Return the IDs of the faults that the sentence names as the worst."""
    if has_violation(view):
        return []
    return [each for each in list_main_faults(find_worst(view.impact)) if each in list_faults(view)]


def _describe_worst(view: ClusterView) -> list[str]:
    """Return wordings of the sentence, the most detailed first."""
    worst = find_worst(view.impact)
    faults = list_faults(view)
    main = list_worst_faults(view)
    if not main:
        return [_describe_no_harm(view.impact)]
    names = join_words([f"#{each} {name_fault(view, faults[each]).fitted(_NAME_WIDTH)}" for each in main])
    summary = summarize_harm(worst.harm).wordings[0]
    if len(worst.costs_us) == 1:
        tally = view.impact.tallies[main[0]]
        lead = f"{names} hurt most:" if has_rivals(view) else f"After {names}:"
        overlap = f" {list_numbers(tally.partners)} overlapped with part of it." if tally.partners else ""
        harms = (describe_harm(view, tally.total), summarize_harm(tally.total).wordings[0])
        return [f"{lead} {harm}.{overlap}" for harm in harms]
    if len(main) == 1:
        others = list_numbers(sorted(worst.costs_us.keys() - main))
        return [f"Worst: {summary}, during {names}. {others} overlapped with part of it."]
    caveat = "Any of them may have contributed."
    return [f"Worst: {summary}, while {each} overlapped. {caveat}" for each in (names, list_numbers(main))]


def _describe_no_harm(impact: Impact) -> str:
    if impact.is_undecided and impact.tallies:
        return "The clients have had to wait. Measuring whether that is an outage, or only slow responses…"
    if not any(tally.healthy_us for tally in impact.tallies.values()):
        return "No requests have been measured during a fault, so the faults are not ranked."
    if impact.meter.reading.source is Source.WORKLOAD:
        return "No harm to the clients has been measured: their requests have kept succeeding."
    return "No outage was seen. This run has no client statistics, so a short or partial one can be missed."
