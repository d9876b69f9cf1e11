"""The lines of a lab's event log, which the dashboard shows in its event pane."""

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import (
    ENDED_BY_CRASH,
    ENDED_WITH_LAB,
)

LOG_LINES_MAX = 1_000

# A client that attaches to a lab receives the lab's whole state, including this log, in one protocol frame. This limit
# keeps the log small enough for that.
LINE_CHARS_MAX = 600


# The values of `LogLine.kind` that screens show under another name (see `display_tag`).
KIND_FREEZE = "STANDS"
KIND_CHECK = "LIGHT"
KIND_RUMOUR = "RUMOUR"
KIND_ERROR = "REFUSED"
KIND_MEMBERS = "GROUP"
KIND_AUDIT = "COUNT"

KIND_FAILED = "FAILED"  # a server marked a peer as failed, which is stronger than SUSPECT

# The kinds of log line that are kept longest when the log is full, because they explain later lines. For example, a
# flood of suspicions must not evict the partition that caused it. Such a line is evicted only if the older half of the
# log has no line of another kind.
KEY_EVENT_KINDS = frozenset(
    {"LAB", "FAULT", "HEAL", KIND_FREEZE, "LEADER", KIND_CHECK, KIND_ERROR, "MISSED", "LOST", "TUNE", "MANUAL"}
)


class LogLine(msgspec.Struct, frozen=True):
    """One line of the event pane. `kind` is a code such as FAULT or VOTE; screens show `display_tag(kind)`."""

    at_us: Micros
    node: NodeId  # "" for the lab itself
    kind: str
    text: str
    fault: int = 0  # the ID of the fault that the line is about, or 0
    subject: NodeId = ""  # the node that a suspicion concerns
    pid: int = 0  # the process that the line is about, or 0
    public_text: str = ""  # `text` without PIDs and user names; "" if it contains none
    node_text: str = ""  # `text` without what the node cannot know, such as a suspicion's cause; "" if unchanged


# The label in front of a line, of at most seven characters. Any other kind is shown as it is.
_DISPLAY_TAGS = {
    KIND_FREEZE: "FREEZE",
    KIND_CHECK: "CHECK",
    KIND_RUMOUR: "RUMOR",
    KIND_ERROR: "ERROR",
    KIND_MEMBERS: "MEMBERS",
    KIND_AUDIT: "AUDIT",
    KIND_FAILED: "MARKS",  # "n1 FAILED n2" would say that n1 has failed
}


def display_tag(kind: str) -> str:
    """Return the tag to show for a `LogLine.kind`."""
    return _DISPLAY_TAGS.get(kind, kind)


_END_REASON_LABELS = {
    ENDED_WITH_LAB: "lab stopped",
    ENDED_BY_CRASH: "process killed",
    "undone": "reverted",
    "done": "completed",
}


def display_end_reason(reason: str) -> str:
    """Return the text to show for the stored reason why a fault ended."""
    return _END_REASON_LABELS.get(reason, reason)
