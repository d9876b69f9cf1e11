"""The Gossip screen's narration: how far the selected rumor has spread, and what stops it."""

from itertools import takewhile

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.queries.reach import Absence, Reach, measure_reach
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.overview import select_rumour
from tui.modes.lab.panes import hints, narrator
from tui.modes.lab.panes.gossip.epidemic import expect_delays
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, join_names

_NAMES_MAX = 3  # the picture has the names, and four reasons must fit in two rows
# What to say about one node, and about several.
_PREDICATES = {
    Absence.CUT_OFF: ("is cut off by the partition", "are cut off by the partition"),
    Absence.DOWN: ("is down", "are down"),
    Absence.PAUSED: ("is paused", "are paused"),
    Absence.NO_SOURCE: ("waits for a paused node that has it", "wait for a paused node that has it"),
    Absence.NOT_YET: ("has not received it yet", "have not received it yet"),
}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.lab is None or narrator.overrides_screen_narration(view):
        return narrator.rows(view, ui, width, height)
    rumour = select_rumour(view, ui)
    steps: tuple[hints.Step, ...] = (hints.START_RUMOUR,)
    if rumour is None:
        text, style = _predict(view, ui.mode_state(LabState).selected_node), ""
    else:
        reach = measure_reach(view, rumour)
        text, style = describe_reach(view, reach)
        if reach.holders and reach.missing and not reach.is_withdrawn:
            steps = (hints.RESTART,) if set(reach.missing.values()) == {Absence.DOWN} else (hints.HEAL,)
    if view.frozen:
        text, steps = f"The lab is frozen. {text}", (hints.RESUME,)
    return narrator.render_sentence(Span(text, style), hints.build_hints(steps, view, ui), view, ui, width, height)


def describe_reach(view: ClusterView, reach: Reach) -> Span:
    if reach.is_withdrawn:
        origin = reach.deliveries[0].node
        if origin not in view.nodes:
            return Span(f"The rumor was part of {origin}'s state, and is dropped because {origin} was forgotten.")
        return Span(f"The rumor is withdrawn: it was in {origin}'s state, and {origin} restarted with an empty one.")
    if not reach.holders:
        return Span("The rumor is lost: it was only in memory, and every node that had it has crashed.", "bad")
    if not reach.missing:
        return Span(_describe_completion(view, reach), "good")
    clauses = [
        f"{_name(nodes)} {wordings[len(nodes) > 1]}"
        for reason, wordings in _PREDICATES.items()
        if (nodes := [node for node, each in reach.missing.items() if each is reason])
    ]
    verb = "has" if len(reach.holders) == 1 else "have"
    return Span(f"{len(reach.holders)} of {len(view.nodes)} nodes {verb} the rumor: {'; '.join(clauses)}.", "warn")


def _describe_completion(view: ClusterView, reach: Reach) -> str:
    last = max((reach.deliveries[index] for index in reach.holders.values()), key=lambda each: each.at_us)
    if not last.sender:
        return f"{last.node} has the rumor, and there is no other node."
    text = f"All {len(view.nodes)} nodes have the rumor"
    partitioned = [*takewhile(lambda each: each.separated, reversed(view.connectivity))]  # its sides may have changed
    if len(view.sides) > 1 and partitioned and partitioned[-1].since_us > last.at_us:
        text += ", which spread before this partition"
    delay = duration(lab_duration_us(view, reach.began_us, last.at_us))
    if any(each.node == last.node and each is not last for each in reach.deliveries):
        return f"{text}. {last.node} lost it in a crash, and got it again from {last.sender}."
    return f"{text}. The last was {last.node}, which got it from {last.sender} after {delay}."


def _name(nodes: list[NodeId]) -> str:
    return join_names(sorted_by_number(nodes)) if len(nodes) <= _NAMES_MAX else str(len(nodes))


def _predict(view: ClusterView, origin: NodeId) -> str:
    delay = duration(expect_delays(view, view.latest_event_us, origin)[-1])
    return f"Without faults, a rumor should reach {count(len(view.nodes), 'node')} in about {delay}."
