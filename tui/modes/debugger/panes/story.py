"""The STORY pane, which takes the place of WHY. It shows the story of the current branch's failure."""

from collections.abc import Iterator

from tui.modes.debugger.panes.selection import debugger_state
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, window_around, wrap_to_rows

_NumberedRow = tuple[int | None, Row]  # with the index of the story's line that it belongs to


def is_shown(view: DebugView, ui: UiState) -> bool:
    return debugger_state(ui).shows_story and not view.command


def selected_index(view: DebugView, ui: UiState) -> int | None:
    name, index = debugger_state(ui).story_selection
    return index if name == view.current_name else None


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    return fit([row for _, row in list_visible(view, ui, width, height)], width, height, ascii=ui.ascii)


def list_visible(view: DebugView, ui: UiState, width: int, height: int) -> list[_NumberedRow]:
    selected = selected_index(view, ui)
    numbered = list(render_story(view.branch, width, selected))
    focus = max((at for at, (index, _) in enumerate(numbered) if index is not None and index == selected), default=0)
    window = window_around(len(numbered), focus, height)
    visible = numbered[window.start : window.stop]
    if window.stop < len(numbered):
        note = f"  … {len(numbered) - window.stop + 1} more lines: press ↓"
        if not ui.zoom:
            note += ", or z to zoom"
        visible[-1:] = [(None, (Span(note, "dim"),))]
    return visible


def render_story(branch: Branch, width: int, selected: int | None = None) -> Iterator[_NumberedRow]:
    def wrap_sentence(text: str, style: str) -> list[_NumberedRow]:
        return [(None, row) for row in wrap_to_rows(text, width, style, " ")]

    if branch.parent:
        yield from wrap_sentence(f"Branch {branch.name}: {branch.fork_command}. Press u to go back.", "dim")
    story = branch.story
    if story is None:
        yield from wrap_sentence(branch.violation or "No check found a violation in this run.", "title")
        return
    yield from wrap_sentence(story.headline, "title")
    time_width = max(len(line.time) for line in story.lines)
    for index, line in enumerate(story.lines):
        prefix = f"{'▸' if index == selected else ' '} {line.time:>{time_width}}  "
        wrapped = wrap_to_rows(line.text, width, "bad" if line.is_wrong else "text", prefix, "accent")
        if line.rerun:
            joined = (*wrapped[-1], Span(f"  ← {line.rerun}", "warn"))
            if width_of(joined) <= width:
                wrapped[-1] = joined
            else:
                wrapped += wrap_to_rows(f"← {line.rerun}", width, "warn", " " * len(prefix))
        for row in wrapped:
            yield (
                index,
                tuple(Span(text, f"{style or 'text'}+selected") for text, style in row) if index == selected else row,
            )
    for remark in story.remark.splitlines():
        yield from wrap_sentence(remark, "dim")
