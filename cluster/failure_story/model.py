"""The types of a failure's story. Their texts have the servers' names, and no control characters."""

from typing import Literal

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.requests import RequestRecord

LineKind = Literal[
    "fault", "repair", "role", "operation", "request", "state", "exit", "disk", "cause", "check", "milestone"
]


class StoryLine(msgspec.Struct, frozen=True):
    """One event.

    Attributes:
        at_us: The timestamp of its record. An operation has that of its response, if it got one.
        time: The time to show, such as "0.9 s".
        rerun: What a rerun has established, such as "without this, the check passes", or "".
        fault, message: The ID of the fault that it begins or ends, and of its message, or 0.
        is_wrong: Whether the event shows the violation.
        requested_us, is_final: When an operation was sent, and whether it is a final read.
        remark: What the story adds below its lines if it shows this one.
        verb, request: For a picture: a fault's verb, or a request.
    """

    at_us: Micros
    kind: LineKind
    nodes: tuple[NodeId, ...]
    text: str
    time: str = ""
    rerun: str = ""
    fault: int = 0
    message: int = 0
    is_wrong: bool = False
    requested_us: Micros = 0
    is_final: bool = False
    remark: str = ""
    verb: str = ""
    request: RequestRecord | None = None


class FailureStory(msgspec.Struct, frozen=True):
    """How `check` was violated.

    Attributes:
        remark: Follows the lines, and says for example how many faults they omit.
        since_us: If not 0, the lines show damage to data of this time, which no earlier crash can have destroyed.
        advice: The remarks that even a report without the lines must show.
        followed_id: The word of an application's check by which its requests were chosen, such as an order's ID.
    """

    check: str
    headline: str
    lines: tuple[StoryLine, ...]
    remark: str = ""
    since_us: Micros = 0
    advice: tuple[str, ...] = ()
    followed_id: str = ""

    def document(self) -> dict[str, object]:
        lines = [
            {"time": each.time, "nodes": list(each.nodes), "text": each.text, "rerun": each.rerun}
            for each in self.lines
        ]
        return {"headline": self.headline, "lines": lines, "remark": self.remark}


def order_line(line: StoryLine) -> tuple[Micros, bool, int, int]:
    """Within one instant, a server can be killed, lose data, restart and be killed again, by the next fault."""
    return line.at_us, not line.fault, line.fault, {"request": -1, "disk": 1, "repair": 2}.get(line.kind, 0)
