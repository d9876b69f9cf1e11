"""The words around the moving picture: the summary above it, and the list of events."""

import re

from rich.cells import cell_len

from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.detector.state import is_suspected
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION
from cluster.debugger.picture.frames import Frame
from cluster.text.event_phrases import shorten_elections
from tui.modes.picture.panes.nodes import display_state
from tui.state import Line, Row, Span
from tui.widgets.cluster_picture.cards import put_centred
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import count, width_of, wrap_to_rows

_CLOCK_WIDTH = len(" +1000.0 ms ")
_NOTE_LINES_MAX = 2


def draw_summary(canvas: Canvas, frame: Frame) -> None:
    """Draw the state, the news and the true time. Their widths are fixed, so that only their text changes."""
    clock_left = canvas.width - _CLOCK_WIDTH
    middle = clock_left * 2 // 5
    clock = format_seconds(frame.at_us) if frame.began_us is None else f"+{(frame.at_us - frame.began_us) / MS:.1f} ms"
    for label, columns in (
        (_describe_state(frame), range(middle - 1)),
        (_describe_news(frame), range(middle, clock_left - 1)),
        (Label((clock,), "dim"), range(clock_left, canvas.width)),
    ):
        style = label.style if label.style.startswith("badge") else f"{label.style}+bold+tinted"
        canvas.put(columns.start, 0, " " * len(columns), style)
        put_centred(canvas, columns, 0, label.fitted(len(columns)), style)


def _describe_state(frame: Frame) -> Label:
    if frame.focus.protocol == RUMOUR:
        if frame.focus.rumour is None:
            return Label(("○ no rumor yet",), "dim")
        reached = f"{sum(node.has_rumour is True for node in frame.nodes)} of {len(frame.nodes)}"
        if unknown := sum(node.has_rumour is None and node.process != "down" for node in frame.nodes):
            return Label((f"◉ {reached}, {unknown} unknown", f"◉ {reached}?"), "warn")
        noun = frame.focus.rumour_noun
        return Label((f"◉ {reached} have the {noun}", f"◉ {reached}"), "good")
    if frame.focus.protocol == SUSPICION:
        verdicts = [is_suspected(node.detector) for node in frame.nodes if node.detector]
        peer = frame.focus.peer
        if not verdicts:
            return Label((f"no reports on {peer}",), "dim")
        if not any(verdicts):
            return Label((f"nobody suspects {peer}", "no suspicion"), "good")
        return Label((f"{sum(verdicts)} of {len(verdicts)} suspect {peer}", f"{sum(verdicts)} suspect {peer}"), "bad")
    leaders = [node for node in frame.nodes if display_state(frame, node) == "leader"]
    if len(leaders) > 1:
        return Label((f"★ {len(leaders)} leaders",), "leader")
    if leaders:
        short = f"★ {frame.name_of(leaders[0].node)} leads"
        return Label((f"{short} term {leaders[0].term}", short) if leaders[0].term else (short,), "leader")
    is_known = frame.focus.protocol == RAFT and all(node.process not in ("unknown", "starting") for node in frame.nodes)
    return Label(("▲ no leader",), "warn") if is_known else Label(("no leader known",), "dim")


def _describe_news(frame: Frame) -> Label:
    if violation := next((note for note in frame.notes if note.is_violation), None):
        return Label((f"✗ {violation.text}", "✗ VIOLATION"), "badge.bad")
    if untraced := sum(node.process == "unknown" for node in frame.nodes):
        return Label((f"the trace has a gap for {count(untraced, 'node')}", "gap in the trace"), "warn")
    if frame.quorum is not None:
        return _describe_quorum(frame)
    if verdict := _judge_suspicion(frame):
        return verdict
    if frame.faults and not frame.notes:
        return describe_faults(frame)
    if not frame.notes:
        if frame.focus.protocol == RAFT and frame.timer_max_us > 1:
            return Label(("a card's border is its election timer", "border: election timer"), "dim")
        stopped = sum(node.process in ("down", "paused") for node in frame.nodes)
        return Label((f"{count(stopped, 'node')} stopped" if stopped else "no node is down",), "dim")
    note = frame.notes[-1]
    return Label((note.text, shorten_elections(note.text)), "bad" if note.is_trouble else "text")


def _judge_suspicion(frame: Frame) -> Label | None:
    """Say whether the nodes that suspect the peer in focus are right, if they all are or none is."""
    observers = {node.node for node in frame.nodes if node.detector and is_suspected(node.detector)}
    peer = frame.focus.peer
    process = next((node.process for node in frame.nodes if node.node == peer), "")
    if not observers or process not in ("down", "paused", "up"):
        return None
    if process == "down":
        return Label((f"correct: {peer} has crashed", "correct"), "good")
    side = next((side for side in frame.sides if peer in side), ())
    if observers.isdisjoint(side):
        return Label((f"correct: {peer} is unreachable", "correct"), "good")
    if frame.cuts or not observers.issubset(side):
        return None  # some of the observers may be unable to reach it
    truth = "is alive, only paused" if process == "paused" else "is alive"
    return Label((f"false alarm: {peer} {truth}", "false alarm"), "warn")


def describe_faults(frame: Frame) -> Label:
    text = "; ".join(frame.faults)
    without_lists = re.sub(r"\w+(,\w+)+", lambda match: count(match[0].count(",") + 1, "node"), text)
    return Label((text, without_lists), "bad")


def _describe_quorum(frame: Frame) -> Label:
    """Count a candidate's votes in each set of voters, or else the acks of the leader's last entry."""
    assert frame.quorum is not None, "the caller has checked"
    membership, index, term, supporters, _ = frame.quorum
    subject = f"acks of #{index}"
    newest = max(frame.nodes, key=lambda node: (node.term or 0, node.role == "leader", node.role == "candidate"))
    # A candidate with another log may have other voters.
    has_leaders_log = newest.log is not None and (newest.log.last_index, newest.log.term_at(index)) == (index, term)
    if newest.role == "candidate" and newest.process == "up" and has_leaders_log:
        subject = f"votes for {newest.node}"
        supporters = frozenset({newest.node, *(voter for voter, granted in newest.responses if granted)})
    sets = (
        {"old": membership.outgoing, "new": membership.voters} if membership.is_joint else {"voters": membership.voters}
    )
    counts = [(len(supporters.intersection(voters)), len(voters), name) for name, voters in sets.items()]
    tally = ", ".join(f"{number} of {total} {name}" for number, total, name in counts)
    has_majorities = all(2 * number > total for number, total, _ in counts)
    return Label((f"{subject}: {tally}", tally), "good" if has_majorities else "warn")


def render_event_column(frame: Frame, width: int, height: int) -> list[Row]:
    """Return the latest notes that fit, oldest first."""
    rows: list[Row] = []
    for note in reversed(frame.notes):
        when = f"{_format_time(frame, note.at_us):>5} "
        lines = wrap_to_rows(note.text, width, "bad" if note.is_trouble else "text", when, lines_max=_NOTE_LINES_MAX)
        if len(lines) + len(rows) > height:
            break
        rows = lines + rows
    return rows


def render_event_lines(frame: Frame, width: int, height: int) -> list[Row]:
    """Return the latest notes as running text. Lines are filled from the first note on, so that none is rewrapped."""
    lines: list[Line] = []
    for note in frame.notes:
        if not lines or width_of(lines[-1]) + cell_len(f" ▸ {note.text}") > width:
            lines.append([])
        lines[-1] += [Span(" ▸ ", "accent"), Span(note.text, "bad" if note.is_trouble else "dim")]
    return list(map(tuple, lines[max(0, len(lines) - height) :]))


def _format_time(frame: Frame, at_us: Micros) -> str:
    return f"{at_us / SECOND:.2f}" if frame.began_us is None else f"+{(at_us - frame.began_us) // MS}"
