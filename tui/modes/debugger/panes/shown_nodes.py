"""Which nodes have a column in the diagram, and in which order: by number, or by the sides of a cut.

Law 1: whoever has a part in the chosen row is shown.
Law 2: the order is that of the newest cut up to the chosen row, or else of the first one: columns do not change places within a cut.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from cluster.commands import parse
from cluster.commands.verbs.network import Cut, Isolate
from cluster.core.errors import UsageError
from cluster.core.raft.ready import MembershipChanged
from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.panes.lifelines import Columns, Sides
from tui.modes.debugger.view import DebugView, Future
from tui.state import UiState

ALL_UP_TO: Final = 9  # nodes: of more, only those that vote are shown, unless somebody wants all
_NEVER: Final = 1 << 62


def only_voters(view: DebugView, ui: UiState) -> bool:
    """Whether nodes without a vote are left out."""
    wanted = selection.moment(ui).voters
    return len(view.future.nodes) > ALL_UP_TO if wanted is None else wanted


def shown_at_first(future: Future) -> tuple[NodeId, ...]:
    """As long as nobody wants others."""
    voting = voters(future) if len(future.nodes) > ALL_UP_TO else frozenset()
    return tuple([node for node in future.nodes if node in voting]) or future.nodes


def columns(
    view: DebugView, ui: UiState, future: Future, first: int, width: int, involved: frozenset[NodeId]
) -> Columns:
    """Between cell `first` and `width`, for those that are shown. `involved`: in the chosen row."""
    shown = future.nodes
    cut = sides(view, ui, future)
    if only_voters(view, ui) and (voting := voters(future)):
        shown = tuple([node for node in shown if node in voting or node in involved])
    if cut is not None:
        shown = tuple(sorted(shown, key=cut.of))
    return lifelines.columns(shown, first, width, involved, len(future.nodes) - len(shown), cut)


def sides(view: DebugView, ui: UiState, future: Future) -> Sides | None:
    """By which columns are ordered (law 2). None: by number."""
    found = cuts(future) if selection.moment(ui).by_side else ()
    step = selection.step(view, ui)
    return next((cut for cut in reversed(found) if cut.began <= step), found[0] if found else None)


@lru_cache(maxsize=4)
def voters(future: Future) -> frozenset[NodeId]:
    """Who ever had a vote, as far as leaders have told it."""
    groups = [
        report.membership
        for turn in future.story.turns
        for report in turn.reports
        if isinstance(report, MembershipChanged)
    ]
    return frozenset([node for group in groups for node in (*group.voters, *group.outgoing)])


@lru_cache(maxsize=4)
def cuts(future: Future) -> tuple[Sides, ...]:
    """Those that have sides, the first one first."""
    happenings = future.story.happenings
    ends = {one.event.id: one.step for one in happenings if isinstance(one.event, FaultEnded)}
    return tuple(
        [
            Sides(one.step, ends.get(one.event.id, _NEVER), parts)
            for one in happenings
            if isinstance(one.event, FaultBegan) and (parts := _sides(one.event.text, future.nodes))
        ]
    )


def _sides(text: str, members: tuple[NodeId, ...]) -> tuple[tuple[NodeId, ...], ...]:
    """Of a fault, as it was recorded; none when it parts nobody."""
    try:
        fault = parse(text)
    except UsageError:
        return ()
    if isinstance(fault, Isolate):
        return (*((node,) for node in fault.targets), tuple([node for node in members if node not in fault.targets]))
    return fault.sides if isinstance(fault, Cut) else ()
