"""The comparison pane's excerpts of the final document in a collaborative editing incident.

Each editor process has its own copy of the document, and the copies diverge in the broken run.

The pane shows the part of each copy around the point of divergence, with one aligned line per distinct text. Characters
that the fixed run's text lacks are shown in reverse video. Above the excerpts, the pane shows what each user typed.
"""

from collections.abc import Collection, Mapping

from scenarios.watch.differences import FinalTexts
from tui.modes.incidents.panes.drawings.editor_texts import (
    common_affix_lengths,
    flag_differing_characters,
    highlight_differences,
)
from tui.state import Span
from tui.widgets.drawing.spans import ELLIPSIS, join_names

COLUMN_GAP = 2
WORD_LENGTH_MAX = 12  # an excerpt ends between words, unless the last word is longer than this
CONTEXT_DIVISOR = 4  # about a quarter of a line shows the text before the divergence


def render_final_texts(final_texts: FinalTexts, width: int, label_width: int) -> list[list[Span]]:
    """Render what was typed, then the broken run's texts, then the fixed run's."""
    broken = _editor_labels_by_text(final_texts.broken)
    fixed = _editor_labels_by_text(final_texts.fixed)
    names = [*final_texts.typed, *broken.values(), *fixed.values()]
    name_width = max(map(len, names), default=0) + COLUMN_GAP
    max_width = width - label_width - name_width - 1
    offsets = _excerpt_offsets(broken, fixed, max_width // CONTEXT_DIVISOR)
    reference = next(iter(fixed), "")
    excerpts = {
        "typed": [(name, _render_excerpt(text, 0, max_width)) for name, text in final_texts.typed.items()],
        "broken": [(name, _render_excerpt(text, offsets[text], max_width, reference)) for text, name in broken.items()],
        "fixed": [(name, _render_excerpt(text, offsets[text], max_width, reference)) for text, name in fixed.items()],
    }
    return [
        [
            Span(f"  {'' if number else label:<{label_width - 2}}", "heading"),
            Span(f"{name:<{name_width}}", "title"),
            *excerpt,
        ]
        for label, lines in excerpts.items()
        for number, (name, excerpt) in enumerate(lines)
    ]


def _editor_labels_by_text(text_by_editor: Mapping[str, str]) -> dict[str, str]:
    """Map each distinct text to a label for the editors that have it."""
    names: dict[str, list[str]] = {}
    for name, text in text_by_editor.items():
        names.setdefault(text, []).append(name)
    return {
        text: f"all {len(editors)}" if len(editors) == len(text_by_editor) > 1 else join_names(editors)
        for text, editors in names.items()
    }


def _excerpt_offsets(broken_texts: Collection[str], fixed_texts: Collection[str], context_width: int) -> dict[str, int]:
    """Map each text to the offset at which its excerpt starts.

    The broken run's excerpts start about `context_width` characters before the point of divergence. The fixed run's
    excerpts are aligned on the same words.
    """
    diverging_texts = broken_texts if len(broken_texts) > 1 else {*broken_texts, *fixed_texts}
    first = min(diverging_texts, default="")
    divergence, _ = common_affix_lengths(first, max(diverging_texts, default=""))
    begin = first.rfind(" ", 0, max(0, divergence - context_width)) + 1
    words = first[begin : first.rfind(" ", begin, divergence) + 1]
    # Look for the words with which the broken run's excerpts start. A text that lacks them uses the same offset.
    fixed_offsets = {text: text.find(words) for text in fixed_texts}
    return {
        **{text: offset if offset >= 0 else begin for text, offset in fixed_offsets.items()},
        **dict.fromkeys(broken_texts, begin),
    }


def _render_excerpt(text: str, start: int, max_width: int, reference: str | None = None) -> list[Span]:
    """Excerpt `text` from `start`, highlighting characters that `reference` lacks and marking omissions."""
    before = ELLIPSIS if start else ""
    after = ELLIPSIS if start + max_width - len(before) < len(text.rstrip()) else ""
    end = min(len(text), start + max_width - len(before) - len(after))
    if after and (blank := text.rfind(" ", max(start, end - WORD_LENGTH_MAX), end)) > start:
        end = blank + 1  # do not end in the middle of a word
    different = [False] * len(text) if reference is None else flag_differing_characters(text, [reference])
    return [Span(before, "dim"), *highlight_differences(text, different, start, end), Span(after, "dim")]
