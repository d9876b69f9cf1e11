"""The rows that only a detailed picture has: logs with their contents and snapshots, the voters, and the client."""

from __future__ import annotations

from rich.cells import cell_len, set_cell_size

from cluster.causes.picture.contents import CLIENT
from cluster.causes.picture.frames import Frame
from cluster.causes.picture.node_states import PicturedNode
from tui.state import Line, Row

_NAME_WIDTH = 3
_SNAPSHOT_NAMES = ("snapshot", "snap", "S")


def render_logs(frame: Frame, width: int) -> list[Row]:
    """Return the newest entries of each log as `term:content`, in one column per index."""
    name_width = max([_NAME_WIDTH, *(len(node.node) + 1 for node in frame.nodes)])
    columns: dict[int, int] = {}  # index -> width, oldest first
    for index in range(max((node.log.last_index for node in frame.nodes if node.log), default=0), 0, -1):
        column = max(len(f"#{index}"), *(cell_len(_format_entry(frame, node, index)) for node in frame.nodes))
        if columns and name_width + sum(columns.values()) + len(columns) + column + 1 > width:
            break
        columns = {index: column, **columns}
    heading = "".join(f"#{index}".ljust(column + 1) for index, column in columns.items())
    rows: list[Row] = [((" " * name_width + (heading or "log"), "axis"),)]
    for node in frame.nodes:
        name = (node.node.ljust(name_width), "title" if node.process == "up" else "dim")
        rows.append((name, *_render_log(frame, node, columns)))
    return rows


def _format_entry(frame: Frame, node: PicturedNode, index: int) -> str:
    term = node.log.term_at(index) if node.log else None
    return "" if term is None else f"{term}:{frame.contents.get((index, term), '?')}"


def _render_log(frame: Frame, node: PicturedNode, columns: dict[int, int]) -> Line:
    if node.log is None:
        return [("unknown", "dim")]
    if node.log.last_index < min(columns, default=1):
        return [(f"ends at #{node.log.last_index}" if node.log.last_index else "empty", "dim")]
    cells: Line = []
    compacted = [index for index in columns if index < node.first_index]
    if compacted:
        room = sum(columns[index] + 1 for index in compacted) - 3
        name = next((name for name in _SNAPSHOT_NAMES if len(name) <= room), "")
        cells += [
            (f"[{name.center(room)}]", "accent+inverse"),
            ("┃" if compacted[-1] == node.commit else " ", "commit"),
        ]
    for index, column in columns.items():
        if node.first_index <= index <= node.log.last_index:
            style = f"term.{(node.log.term_at(index) or 0) % 6}{'+inverse' if index <= node.commit else ''}"
            text = set_cell_size(_format_entry(frame, node, index), column)
            cells += [(text, style), ("┃" if index == node.commit else " ", "commit")]
    return cells


def render_voters(frame: Frame) -> list[Row]:
    """Return a row for each set of voters, with its votes in an election, or else its acks of the leader's entry."""
    if frame.quorum is None:
        return []
    membership, index, term, supporters, _ = frame.quorum
    subject, noun = f"#{index}", "acks"
    newest = max(frame.nodes, key=lambda node: (node.term or 0, node.role == "leader", node.role == "candidate"))
    # A candidate with another log may have other voters.
    has_leaders_log = newest.log is not None and (newest.log.last_index, newest.log.term_at(index)) == (index, term)
    if newest.role == "candidate" and newest.process == "up" and has_leaders_log:
        subject, noun = newest.node, "votes"
        supporters = frozenset({newest.node, *(voter for voter, granted in newest.responses if granted)})
    sets = {"old": membership.outgoing, "new": membership.voters} if membership.is_joint else {"cfg": membership.voters}
    names_width = max(len(" ".join(voters)) for voters in sets.values())
    rows: list[Row] = []
    for name, voters in sets.items():
        count = len(supporters.intersection(voters))
        tally = (f" {subject} {count}/{len(voters)} {noun}", "good" if 2 * count > len(voters) else "warn")
        rows.append(((f"{name} ", "axis"), (" ".join(voters).ljust(names_width), "text"), tally))
    return rows


def render_client(frame: Frame) -> Row:
    """Return the client's latest request, and its reply once that has arrived."""
    exchange = frame.exchange
    if exchange is None:
        return ((CLIENT, "title"),)
    reply = ("no reply", "warn")
    if exchange.reply is not None:
        label = exchange.label_reply()
        reply = (label.text, "bad" if label.is_rejection else "good+bold")
    return (CLIENT, "title"), (f" {exchange.describe_request()} to {exchange.received.node}: ", "text"), reply
