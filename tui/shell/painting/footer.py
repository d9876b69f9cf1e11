"""Lays out the bottom rows of every screen: the key row, the recently pressed keys, and prompts.

The *key row* lists the available keys, as in `p Partition  i Isolate │ ? Help`. It never wraps: in a narrow terminal,
the least important keys are left out. A key that is temporarily disabled is drawn grey, and a key that the user can
never use is not listed.

A prompt is followed by its *preview*, which describes what the typed command would do.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

from rich.cells import cell_len

from cluster.text.wrapping import wrap
from tui.shell.keys import LOWEST_PRIORITY
from tui.shell.mode_set import ModeSet
from tui.state import PreviewLine, Prompt, Row, Span, UiState
from tui.widgets.drawing.spans import clip, first_cells, width_of

LAST_COMMAND_LABEL = "   last "

# Keys with a priority number up to this are essential. Labels are shortened until all essential keys fit.
MUST_FIT_PRIORITY = 2


GROUP_SEPARATOR = "│ "  # between groups, where there is room for it


class _KeyCandidate(NamedTuple):
    """A candidate for the key row.

    Attributes:
        priority: Keys with a lower number are kept first when the row is too narrow.
        group: The index of the key's group in the row.
        key_label: The key as displayed, such as "p" or "← →".
        labels: The alternative labels, longest first.
        allowed: False if the key is temporarily disabled.
    """

    priority: int
    name: str
    group: int
    key_label: str
    labels: tuple[str, ...]
    allowed: bool

    @property
    def text(self) -> str:
        return f"{self.key_label} {self.labels[0]}"


def key_rows(modes: ModeSet, ui: UiState, width: int) -> list[Row]:
    return [_lay_out_keys(modes, ui, width)[0]]


def action_at(modes: ModeSet, ui: UiState, width: int, column: int) -> str:
    """Return the name of the action at a column of the key row, or ""."""
    return next((name for name, columns in _lay_out_keys(modes, ui, width)[1].items() if column in columns), "")


def _lay_out_keys(modes: ModeSet, ui: UiState, width: int) -> tuple[Row, dict[str, range]]:
    """Lay out the current mode's keys. Return the row, and the columns of each action."""
    mode = modes.current(ui)
    footer = mode.footer(ui)
    for added in (other.shared_footer(ui) for other in modes.modes):
        footer = footer._replace(groups=(*footer.groups, *added.groups), labels={**footer.labels, **added.labels})
    scopes = mode.scopes(ui)
    keys = []
    for position, group in enumerate(footer.groups):
        for name, priority in group.items():
            action = modes.by_name.get(name)
            if action is not None and name not in footer.hidden and action.is_offered(ui, scopes):
                labels = footer.labels.get(name) or (action.label,)
                is_enabled = action.is_allowed(ui) and name not in footer.disabled
                keys.append(_KeyCandidate(priority, name, position, action.key_label, labels, is_enabled))
    return _fit_keys(tuple(keys), width, footer.always_separated)


@lru_cache(maxsize=16)
def _fit_keys(
    candidates: tuple[_KeyCandidate, ...], width: int, always_separated: bool
) -> tuple[Row, dict[str, range]]:
    """Keep the most important keys that fit. Return their row, and the columns of each action."""
    keys = list(candidates)
    while (
        any(len(key.labels) > 1 for key in keys)
        and _row_width([k for k in keys if k.priority <= MUST_FIT_PRIORITY], "") > width
    ):
        keys = [key._replace(labels=key.labels[1:] or key.labels) for key in keys]
    has_room = _row_width([key for key in keys if key.priority < LOWEST_PRIORITY], GROUP_SEPARATOR) <= width
    essential_keys_fit = (
        _row_width([key for key in keys if key.priority <= MUST_FIT_PRIORITY], GROUP_SEPARATOR) <= width
    )
    separator = GROUP_SEPARATOR if (always_separated and essential_keys_fit) or has_room else ""
    kept: list[_KeyCandidate] = []
    for key in sorted(keys):
        if _row_width([*kept, key], separator) <= width:
            kept.append(key)
    kept.sort(key=keys.index)
    spans: list[Span] = [Span(" ")]
    columns = {}
    for position, key in enumerate(kept):
        if separator and position and key.group != kept[position - 1].group:
            spans.append(Span(separator, "frame"))
        start = width_of(spans)
        columns[key.name] = range(start, start + len(key.text))
        if key.allowed:
            spans += [Span(key.key_label, "key"), Span(f" {key.labels[0]}  ", "dim")]
        else:
            spans.append(Span(f"{key.text}  ", "disabled"))
    return tuple(spans), columns


def _row_width(keys: Sequence[_KeyCandidate], separator: str) -> int:
    """Return the width of a row with these keys, without its trailing spaces."""
    if not keys:
        return 0
    groups = len({key.group for key in keys})
    return sum(len(key.text) + 2 for key in keys) + len(separator) * (groups - 1) - 1


def recent_key_rows(ui: UiState, width: int) -> list[Row]:
    """Return the row that shows an audience the most recent keys and their labels, oldest first."""
    spans: list[Span] = [Span(" keys", "dim")] if ui.pressed else []
    for pressed in ui.pressed:
        key, _, word = pressed.partition(" ")
        spans += [Span("   "), Span(key, "key"), Span(f" {word}" if word else "", "text")]
    return [clip(tuple(spans), width)]


def prompt_rows(prompt: Prompt, width: int, height: int) -> list[Row]:
    """Lay out a prompt with its caret and its preview in `height` rows."""
    if prompt.choices:
        return _menu_rows(prompt, width, height)
    label = f" {prompt.label}" + (" " if len(prompt.label) > 1 else "")  # no space after ":" and "/"
    line: list[Span] = [Span(label, "prompt")]
    if prompt.is_line:
        before, under, after = _split_at_caret(prompt, width - len(label) - 1)
        line += [Span(before, "prompt"), Span(under or " ", "prompt+caret"), Span(after, "prompt")]
    used = width_of(line)
    line.append(Span(" " * max(0, width - used), "prompt"))
    rows: list[Row] = [clip(tuple(line), width)]
    return [*rows, *_preview_rows(prompt.preview, width, height - 1)]


def _split_at_caret(prompt: Prompt, max_width: int) -> tuple[str, str, str]:
    """Return the text before, under and after the caret, scrolled so that the caret is within `max_width` cells."""
    under = prompt.value[prompt.caret :][:1]
    room = max_width - cell_len(under or " ")
    before = first_cells(prompt.value[: prompt.caret][::-1], room)[::-1]
    if before and len(before) < prompt.caret:
        before = "…" + before[1:]
    return before, under, first_cells(prompt.value[prompt.caret + 1 :], room - cell_len(before))


def _preview_rows(lines: Sequence[PreviewLine], width: int, height: int) -> list[Row]:
    """Lay out a preview in at most `height` rows."""
    if lines and lines[0].tone == "warning":
        # A leading warning gets the rows that it needs. Later lines that do not fit are dropped.
        lines = lines[: max(1, height + 1 - len(wrap(lines[0].text, max(8, width - 1))))]
    elif len(lines) > height > 0:
        # Join the lines that do not fit in the last row. A partition's preview has one line per side, and all sides
        # must stay visible.
        rest = lines[height - 1 :]
        tone = next((line.tone for line in rest if line.tone != "hint"), rest[0].tone)
        lines = [*lines[: height - 1], PreviewLine("   ".join(line.text for line in rest), tone)]
    shown = _wrap_into_spare_rows(lines[: max(0, height)], width - 1, height)
    return [clip((Span(f" {line.text}", "text" if line.tone == "hint" else "warn"),), width) for line in shown]


def preview_height(prompt: Prompt, width: int) -> int:
    """Return the number of rows that show a prompt's whole preview."""
    return sum(len(wrap(line.text, max(8, width - 1))) or 1 for line in prompt.preview)


def _wrap_into_spare_rows(lines: Sequence[PreviewLine], width: int, height: int) -> list[PreviewLine]:
    """Wrap the lines that are wider than `width`, from the top, as far as `height` rows allow."""
    spare = height - len(lines)
    shown: list[PreviewLine] = []
    for text, tone in lines:
        parts = _wrap_line(text, max(8, width), spare + 1) if cell_len(text) > width else [text]
        spare -= len(parts) - 1
        shown += [PreviewLine(part, tone) for part in parts]
    return shown


def _wrap_line(text: str, width: int, rows_max: int) -> list[str]:
    """Wrap a line into at most `rows_max` rows, and truncate the rest."""
    # Reduce wide gaps to single spaces if that avoids truncating the line.
    for candidate in (text, " ".join(text.split())):
        rows = wrap(candidate, width)
        if len(rows) <= rows_max:
            return rows
    return wrap(text, width, max_lines=rows_max, placeholder=" …")


def _menu_rows(prompt: Prompt, width: int, height: int) -> list[Row]:
    """Lay out a prompt that offers single-key choices, followed by its preview. Choices wrap if there is room."""
    heading = f" {prompt.label}  "
    spacious = "   ".join(f"{key} {label}" for key, label in prompt.choices)
    gap = "   " if len(heading) + len(spacious) <= width else "  "
    lines: list[list[Span]] = [[Span(heading, "prompt")]]
    for key, label in prompt.choices:
        used = sum(len(text) for text, _ in lines[-1])
        if used + len(f"{key} {label}") > width and len(lines) < height:
            lines.append([Span(" ", "prompt")])
        lines[-1] += [Span(key, "prompt+key"), Span(f" {label}{gap}", "prompt")]
    for spans in lines:
        spans[-1] = Span(spans[-1].text.rstrip(), "prompt")
        spans.append(Span(" " * max(0, width - sum(len(text) for text, _ in spans)), "prompt"))
    return [*(clip(tuple(spans), width) for spans in lines), *_preview_rows(prompt.preview, width, height - len(lines))]
