"""The results of the final checks in a lab of user-supplied nodes. The rules in `traffic` apply to them too."""

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.telemetry.applications.work import Work


class CitedOperation(msgspec.Struct, frozen=True, array_like=True):
    """The client operation that one row of a witness describes.

    Attributes:
        row: The index of that row in `RunChecked.witness`.
        node: The node to which the client sent the operation.
        request_id, response_id: The IDs of the operation's messages, or 0 if there was no such message.
        invoked_us: In lab time since the lab opened.
        is_culprit: For lin-kv, whether no order of the other operations allows this one.
        description: For other workloads, the relevant part of the operation, such as "T1: append 3 to key 0".
        reason: In a cycle of transactions, why this one precedes the next.
    """

    row: int
    client: str
    node: NodeId
    request_id: int = msgspec.field(name="request")
    response_id: int = msgspec.field(name="response")
    invoked_us: Micros = 0
    is_culprit: bool = False
    description: str = ""
    reason: str = ""


class WarningGroup(msgspec.Struct, frozen=True, array_like=True):
    """The first of `count` similar warnings about a node, or about the lab if `node` is empty."""

    at_us: Micros
    node: NodeId
    text: str
    count: int = 1
    code: str = ""  # for the JSON report; most warnings have none


class ClientOutage(msgspec.Struct, frozen=True):
    """A period, in lab time since the lab opened, in which no "read", "write" or "operation" succeeded."""

    operation: str
    began_us: Micros
    ended_us: Micros
    faults: tuple[str, ...]  # that were active during any part of it

    def describe(self) -> str:
        period = f"from {self.began_us / 1e6:.1f} to {self.ended_us / 1e6:.1f} s"
        return f"no {self.operation} succeeded {period}; active faults: {'; '.join(self.faults) or 'none'}"


class RunChecked(msgspec.Struct, frozen=True, array_like=True, tag="checked"):
    """Additional results of the final checks. The status of each check is in `ClusterView.checks`.

    Attributes:
        vacuous_reason: Why the run proves nothing even if all checks pass, or "".
        witness: If the workload's checker found a violation, the operations that prove it.
        notes: Advice and remarks for the report.
        metrics: Measurements by name, such as "latency_p99_ms". A name ends with its unit if it has one.
        cited: The operations in `witness`, as data.
        warnings: The warnings of the whole run, which the event log may no longer have.
        work: The results of an application's requests.
        hint: The next step for an application whose run is vacuous.
        misses: Why each aimed fault never struck, by its command in canonical form.
    """

    at_us: Micros
    vacuous_reason: str = msgspec.field(default="", name="vacuous")
    witness: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    metrics: dict[str, float] = {}
    cited: tuple[CitedOperation, ...] = ()
    warnings: tuple[WarningGroup, ...] = ()
    outages: tuple[ClientOutage, ...] = ()
    work: Work | None = None
    hint: str = ""
    misses: dict[str, str] = {}
