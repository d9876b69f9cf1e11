"""Helpers that truncate text and evict old entries, so that a `ClusterView` has a bounded size."""

from cluster.telemetry.reducers.log_lines import KEY_EVENT_KINDS, LINE_CHARS_MAX, LOG_LINES_MAX, LogLine
from cluster.text.phrases import shorten


def trim_log(log: tuple[LogLine, ...]) -> tuple[LogLine, ...]:
    """Evict one line if the log exceeds its limit.

    Important lines (`KEY_EVENT_KINDS`), such as faults, are kept longer: the oldest unimportant line is evicted. If
    every line in the older half of the log is important, the oldest line is evicted instead.
    """
    if len(log) <= LOG_LINES_MAX:
        return log
    evicted = next(
        (index for index, line in enumerate(log[: LOG_LINES_MAX // 2]) if line.kind not in KEY_EVENT_KINDS), 0
    )
    return log[:evicted] + log[evicted + 1 :]


def truncate_line(text: str) -> str:
    """Truncate the text to `LINE_CHARS_MAX` characters, ending with an ellipsis."""
    return shorten(text, LINE_CHARS_MAX)


def keep_newest[Key, Value](items: dict[Key, Value], limit: int) -> dict[Key, Value]:
    """Return the last `limit` items of a dict."""
    return items if len(items) <= limit else dict(list(items.items())[-limit:])
