"""Renders the real panes of each screen, and returns their text."""

import re
from importlib import import_module
from itertools import permutations
from typing import NamedTuple

from tui.modes.lab.mode import LabMode
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.modes.lab.panes.live.topology import LabSceneBuilder
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.drawing.spans import duration

# Wide enough for the longest wordings, which make the most statements.
WIDTH = 150
HEIGHT = 19
_INSPECTOR_SIZE = (109, 8)  # one column, which ends before the node's events
PANES = {
    "live": ("title", "pulse", "narrator", "cards", "nodes", "phi", "story", "inspector"),
    "raft": ("raftnarrator", "raft_logs", "progress", "leaders"),
    "gossip": ("gossipnarrator", "wave"),
    "faults": ("faultnarrator", "faultlist"),
    "detector": ("phinarrator", "phipicture", "philearning"),
}
CHOSEN_PAIRS = 2  # on the φ screen at each time, besides the pair that it chooses itself
# Borders, bars, plots and arrows.
_DRAWING = re.compile("[─-▟▶▼▸◀•·■↑↓⠀-⣿]+")


class Text(NamedTuple):
    """A pane's text, with one line for each row. A narration is one line. `pair` is the (observer, peer) shown."""

    screen: str
    pane: str
    text: str
    pair: tuple = ()


def read_screens(view, rng):
    """Yield the text of each pane. `rng` chooses the selected node, and the pairs on the φ screen."""
    selected = rng.choice(list(view.nodes))
    for screen, panes in PANES.items():
        ui = UiState(screen=screen).with_mode_fields(LabState, selected_node=selected)
        for each in _choose_pairs(view, ui, rng) if screen == "detector" else [ui]:
            pair = tuple(selected_pair(view, each)) if screen == "detector" else (selected, selected)
            for pane in panes:
                yield Text(screen, pane, _read_pane(view, each, pane), pair)


def _choose_pairs(view, ui, rng):
    """Return the UI in automatic mode, and with pairs chosen. Nodes that a fault has struck are more interesting."""
    faults = [each.fault for each in (*view.faults.values(), *view.past_faults)]
    struck = {node for fault in faults for node in fault.targets}
    pairs = list(permutations(view.nodes, 2))
    weights = [1 + 3 * (observer in struck) + 8 * (peer in struck) for observer, peer in pairs]
    chosen = dict.fromkeys(rng.choices(pairs, weights, k=CHOSEN_PAIRS))
    return [ui, *(ui.with_mode_fields(LabState, observer_node=each, selected_node=peer) for each, peer in chosen)]


def _read_pane(view, ui, pane):
    if pane == "cards":
        return "\n".join(_list_labels(LabSceneBuilder(view, ui).build()))
    size = _INSPECTOR_SIZE if pane == "inspector" else (WIDTH, HEIGHT)
    rows = import_module(LabMode.panes[pane]).rows(view, ui, *size)
    lines = [" ".join(_DRAWING.sub(" ", "".join(text for text, _ in row)).split()) for row in rows]
    separator = " " if pane.endswith("narrator") else "\n"
    return separator.join(filter(None, lines))


def _list_labels(scene):
    """Yield each label of the cluster picture after its owner's name. In the drawn rows, only its place tells that."""
    for group in scene.clients:
        yield from _list_client_labels(group)
    for side in scene.sides:
        for zone in side.zones:
            yield f"zone {' '.join(zone.nodes)}: {' '.join(zone.heading.wordings[0].split())}"
        yield f"side {' '.join(node.id for node in side.nodes)}: {' '.join(side.heading.wordings[0].split())}"
        for node in side.nodes:
            yield f"{node.id} {node.role.wordings[0]}" + (f" term {node.term}" if node.term else "")
            yield from (f"{node.id} {note.wordings[0]}" for note in (*node.notes, *node.tags))
            if node.receipt or node.lacks_rumor:
                yield f"{node.id} {'has rumor' if node.receipt else 'no rumor'}"
    for peer, opinions in scene.opinions:
        yield from (f"{each.observer} {'suspects' if each.suspects else 'trusts'} {peer}" for each in opinions)


def _list_client_labels(group):
    owner = f"clients {group.zone}"
    if group.problem:
        yield f"{owner} {group.problem.wordings[0]}"
    for kind, latency_us in (("write", group.write_us), ("read", group.read_us)):
        if latency_us is not None:
            yield f"{owner} {kind} {duration(latency_us)}"
    yield from (
        f"{owner} {part.label.wordings[0]}" for part in group.parts if part.label.wordings[0] and part.duration_us
    )
