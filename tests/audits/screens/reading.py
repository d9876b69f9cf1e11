"""Renders the real panes of each screen, in a wide terminal and at 80x24, and returns their text."""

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
_WIDE_SIZES = {"inspector": (109, 8)}  # one column, which ends before the node's events
# The room that each pane has in a terminal of 80x24, where it uses shorter wordings.
_SMALL_SIZES = {
    **dict.fromkeys(("title", "pulse"), (80, 1)),
    **dict.fromkeys(("narrator", "raftnarrator", "gossipnarrator", "faultnarrator", "phinarrator"), (80, 2)),
    **dict.fromkeys(("wave", "phipicture"), (80, 18)),
    "cards": (80, 13),
    "nodes": (78, 8),
    "phi": (38, 6),
    "story": (80, 4),
    "inspector": (72, 8),
    "raft_logs": (80, 14),
    "progress": (78, 7),
    "leaders": (80, 2),
    "faultlist": (80, 17),
    "philearning": (78, 16),
}
PANES = {
    "live": ("title", "pulse", "narrator", "cards", "nodes", "phi", "story", "inspector"),
    "raft": ("raftnarrator", "raft_logs", "progress", "leaders"),
    "gossip": ("gossipnarrator", "wave"),
    "faults": ("faultnarrator", "faultlist"),
    "detector": ("phipicture", "phinarrator", "philearning"),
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
    """Yield the text of each pane, and its text at 80x24 if that differs.

    `rng` chooses the selected node, and the pairs on the φ screen.
    """
    selected = rng.choice(list(view.nodes))
    for screen, panes in PANES.items():
        ui = UiState(screen=screen).with_mode_fields(LabState, selected_node=selected)
        for each in _choose_pairs(view, ui, rng) if screen == "detector" else [ui]:
            pair = tuple(selected_pair(view, each)) if screen == "detector" else (selected, selected)
            for pane in panes:
                sizes = (_WIDE_SIZES.get(pane, (WIDTH, HEIGHT)), _SMALL_SIZES[pane])
                texts = dict.fromkeys(_read_pane(view, each, pane, size) for size in sizes)
                yield from (Text(screen, pane, text, pair) for text in texts)


def _choose_pairs(view, ui, rng):
    """Return the UI in automatic mode, and with pairs chosen. Nodes that a fault has struck are more interesting."""
    faults = [each.fault for each in (*view.faults.values(), *view.past_faults)]
    struck = {node for fault in faults for node in fault.targets}
    pairs = list(permutations(view.nodes, 2))
    weights = [1 + 3 * (observer in struck) + 8 * (peer in struck) for observer, peer in pairs]
    chosen = dict.fromkeys(rng.choices(pairs, weights, k=CHOSEN_PAIRS))
    return [ui, *(ui.with_mode_fields(LabState, observer_node=each, selected_node=peer) for each, peer in chosen)]


def _read_pane(view, ui, pane, size):
    if pane == "cards":
        return _read_cards(view, ui, size)
    rows = import_module(LabMode.panes[pane]).rows(view, ui, *size)
    lines = [" ".join(_DRAWING.sub(" ", "".join(text for text, _ in row)).split()) for row in rows]
    separator = " " if pane.endswith("narrator") else "\n"
    return separator.join(filter(None, lines))


def _read_cards(view, ui, size):
    """Return each label's longest wording or, in a small picture, the longest that is drawn."""
    builder = LabSceneBuilder(view, ui)
    drawn = None
    if size[0] < WIDTH:
        drawn = "\n".join("".join(text for text, _ in row) for row in builder.draw(*size).rows)

    def word(owner, label, suffix=""):
        wordings = [each for each in label.wordings if each and (drawn is None or each in drawn)]
        return f"{owner} {' '.join(wordings[0].split())}{suffix}" if wordings else ""

    return "\n".join(filter(None, _list_labels(builder.build(), word)))


def _list_labels(scene, word):
    """Yield each label of the cluster picture after its owner's name. In the drawn rows, only its place tells that."""
    for group in scene.clients:
        yield from _list_client_labels(group, word)
    for side in scene.sides:
        for zone in side.zones:
            yield word(f"zone {' '.join(zone.nodes)}:", zone.heading)
        yield word(f"side {' '.join(node.id for node in side.nodes)}:", side.heading)
        for node in side.nodes:
            yield word(node.id, node.role, f" term {node.term}" if node.term else "")
            yield from (word(node.id, note) for note in (*node.notes, *node.tags))
            if node.receipt or node.lacks_rumor:
                yield f"{node.id} {'has rumor' if node.receipt else 'no rumor'}"
    for peer, opinions in scene.opinions:
        yield from (f"{each.observer} {'suspects' if each.suspects else 'trusts'} {peer}" for each in opinions)


def _list_client_labels(group, word):
    owner = f"clients {group.zone}"
    if group.problem:
        yield word(owner, group.problem)
    for kind, latency_us in (("write", group.write_us), ("read", group.read_us)):
        if latency_us is not None:
            yield f"{owner} {kind} {duration(latency_us)}"
    yield from (word(owner, part.label) for part in group.parts if part.duration_us)
