"""What several editors ended with on either side, a line each: which texts differ, and what the same words came to where all was well.

Law 1: every line begins at the same words, shortly before the texts of the broken side part: what stands below each other belongs together.
Law 2: who ended with the same text has one line; what the canonical side does not have is inverted.
"""

from __future__ import annotations

from collections.abc import Mapping

from scenarios.watch.differences import Texts
from tui.modes.incidents.panes.texts import differing_characters, same_ends, spans_with_differences
from tui.state import Span
from tui.widgets.drawing.spans import ELLIPSIS, listed

GAP = 2
LEAD = 4  # the part of a line that stands before where the texts part


def rows_of(found: Texts, width: int, label_cells: int) -> list[list[Span]]:
    """What was typed, then the texts of the broken side and those of the canonical one."""
    broken = _names_by_text(found.broken)
    canonical = _names_by_text(found.canonical)
    names = [*found.typed, *broken.values(), *canonical.values()]
    name_cells = max(map(len, names), default=0) + GAP
    room = width - label_cells - name_cells - 1
    begins = _beginnings(broken, canonical, room // LEAD)
    right = next(iter(canonical), "")
    excerpts = {
        "typed": [(name, _excerpt(text, 0, room)) for name, text in found.typed.items()],
        "broken": [(name, _excerpt(text, begins[text], room, right)) for text, name in broken.items()],
        "fixed": [(name, _excerpt(text, begins[text], room, right)) for text, name in canonical.items()],
    }
    return [
        [(f"  {'' if number else label:<{label_cells - 2}}", "heading"), (f"{name:<{name_cells}}", "title"), *excerpt]
        for label, lines in excerpts.items()
        for number, (name, excerpt) in enumerate(lines)
    ]


def _names_by_text(texts: Mapping[str, str]) -> dict[str, str]:
    """Each text once, with those who ended with it."""
    names: dict[str, list[str]] = {}
    for name, text in texts.items():
        names.setdefault(text, []).append(name)
    return {text: f"all {len(who)}" if len(who) == len(texts) > 1 else listed(who) for text, who in names.items()}


def _beginnings(broken: Mapping[str, str], canonical: Mapping[str, str], lead: int) -> dict[str, int]:
    """Law 1. By text, where its line begins; where one lacks the words in question, at the same character."""
    parting_texts = broken if len(broken) > 1 else {**broken, **canonical}
    first = min(parting_texts, default="")
    parting, _ = same_ends(first, max(parting_texts, default=""))
    begin = first.rfind(" ", 0, max(0, parting - lead)) + 1
    words = first[begin : first.rfind(" ", begin, parting) + 1]
    places = {text: text.find(words) for text in canonical}
    return {**{text: place if place >= 0 else begin for text, place in places.items()}, **dict.fromkeys(broken, begin)}


def _excerpt(text: str, begin: int, room: int, right: str | None = None) -> list[Span]:
    """So much of it from `begin` on, with what `right` does not have inverted, and a sign where something was left out."""
    before = ELLIPSIS if begin else ""
    after = ELLIPSIS if begin + room - len(before) < len(text.rstrip()) else ""
    end = min(len(text), begin + room - len(before) - len(after))
    different = [False] * len(text) if right is None else differing_characters(text, [right])
    return [(before, "dim"), *spans_with_differences(text, different, begin, end), (after, "dim")]
