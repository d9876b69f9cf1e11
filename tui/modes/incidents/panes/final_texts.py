"""The comparison pane's excerpts of the final document in a collaborative editing incident.

Each editor process has its own copy of the document, and the copies diverge in the broken run. The pane shows the
part of each copy around the point of divergence, with one aligned line per distinct text. Characters that the fixed
run's text lacks are shown in reverse video.
"""

from __future__ import annotations

from collections.abc import Mapping

from scenarios.watch.differences import FinalTexts
from tui.modes.incidents.panes.texts import common_affix_lengths, differing_characters, spans_with_differences
from tui.state import Span
from tui.widgets.drawing.spans import ELLIPSIS, join_names

GAP = 2
WORD_MAX = 12  # an excerpt may end inside a longer word
CONTEXT_DIVISOR = 4  # about a quarter of a line shows the text before the divergence


def render_rows(final_texts: FinalTexts, width: int, label_cells: int) -> list[list[Span]]:
    """Render what was typed, then the broken run's texts, then the fixed run's."""
    broken = _names_by_text(final_texts.broken)
    fixed = _names_by_text(final_texts.fixed)
    names = [*final_texts.typed, *broken.values(), *fixed.values()]
    name_cells = max(map(len, names), default=0) + GAP
    max_width = width - label_cells - name_cells - 1
    offsets = _excerpt_offsets(broken, fixed, max_width // CONTEXT_DIVISOR)
    reference = next(iter(fixed), "")
    excerpts = {
        "typed": [(name, _excerpt(text, 0, max_width)) for name, text in final_texts.typed.items()],
        "broken": [(name, _excerpt(text, offsets[text], max_width, reference)) for text, name in broken.items()],
        "fixed": [(name, _excerpt(text, offsets[text], max_width, reference)) for text, name in fixed.items()],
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
    return {
        text: f"all {len(editors)}" if len(editors) == len(texts) > 1 else join_names(editors)
        for text, editors in names.items()
    }


def _excerpt_offsets(broken: Mapping[str, str], fixed: Mapping[str, str], context_width: int) -> dict[str, int]:
    """Map each text to the offset at which its excerpt starts, about `context_width` characters before the divergence.

    A fixed run's excerpt starts at the same words as the broken run's, or at the same offset if it lacks those words.
    """
    diverging_texts = broken if len(broken) > 1 else {**broken, **fixed}
    first = min(diverging_texts, default="")
    divergence, _ = common_affix_lengths(first, max(diverging_texts, default=""))
    begin = first.rfind(" ", 0, max(0, divergence - context_width)) + 1
    words = first[begin : first.rfind(" ", begin, divergence) + 1]
    fixed_offsets = {text: text.find(words) for text in fixed}
    return {
        **{text: offset if offset >= 0 else begin for text, offset in fixed_offsets.items()},
        **dict.fromkeys(broken, begin),
    }


def _excerpt(text: str, begin: int, max_width: int, reference: str | None = None) -> list[Span]:
    """Excerpt `text` from `begin`, highlighting characters that `reference` lacks and marking omissions."""
    before = ELLIPSIS if begin else ""
    after = ELLIPSIS if begin + max_width - len(before) < len(text.rstrip()) else ""
    end = min(len(text), begin + max_width - len(before) - len(after))
    if after and (blank := text.rfind(" ", max(begin, end - WORD_MAX), end)) > begin:
        end = blank + 1  # do not end in the middle of a word
    different = [False] * len(text) if reference is None else differing_characters(text, [reference])
    return [(before, "dim"), *spans_with_differences(text, different, begin, end), (after, "dim")]
