"""Structured details of a violation (a failed check), so that no code has to parse its message."""

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.telemetry.applications.work import StalledKind
from cluster.telemetry.event_types.exits import UnexpectedExit

EXPECTED_SUSPICION = "suspected"
EXPECTED_TRUST = "not suspected"
EXPECTED_LEADER = "leader"
EXPECTED_WRITES = "writes"


class ViolationDetail(msgspec.Struct, frozen=True, array_like=True):
    """The nodes, key and values involved in a violation.

    Attributes:
        key: The key involved, if any. For lost writes, the first lost key.
        values: The values involved (None for absent). For lost writes, (acknowledged value, value found instead).
            For an application that has not recovered, the kinds of request that it no longer sends.
        operation: For a linearizability violation: "read", "write" or "cas". For a dead cluster that still serves
            reads, "write".
        process: For a linearizability violation: the client process.
        lost: The number of lost writes.
        exit: The exit that is the violation. Its `log_tail` has only the line to quote.
        hint: A phrase about that exit, for display.
        progress: For a server that is still starting, the time and text of its last log line.
        stalled: For an application that never recovered, the kind of request that kept failing.
        expected: For a missed expectation that `why` can explain, one of the constants above.
        stuck_since_us: For a worker that works again only after a restart, when it last did before.
        is_driver: Whether the stuck program is a driver, which is not restarted.
    """

    nodes: tuple[NodeId, ...] = ()
    key: str = ""
    values: tuple[str | None, ...] = ()
    operation: str = ""
    process: int = 0
    lost: int = 0
    exit: UnexpectedExit | None = None
    hint: str = ""
    progress: tuple[Micros, str] | None = None
    stalled: StalledKind | None = None
    expected: str = ""
    stuck_since_us: Micros = 0
    is_driver: bool = False
