"""The rule of the moving picture that explains its symbols, counts lost messages, and says what is not drawn."""

from collections.abc import Iterator

from cluster.debugger.picture.emphasis import Emphasis
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION, Weight
from cluster.debugger.picture.frames import Frame
from cluster.debugger.picture.observed import MESSAGES
from cluster.text.plaintext import mask_controls
from tui.modes.picture.panes.logs import names_entries
from tui.modes.picture.panes.summary import describe_faults
from tui.modes.picture.panes.traffic import label_style
from tui.state import Line, Row, Span
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count, width_of
from tui.widgets.legend import Symbol

_FAULTS_WIDTH_MAX = 32  # fits beside a short rumor at 80 columns
_LOSSES_WIDTH_MIN = 12  # reserved before any loss, so that the first one seldom pushes out a symbol


def render_legend(frame: Frame, emphasis: Emphasis, notice: str, width: int) -> Row:
    line: Line = [Span("─", "frame")]
    if frame.has_logs:
        line.append(Span(" LOG ", "heading"))
    elif frame.focus.protocol == RUMOUR and frame.focus.rumour is not None:
        text = Label((mask_controls(frame.focus.rumour.text),)).fitted(width // 3)
        line += [Span(f" {frame.focus.rumour_noun.upper()} ", "heading"), Span(f" {text} ", "text")]
    ending = Span(f" {notice} " if notice else "", "dim")
    # Without a noun, the count would read as that of lost log entries.
    losses = Span(f" ✗ {count(frame.lost_count, 'msg')} lost " if frame.lost_count else "", "bad")
    reserved_width = max(_LOSSES_WIDTH_MIN, width_of([losses]))
    for symbol in _list_symbols(frame, emphasis):
        entry = [Span(" "), Span(symbol.glyph, symbol.style), Span(f" {symbol.meaning} ", "dim")]
        if width_of([*line, *entry, ending]) + reserved_width <= width:
            line += entry
    return *line, Span("─" * (width - width_of([*line, losses, ending])), "frame"), losses, ending


def _list_symbols(frame: Frame, emphasis: Emphasis) -> Iterator[Symbol]:
    """Yield the most needed first. The clip's labels are listed even while not in flight, or the row would flicker."""
    protocol = frame.focus.protocol
    if frame.has_logs:
        yield Symbol("✓", "title+tinted", "known as committed")
        if frame.began_us is not None:
            yield Symbol("bright", "text", "= in caption" if names_entries(frame, emphasis) else "= logs differ")
    elif frame.faults:
        yield Symbol(f"fault: {describe_faults(frame).fitted(_FAULTS_WIDTH_MAX)}", "bad", "")
    labels = sorted(frame.labels, key=lambda each: (not each.is_rejection, -each.weight.value, each.text, each.meaning))
    # A user's message type has several labels if its weight varies.
    for label in {(label.text, label.meaning): label for label in labels}.values():
        if label.weight is Weight.BACKGROUND and protocol != MESSAGES:
            if protocol == SUSPICION or frame.began_us is None:
                yield Symbol("▶", label_style(label), label.meaning)
        elif label.is_rejection or label.long_text not in ("", label.text):
            yield Symbol(label.text, label_style(label), f"= {mask_controls(label.meaning)}")
    if protocol == RAFT and frame.timer_max_us > 1:
        yield Symbol("──━┓", "follower", "election timer")
