"""Draws a linearizability witness as text: one lane per process, followed by a table of the operations.

A *lane* is one line of text.

Invariants:
- No line exceeds `width`, whatever names and values the history has.
- The horizontal axis shows order, not duration. Each invocation and return gets its own column if there is room.
- A value is never silently truncated, because it would look like another value. A value that does not fit in its lane
  is wrapped in the table. The middle of a very long value is replaced by a count of the omitted characters.
"""

from collections.abc import Iterable, Sequence

from cluster.check.models import Value
from cluster.check.register.witness import Witness, WitnessOperation
from cluster.text.phrases import format_count, join_words
from cluster.text.wrapping import wrap_words

DEFAULT_WIDTH = 80
LANES_MAX = 12
OPERATIONS_MAX = 24
VALUE_CHARS_MAX = 600  # characters of a value that are shown
_OPERATION_LETTERS = "abcdefghijklmnopqrstuvwxyz"  # identify each operation in its lane and in the table
_PROCESS_NAME_CHARS_MAX = 20
# Minimum distance between columns, enough for ├a┤.
_COLUMN_GAP_MIN = 2
_UNITS_NS = ((1_000_000, "ms"), (1_000, "µs"), (1, "ns"))


def draw_witness(witness: Witness, width: int = DEFAULT_WIDTH) -> list[str]:
    """Return the lanes and the operation table. A large witness shows only its last operations, with a note."""
    shown = witness.operations[-OPERATIONS_MAX:]
    omitted = len(witness.operations) - len(shown)
    lines = [*_draw_lanes(shown, width), "", *_format_operation_table(shown, width)]
    if omitted:
        lines += wrap_to_width(f"({format_count(omitted, 'earlier operation')} omitted; see --json)", width)
    return lines


# ---- lanes ----------------------------------------------------------------------------------------------------------


def _draw_lanes(operations: Sequence[WitnessOperation], width: int) -> list[str]:
    processes = list(dict.fromkeys(entry.operation.process for entry in operations))
    names = {process: _shorten_name(f"process {process}") for process in processes}
    margin = max(map(len, names.values())) + 2
    if len(processes) > LANES_MAX:
        return []
    labels = [
        f" {letter} {describe_operation(entry)} " for letter, entry in zip(_OPERATION_LETTERS, operations, strict=False)
    ]
    labels, columns, end = _shorten_labels(operations, labels, width - margin)
    lines = []
    for process in processes:
        lane = [" "] * (end + 1)
        for label, entry in zip(labels, operations, strict=True):
            if entry.operation.process == process:
                _draw_operation(lane, entry, label, columns)
        lines.append(f"{names[process]:<{margin}}{''.join(lane)}".rstrip())
    return lines


def _shorten_name(name: str) -> str:
    """Shorten a process name for the margin. The table shows it in full."""
    half = _PROCESS_NAME_CHARS_MAX // 2
    return name if len(name) <= _PROCESS_NAME_CHARS_MAX else f"{name[:half]}…{name[1 - half :]}"


def _shorten_labels(
    operations: Sequence[WitnessOperation], labels: list[str], max_width: int
) -> tuple[list[str], dict[int, int], int]:
    """Replace the longest labels with just the operation's letter, until the lanes fit in `max_width`.

    Return the labels, the column of each history position, and the last column.
    """
    while True:
        columns, end = _assign_columns(operations, labels)
        if end < max_width:
            return labels, columns, end
        longest = max(map(len, labels))
        if longest == 1:
            break
        labels = [label.split()[0] if len(label) == longest else label for label in labels]
    return labels, {position: column * (max_width - 1) // end for position, column in columns.items()}, max_width - 1


def _assign_columns(operations: Sequence[WitnessOperation], labels: Sequence[str]) -> tuple[dict[int, int], int]:
    """Assign each history position the leftmost column that the labels allow. Also return the last column."""
    columns: dict[int, int] = {}
    last = -_COLUMN_GAP_MIN
    for position in sorted(
        {entry.invoked_at for entry in operations}
        | {entry.returned_at for entry in operations if entry.returned_at is not None}
    ):
        needed = [
            columns[e.invoked_at] + len(label) + 1
            for e, label in zip(operations, labels, strict=True)
            if e.returned_at == position
        ]
        last = columns[position] = max(last + _COLUMN_GAP_MIN, *needed, 0)
    open_ = [
        columns[e.invoked_at] + len(label) + 1
        for e, label in zip(operations, labels, strict=True)
        if e.returned_at is None
    ]
    return columns, max(last, *open_, 0)


def _draw_operation(lane: list[str], entry: WitnessOperation, label: str, columns: dict[int, int]) -> None:
    """Draw an operation's interval and label into `lane`. `columns` maps history positions to columns."""
    left = columns[entry.invoked_at]
    right = len(lane) - 1 if entry.returned_at is None else columns[entry.returned_at]
    lane[left : right + 1] = ("┄" if entry.returned_at is None else "─") * (right + 1 - left)
    lane[left] = "├"
    if entry.returned_at is not None:
        lane[right] = "┤"
    if right - left > len(label):
        lane[left + 1 : left + 1 + len(label)] = label
    else:
        lane[left] = label.split()[0]


# ---- operation table ------------------------------------------------------------------------------------------------


def _format_operation_table(operations: Sequence[WitnessOperation], width: int) -> list[str]:
    rows = []
    times = [
        time
        for entry in operations
        for time in (entry.operation.invoked_ns, entry.operation.completed_ns)
        if time is not None
    ]
    since_ns = min(times, default=0)
    unit = next(((size, name) for size, name in _UNITS_NS if max(times, default=0) - since_ns >= size), _UNITS_NS[0])
    for letter, entry in zip(_OPERATION_LETTERS, operations, strict=False):
        operation = entry.operation
        caller = f"process {operation.process}" + (f" at {operation.node}" if operation.node else "")
        rows.append(
            (
                letter,
                describe_operation(entry),
                caller,
                _format_interval(entry, since_ns, *unit),
                f"line {operation.line}",
            )
        )
    # Overlong rows are wrapped separately and do not affect the column widths.
    narrow = [row for row in rows if len("  ".join(row)) + 2 <= width] or rows
    widths = [max(len(row[column]) for row in narrow) for column in range(5)]
    if sum(widths) + 2 * len(widths) > width:
        widths = [0] * 5
    lines = []
    for row, entry in zip(rows, operations, strict=True):
        mark = "✗ " if entry.is_culprit else "  "
        line = mark + "  ".join(f"{cell:<{size}}" for cell, size in zip(row, widths, strict=True)).rstrip()
        if len(line) > width:
            lines += _wrap_indented(f"{row[0]}  {row[1]}", width, mark)
            lines += _wrap_indented("  ".join(cell for cell in row[2:] if cell), width)
        else:
            lines.append(line)
        if entry.possible_values is not None:
            label = "possible current values:" if entry.operation.f == "cas" else "valid results:"
            lines += _wrap_indented(
                f"{label} {format_alternatives(entry.possible_values, entry.has_more_values)}", width
            )
    return lines


def _wrap_indented(text: str, width: int, prefix: str = "") -> list[str]:
    first, *rest = wrap_to_width(text, width - 5)
    return [(prefix or " " * 5) + first, *(" " * 5 + line for line in rest)]


def describe_operation(entry: WitnessOperation) -> str:
    """Describe an operation, such as `cas 1 → 2` or `write 3 failed`."""
    operation = entry.operation
    argument = format_value(operation.value)
    if operation.f == "cas":
        argument = f"{format_value(operation.expect)} → {argument}"
    elif operation.name in ("delete", "del"):
        argument = ""
    failed = " failed" if operation.outcome == "fail" else ""
    return f"{operation.name} {argument}".strip() + failed


def format_value(value: Value) -> str:
    """Format a value, or `nil` for None. Elide the middle of a very long value."""
    if value is None:
        return "nil"
    omitted = len(value) - VALUE_CHARS_MAX
    if omitted <= 0:
        return value
    return (
        f"{value[: VALUE_CHARS_MAX // 2]} …({omitted:,} characters omitted; "
        f"see --json)… {value[-VALUE_CHARS_MAX // 2 :]}"
    )


def _format_interval(entry: WitnessOperation, since_ns: int, unit_ns: int, unit: str) -> str:
    """Format an operation's invocation and return times, relative to `since_ns`."""
    operation = entry.operation
    end_text = "unknown" if operation.outcome == "info" else "open"
    if entry.returned_at is not None:
        end_text = (
            "" if operation.completed_ns is None else f"{(operation.completed_ns - since_ns) / unit_ns:.3f} {unit}"
        )
    if operation.invoked_ns is None:
        return end_text if entry.returned_at is None else ""
    return f"{(operation.invoked_ns - since_ns) / unit_ns:.3f} – {end_text}"


def format_alternatives(values: Iterable[Value], has_more: bool = False) -> str:
    """Format values as `1, 2 or nil`. With `has_more`, end the list with "others"."""
    formatted = [format_value(value) for value in values]
    if not formatted:
        return "none"
    if has_more:
        formatted.append("others")
    return join_words(formatted, "or")


def wrap_to_width(text: str, width: int = DEFAULT_WIDTH) -> list[str]:
    """Wrap text to `width`, splitting words that are longer than a line."""
    return wrap_words(text, width, split_long=True)
