"""The summary bar, which answers four questions: who leads, who is suspected, who has the rumor, and is the data safe.

Invariants:
- From 80 columns, every answer that the lab can give is shown. A narrow bar uses shorter wordings.
- The data is called safe only if every check passes, and a check has seen a client's operation succeed.
"""

from collections.abc import Sequence

from rich.cells import cell_len

from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.view import ClusterView
from tui.modes.lab.overview import Overview, build_overview
from tui.modes.lab.panes.reporters import shorten_name
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count, fit

_ANSWER_SPACING = 3  # a cell of padding on each end, and one between two answers
_NAMES_MAX = 4  # a longer list cannot be read at a glance
_NAME_WIDTH_MAX = 10  # in the shortest wording, so that a server's name cannot push out another answer


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    is_checked = "linearizable" in view.checks and view.checks["linearizable"].checked_count > 0
    safe = Label(("✓ data safe: all checks pass", "✓ data safe"), "good")
    safety = describe_doubt(view, is_checked=is_checked) or safe
    return render_answers([*describe_cluster(view, build_overview(view, ui)), safety], ui, width, height)


def describe_cluster(view: ClusterView, overview: Overview) -> list[Label]:
    """Return the answers that the lab's nodes can give."""
    answers = [_describe_leader(view, overview)] if overview.has_roles or overview.write_problem else []
    answers += [_describe_suspects(view, overview)] if overview.has_detector else []
    return [*answers, _describe_spread(overview)] if overview.has_gossip else answers


def render_answers(answers: Sequence[Label], ui: UiState, width: int, height: int) -> list[Row]:
    """Give each answer in turn the longest wording that leaves room for the others, and share the spare width."""
    answers = [answer.spelled_out() if ui.ascii else answer for answer in answers]
    texts = [answer.wordings[-1] for answer in answers]
    spare = width + 1 - sum(cell_len(text) + _ANSWER_SPACING for text in texts)
    for index, answer in sorted(enumerate(answers), key=lambda item: item[1].style == "dim"):
        text = answer.fitted(cell_len(texts[index]) + max(0, spare))
        spare -= cell_len(text) - cell_len(texts[index])
        texts[index] = text
    spans: list[Span] = []
    for index, (answer, text) in enumerate(zip(answers, texts, strict=True)):
        padding = max(0, 2 + (spare + index) // len(answers))
        style = answer.style if answer.style.startswith("badge") else f"{answer.style}+bold+tinted"
        spans += [Span(" "), Span(" " * (padding // 2) + text + " " * (padding - padding // 2), style)]
    return fit([spans[1:]], width, height, ascii=ui.ascii)


def _describe_leader(view: ClusterView, overview: Overview) -> Label:
    leaders = overview.nodes_in_state("leader")
    problem = overview.write_problem
    if not view.leader_terms and (not view.nodes or overview.nodes_in_state("starting")) and not view.faults:
        return Label(("◌ starting",), "dim")
    if not overview.has_roles:
        return Label((f"✗ {problem}", "✗ no writes"), "bad")
    if not leaders:
        if problem:
            return Label((f"✗ no leader, no writes: {problem}", "✗ no leader, no writes"), "bad")
        return Label(("▲ no leader",), "warn")
    names = " ".join(map(view.name_of, leaders))
    if len(leaders) > 1:
        full, short = f"★ {names} lead", f"★ {len(leaders)} leaders"
    elif term := overview.terms.get(leaders[0]):
        full, short = f"★ {names} leads term {term}", f"★ {shorten_name(names, _NAME_WIDTH_MAX)} t{term}"
    else:
        full, short = f"★ {names} leads", f"★ {shorten_name(names, _NAME_WIDTH_MAX)}"
    if problem:
        return Label((f"{full}, no writes: {problem}", f"{full}, no writes", f"{short}, no writes"), "bad")
    if stale := " ".join(map(view.name_of, overview.nodes_in_state("stale"))):
        return Label((f"{full}, ◆ {stale} stale", full, short), "leader")
    if zone := view.zones.zone_of(leaders[0]):
        return Label((f"{full} from {zone}", full, short), "leader")
    return Label((full, short), "leader")


def _describe_suspects(view: ClusterView, overview: Overview) -> Label:
    if overview.suspicions is None:
        return Label(("φ suspects not reported", "φ not reported"), "dim")
    if suspects := [view.name_of(node) for node, each in overview.suspicions.items() if each.is_majority]:
        wordings = [f"φ {_list_nodes(suspects)} suspected", f"φ {count(len(suspects), 'suspect')}"]
        if len(suspects) < len(overview.suspicions):  # the Phi screen may show the minority's other suspects
            wordings.insert(0, f"{wordings[0]} by most")
        return Label(tuple(wordings), "bad")
    if not overview.suspicions:
        return Label(("φ no suspects",), "dim")
    peers = _list_nodes([view.name_of(node) for node in overview.suspicions])
    observers = {observer for each in overview.suspicions.values() for observer in each.observers}
    who = view.name_of(observers.pop()) if len(observers) == 1 else "a minority"
    number = len(overview.suspicions)
    return Label((f"φ {who} suspects {peers}", f"φ {who} suspects {number}", f"φ {number} in doubt"), "warn")


def _list_nodes(names: Sequence[str]) -> str:
    return " ".join(names) if len(names) <= _NAMES_MAX else count(len(names), "node")


def _describe_spread(overview: Overview) -> Label:
    spread = overview.spread
    if spread is None:
        return Label(("○ no rumor yet", "○ no rumor"), "dim")
    if spread.is_withdrawn:
        return Label(("○ rumor withdrawn", "○ no rumor"), "dim")
    reached = len(spread.receipts)
    total = reached + len(spread.waiting)
    named = f"◉ {spread.noun} {spread.name}".rstrip()
    wordings = (
        f"{named} {'at' if spread.has_shrunk else 'reached'} {reached} of {total}",
        f"◉ {spread.noun} at {reached} of {total}",
        f"◉ {spread.noun} {reached}/{total}",
    )
    return Label(wordings, "warn" if spread.waiting else "good")


def describe_doubt(view: ClusterView, *, is_checked: bool) -> Label | None:
    """Say why the data cannot be called safe, if so. `is_checked` is whether a check has seen an operation succeed."""
    for state, short, style in (("violated", "✗ VIOLATION", "badge.bad"), ("unknown", "? safety unknown", "warn")):
        if names := [display_check(name) for name, check in view.checks.items() if check.state == state]:
            return Label((f"{short}: {', '.join(names)}", f"{short}: {names[0]}", short), style)
    return None if is_checked else Label(("? data not checked yet", "? not checked"), "dim")
