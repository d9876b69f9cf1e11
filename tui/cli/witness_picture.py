"""A witness as a picture: one lane per process, time from left to right, and a line of words per operation.

Law 1: nothing is wider than `width` characters, whatever the history's names and values are.
Law 2: the picture shows order, not distance: every invocation and return that matters has a column of its own while there is room.
Law 3: a value is never cut short, which would make another value of it: what has no room in a lane stands in the words below, on as
many lines as it needs. Of a very long one the middle is left out, and it is said how much that is.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cluster.check.models import State
from cluster.check.witness import Shown, Witness
from tui.cli.wrapping import wrap_words

WIDTH = 80
LANES_MAX = 12
OPERATIONS_MAX = 24
VALUE_MAX = 600
_LETTERS = "abcdefghijklmnopqrstuvwxyz"
_NAME_MAX = 20
# An operation in a lane is at least as wide: ├a┤.
_LEAST = 2
_UNITS_NS = ((1_000_000, "ms"), (1_000, "µs"), (1, "ns"))


def picture(witness: Witness, width: int = WIDTH) -> list[str]:
    """Lanes, then words. Of a witness that is too large the last operations are shown, and it is said."""
    shown = witness.shown[-OPERATIONS_MAX:]
    untold = len(witness.shown) - len(shown)
    lines = [*_lanes(shown, width), "", *_operation_rows(shown, width)]
    if untold:
        lines += wrapped(f"({untold} earlier operations omitted; see --json)", width)
    return lines


# ---- lanes ----------------------------------------------------------------------------------------------------------


def _lanes(shown: Sequence[Shown], width: int) -> list[str]:
    processes = list(dict.fromkeys(entry.operation.process for entry in shown))
    names = {process: _short(f"process {process}") for process in processes}
    margin = max(map(len, names.values())) + 2
    if len(processes) > LANES_MAX:
        return []
    labels = [f" {letter} {did(entry)} " for letter, entry in zip(_LETTERS, shown, strict=False)]
    labels, columns, end = _shorten_labels(shown, labels, width - margin)
    lines = []
    for process in processes:
        lane = [" "] * (end + 1)
        for label, entry in zip(labels, shown, strict=True):
            if entry.operation.process == process:
                _draw(lane, entry, label, columns)
        lines.append(f"{names[process]:<{margin}}{''.join(lane)}".rstrip())
    return lines


def _short(name: str) -> str:
    """A name for the margin; the words below have it whole."""
    half = _NAME_MAX // 2
    return name if len(name) <= _NAME_MAX else f"{name[:half]}…{name[1 - half :]}"


def _shorten_labels(shown: Sequence[Shown], labels: list[str], room: int) -> tuple[list[str], dict[int, int], int]:
    """Labels, the longest of them cut down to their letter until all fit; place in the history -> column; and the last column."""
    while True:
        columns, end = _columns(shown, labels)
        if end < room:
            return labels, columns, end
        longest = max(map(len, labels))
        if longest == 1:
            break
        labels = [label.split()[0] if len(label) == longest else label for label in labels]
    return labels, {place: column * (room - 1) // end for place, column in columns.items()}, room - 1


def _columns(shown: Sequence[Shown], labels: Sequence[str]) -> tuple[dict[int, int], int]:
    """Every place as far to the left as the labels before it allow; and where what is open ends."""
    columns: dict[int, int] = {}
    last = -_LEAST
    for place in sorted({entry.begun for entry in shown} | {entry.ended for entry in shown if entry.ended is not None}):
        needed = [columns[e.begun] + len(label) + 1 for e, label in zip(shown, labels, strict=True) if e.ended == place]
        last = columns[place] = max(last + _LEAST, *needed, 0)
    open_ = [columns[e.begun] + len(label) + 1 for e, label in zip(shown, labels, strict=True) if e.ended is None]
    return columns, max(last, *open_, 0)


def _draw(lane: list[str], entry: Shown, label: str, columns: dict[int, int]) -> None:
    left = columns[entry.begun]
    right = len(lane) - 1 if entry.ended is None else columns[entry.ended]
    lane[left : right + 1] = ("┄" if entry.ended is None else "─") * (right + 1 - left)
    lane[left] = "├"
    if entry.ended is not None:
        lane[right] = "┤"
    if right - left > len(label):
        lane[left + 1 : left + 1 + len(label)] = label
    else:
        lane[left] = label.split()[0]


# ---- words ----------------------------------------------------------------------------------------------------------


def _operation_rows(shown: Sequence[Shown], width: int) -> list[str]:
    rows = []
    times = [
        time
        for entry in shown
        for time in (entry.operation.invoked_ns, entry.operation.returned_ns)
        if time is not None
    ]
    since_ns = min(times, default=0)
    unit = next(((size, name) for size, name in _UNITS_NS if max(times, default=0) - since_ns >= size), _UNITS_NS[0])
    for letter, entry in zip(_LETTERS, shown, strict=False):
        operation = entry.operation
        who = f"process {operation.process}" + (f" at {operation.node}" if operation.node else "")
        rows.append((letter, did(entry), who, _time_from_to(entry, since_ns, *unit), f"line {operation.line}"))
    # What is long has a line of its own, and makes no column wide.
    narrow = [row for row in rows if len("  ".join(row)) + 2 <= width] or rows
    widths = [max(len(row[column]) for row in narrow) for column in range(5)]
    if sum(widths) + 2 * len(widths) > width:
        widths = [0] * 5
    lines = []
    for row, entry in zip(rows, shown, strict=True):
        mark = "✗ " if entry.culprit else "  "
        line = mark + "  ".join(f"{cell:<{size}}" for cell, size in zip(row, widths, strict=True)).rstrip()
        if len(line) > width:
            lines += _indented(f"{row[0]}  {row[1]}", width, mark)
            lines += _indented("  ".join(cell for cell in row[2:] if cell), width)
        else:
            lines.append(line)
        if entry.could_see is not None:
            lines += _indented(
                f"{'could have swapped' if entry.operation.f == 'cas' else 'valid results:'} {either(entry.could_see, entry.more)}",
                width,
            )
    return lines


def _indented(text: str, width: int, mark: str = "") -> list[str]:
    first, *rest = wrapped(text, width - 5)
    return [(mark or " " * 5) + first, *(" " * 5 + line for line in rest)]


def did(entry: Shown) -> str:
    """`cas 1 → 2`, `write 3 failed`: what was done, in words."""
    operation = entry.operation
    what = value_in_words(operation.value)
    if operation.f == "cas":
        what = f"{value_in_words(operation.expect)} → {what}"
    elif operation.said in ("delete", "del"):
        what = ""
    failed = " failed" if operation.outcome == "fail" else ""
    return f"{operation.said} {what}".strip() + failed


def value_in_words(value: State) -> str:
    """As written, or `nil` (Law 3)."""
    if value is None:
        return "nil"
    left_out = len(value) - VALUE_MAX
    if left_out <= 0:
        return value
    return f"{value[: VALUE_MAX // 2]} …({left_out:,} characters omitted; see --json)… {value[-VALUE_MAX // 2 :]}"


def _time_from_to(entry: Shown, since_ns: int, size: int, unit: str) -> str:
    """From invocation to return, after the first invocation shown."""
    operation = entry.operation
    ended = "unknown" if operation.outcome == "info" else "open"
    if entry.ended is not None:
        ended = "" if operation.returned_ns is None else f"{(operation.returned_ns - since_ns) / size:.3f} {unit}"
    if operation.invoked_ns is None:
        return ended if entry.ended is None else ""
    return f"{(operation.invoked_ns - since_ns) / size:.3f} – {ended}"


def either(values: Iterable[State], more: bool = False) -> str:
    """Values in words: `1, 2 or nil`; `more`: there are others."""
    words = [value_in_words(value) for value in values]
    if not words:
        return "none"
    if more:
        words.append("others")
    return " or ".join((", ".join(words[:-1]), words[-1])) if len(words) > 1 else words[0]


def wrapped(text: str, width: int = WIDTH) -> list[str]:
    """Lines of at most `width` characters; what has no blanks is broken anywhere."""
    return wrap_words(text, width, split_long=True)
