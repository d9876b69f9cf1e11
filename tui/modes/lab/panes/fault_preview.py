"""Whom a key would hit, and what a cut would leave: computed before anything is asked.

Law 1: the target is what is marked, or else the cursor's node.
Law 2: the proposed cut is the most instructive one: the leader in the minority, so that a majority elects another.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.commands import Roster, parse, resolve
from cluster.commands.model import Cut, CutShape, Isolate, Throttle
from cluster.core.types import NodeId, sorted_by_number
from cluster.faults.plan import FaultPlan, LinkFault, sides_of
from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.state import PreviewLine, UiState, hints

NAMES_MAX = 12


def targets(view: ClusterView, ui: UiState) -> tuple[NodeId, ...]:
    """In reading order."""
    state = ui.of(LabState)
    marked = [node for node in state.marked if node in view.nodes]
    return tuple(sorted_by_number(marked)) or ((state.cursor,) if state.cursor in view.nodes else ())


def cut_text(ui: UiState, roster: Roster) -> str:
    """`partition … | rest`: the marked nodes against the others, or the leader's minority. Raises `UsageError` when there is none."""
    state = ui.of(LabState)
    if state.marked:
        side = tuple(sorted_by_number(state.marked))
    else:
        side = tuple(sorted_by_number(resolve(("minority",), roster))) or roster.nodes[:1]
    return f"partition {','.join(side)} | rest"


def preview(text: str, roster: Roster) -> tuple[PreviewLine, ...]:
    """What the line does not show by itself. Raises `UsageError`.

    Of a cut one line per side that would be: its letter, its nodes, and whether it keeps a quorum; if chance decides, who may be drawn.
    Of a rate all its digits: the `b` of `64kb/s` could be a bit or a byte."""
    command = parse(text)
    if isinstance(command, Throttle):
        return hints(f"limits each link to {command.bytes_per_s:,} bytes per second")
    if not isinstance(command, Cut | CutShape | Isolate):
        return ()
    if command.drawn:
        command.resolved(roster)
        return hints(f"'any' is chosen at random when the command runs, from {' '.join(roster.running)}")
    sides = _sides_after(text, roster)
    return tuple(
        _side_line(letter, side, roster) for letter, side in zip("ABCDEFGHIJKLMNOPQRSTUVWXYZ", sides, strict=False)
    )


def _sides_after(text: str, roster: Roster) -> tuple[tuple[NodeId, ...], ...]:
    pairs = {*roster.severed, *parse(text).resolved(roster).links_touched(roster)}
    links = tuple(LinkFault(source=a, target=b, cut=True) for a, b in sorted(pairs))
    return sides_of(FaultPlan(links=links), roster.nodes)


def _side_line(letter: str, side: Sequence[NodeId], roster: Roster) -> PreviewLine:
    voters = [node for node in side if node in roster.voters and node in roster.running]
    names = " ".join(f"{node}{'★' if node == roster.leader else ''}" for node in side[:NAMES_MAX])
    more = f" and {len(side) - NAMES_MAX} more" if len(side) > NAMES_MAX else ""
    count = f"{len(voters)} of {len(roster.voters)} voters"
    if len(voters) < roster.quorum:
        says = f"{count}: no quorum, cannot commit"
    elif roster.leader in side:
        says = f"{count}: quorum, keeps its leader"
    else:
        says = f"{count}: quorum, elects a new leader"
    return PreviewLine(f"{letter}  {names}{more}  {says}", "caution" if len(voters) < roster.quorum else "hint")
