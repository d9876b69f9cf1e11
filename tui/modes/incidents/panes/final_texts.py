"""The final texts of collaborative editors in both runs, for the comparison pane.

All excerpts start at the same words, shortly before the broken run's texts diverge. Editors with identical texts share
a line. Characters that the fixed run's text lacks are shown in reverse video.
"""

from __future__ import annotations

from collections.abc import Mapping

from scenarios.watch.differences import Texts
from tui.modes.incidents.panes.texts import common_affix_lengths, differing_characters, spans_with_differences
from tui.state import Span
from tui.widgets.drawing.spans import ELLIPSIS, listed

GAP = 2
WORD_MAX = 12  # an excerpt may end inside a longer word
LEAD = 4  # about 1/LEAD of a line is context before the divergence


def rows_of(found: Texts, width: int, label_cells: int) -> list[list[Span]]:
    """Render what was typed, then the broken run's texts, then the fixed run's."""
    broken = _names_by_text(found.broken)
    canonical = _names_by_text(found.canonical)
    names = [*found.typed, *broken.values(), *canonical.values()]
    name_cells = max(map(len, names), default=0) + GAP
    room = width - label_cells - name_cells - 1
    begins = _excerpt_offsets(broken, canonical, room // LEAD)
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
    """Map each distinct text to a label for the editors that have it."""
    names: dict[str, list[str]] = {}
    for name, text in texts.items():
        names.setdefault(text, []).append(name)
    return {text: f"all {len(who)}" if len(who) == len(texts) > 1 else listed(who) for text, who in names.items()}


def _excerpt_offsets(broken: Mapping[str, str], canonical: Mapping[str, str], lead: int) -> dict[str, int]:
    """Map each text to the offset of its excerpt. A text that lacks the common words uses the broken run's offset."""
    diverging_texts = broken if len(broken) > 1 else {**broken, **canonical}
    first = min(diverging_texts, default="")
    divergence, _ = common_affix_lengths(first, max(diverging_texts, default=""))
    begin = first.rfind(" ", 0, max(0, divergence - lead)) + 1
    words = first[begin : first.rfind(" ", begin, divergence) + 1]
    places = {text: text.find(words) for text in canonical}
    return {**{text: place if place >= 0 else begin for text, place in places.items()}, **dict.fromkeys(broken, begin)}


def _excerpt(text: str, begin: int, room: int, right: str | None = None) -> list[Span]:
    """Excerpt `text` from `begin`, highlighting characters that `right` lacks and marking omissions."""
    before = ELLIPSIS if begin else ""
    after = ELLIPSIS if begin + room - len(before) < len(text.rstrip()) else ""
    end = min(len(text), begin + room - len(before) - len(after))
    if after and (blank := text.rfind(" ", max(begin, end - WORD_MAX), end)) > begin:
        end = blank + 1  # do not end in the middle of a word
    different = [False] * len(text) if right is None else differing_characters(text, [right])
    return [(before, "dim"), *spans_with_differences(text, different, begin, end), (after, "dim")]
