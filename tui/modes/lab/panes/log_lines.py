"""The lab's log as its lists show it: filtered, alike lines as one, and the line that is chosen.

Law 1: words of the filter must all occur, in any order and any case, in time, node, kind or text.
Law 2: a line is known by when it began: the choice stays with it, whatever is told meanwhile.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from cluster.core.types import Micros
from cluster.telemetry.view import ClusterView, LogLine, display_tag
from tui.modes.lab.panes.folding import CROWD_LEAST, Folded, folded
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.drawing.spans import clock

# When a line began, and which it is of those that began then.
Key = tuple[Micros, int]


def shown(view: ClusterView, ui: UiState) -> tuple[Folded, ...]:
    """All lines that the filter lets through, oldest first."""
    wanted = line_filter(view, ui)
    return folded(view.log if not ui.filter.split() else filter(wanted, view.log), crowd=len(view.nodes) >= CROWD_LEAST)


def line_filter(view: ClusterView, ui: UiState) -> Callable[[LogLine], bool]:
    """Whether the filter lets a line through."""
    words = ui.filter.lower().split()
    zero_us = view.lab.at_us if view.lab is not None else 0

    def wanted(line: LogLine) -> bool:
        text = f"{clock(line.at_us, zero_us)} {line.node} {line.kind} {display_tag(line.kind)} {line.text} #{line.fault}".lower()
        return all(word in text for word in words)

    return wanted


def line_keys(lines: Sequence[Folded]) -> list[Key]:
    """What each line is known by."""
    met = Counter[Micros]()
    keys = []
    for line in lines:
        keys.append((line.first_us, met[line.first_us]))
        met[line.first_us] += 1
    return keys


def chosen(lines: Sequence[Folded], ui: UiState) -> int:
    """The place of the chosen line: the newest while the list follows; the next older one where it is not there any more."""
    state = ui.of(LabState)
    if ui.follow or not lines:
        return len(lines) - 1
    keys = line_keys(lines)
    if state.line in keys:
        return keys.index(state.line)
    return max((place for place, key in enumerate(keys) if key <= state.line), default=0)


def line_moved_to(lines: Sequence[Folded], ui: UiState, by: int) -> Key | None:
    """The line `by` places on; None: behind the newest, where the list follows again. From there the newest comes first."""
    place = (len(lines) if ui.follow else chosen(lines, ui)) + by
    return line_keys(lines)[max(0, place)] if place < len(lines) else None
