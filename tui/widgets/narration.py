"""Lays out the narration: the sentences below the panes that describe what is happening."""

import re
from collections.abc import Iterator, Sequence

from tui.state import Row, UiState
from tui.widgets.drawing.spans import wrap_to_rows

ROWS_MAX = 2
ROWS_MAX_PRESENTING = 4


def wrap_narration(text: str, style: str, ui: UiState, width: int, height: int) -> list[Row]:
    """Wrap `text` into two rows, or four bold rows in presentation mode. Drop the last sentences if needed."""
    lines_max = _lines_max(ui, height)
    return wrap_to_rows(
        _leading_sentences_that_fit(text, width, lines_max),
        width - 1,
        f"{style}+bold" if ui.presenting else style,
        " ",
        lines_max=lines_max,
    )


def fits_narration(text: str, ui: UiState, width: int, height: int) -> bool:
    """Return whether `wrap_narration` would show all of `text`."""
    return _fits(text, width, _lines_max(ui, height))


def append_ending(text: str, endings: Sequence[str], ui: UiState, width: int, height: int) -> str:
    """Append the first of `endings` that fits. If none does, drop the last sentences of `text` to make room."""
    for prefix in _list_leading_sentences(text):
        for ending in endings:
            if fits_narration(f"{prefix} {ending}", ui, width, height):
                return f"{prefix} {ending}"
    return text


def _lines_max(ui: UiState, height: int) -> int:
    return max(1, min(ROWS_MAX_PRESENTING if ui.presenting else ROWS_MAX, height))


def _fits(text: str, width: int, lines_max: int) -> bool:
    return len(wrap_to_rows(text, width - 1, "", " ", lines_max=lines_max + 1)) <= lines_max


def _leading_sentences_that_fit(text: str, width: int, lines_max: int) -> str:
    """Return the leading sentences that fit, or all of `text` if not even the first does."""
    return next((prefix for prefix in _list_leading_sentences(text) if _fits(prefix, width, lines_max)), text)


def _list_leading_sentences(text: str) -> Iterator[str]:
    """Yield `text`, and then ever fewer of its sentences, which end with `.` or `;`."""
    statements = re.split(r"(?<=[.;]) ", text)
    for kept in range(len(statements), 0, -1):
        prefix = " ".join(statements[:kept])
        yield f"{prefix[:-1]}." if prefix.endswith(";") else prefix
