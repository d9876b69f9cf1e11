"""Reconstructs a node's gossip state at any step of a trace, for the debugger's `why` and `show` commands.

The state has one *endpoint* per known node: a copy of that node's heartbeat and keys. For example,
`endpoints_at(trace, "n1", 500)["n3"]` is what n1 knew about n3 at the end of step 500.
"""

from msgspec.structs import replace

from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.types import NodeId
from cluster.debugger.gossip.claims import EndpointView
from cluster.debugger.gossip.updates import updates_since_snapshot
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.gossip_trace import GossipUpdate


def endpoints_at(trace: RunTrace, node: NodeId, step: int) -> dict[NodeId, EndpointSnapshot]:
    """Return what `node` knows about each node at the end of `step`, or {} if the trace does not record this."""
    endpoints: dict[NodeId, EndpointSnapshot] = {}
    heartbeats: dict[NodeId, int] = {}
    for _, update in updates_since_snapshot(trace, node, step, GossipUpdate):
        heartbeats.update({subject: heartbeat for subject, _, heartbeat in update.heartbeats})
        endpoints.update({endpoint.node: endpoint for endpoint in update.endpoints})
    return {
        subject: replace(endpoint, heartbeat=heartbeats.get(subject, endpoint.heartbeat))
        for subject, endpoint in endpoints.items()
    }


def build_endpoint_claim(step: int, node: NodeId, endpoint: EndpointSnapshot) -> EndpointView:
    """Describe an endpoint that `node` holds at the end of `step`, as one line of the debugger's output."""
    keys = tuple([(entry.key, entry.value) for entry in endpoint.keys if not entry.deleted])
    tombstones = tuple([entry.key for entry in endpoint.keys if entry.deleted])
    return EndpointView(
        step, node, endpoint.node, endpoint.generation, endpoint.heartbeat, endpoint.max_version, keys, tombstones
    )
