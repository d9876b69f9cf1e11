"""The metrics of a lab, derived from its `ClusterView`.

An on-call drill must not export these metrics, because they would reveal the active faults to the trainee.
"""

from collections import Counter
from collections.abc import Iterator

from cluster.commands import display_command
from cluster.core.types import SECOND
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.servers import LEADER
from cluster.telemetry.event_types.traffic import NodeTraffic
from cluster.telemetry.events import NodeState
from cluster.telemetry.view import ClusterView
from tui.metrics.series import Metric, Sample

_PROCESS_STATES = ("starting", "up", "paused", "down")
_CHECK_STATUSES = ("ok", "violated", "unknown")
_NODE = ("node",)

FROZEN = Metric("faultline_lab_frozen", "1 while the lab is frozen, otherwise 0.")
FAULTS = Metric("faultline_lab_faults_total", "Faults injected.")
ACTIVE_FAULTS = Metric("faultline_lab_active_faults", "Number of active faults, by kind.", ("kind",))
LEADER_TERMS = Metric("faultline_lab_leader_terms_total", "Number of terms in which a leader was elected.")
CHECK_STATUS = Metric("faultline_check_status", "Status of each check: 1 for the current status.", ("check", "status"))
REQUESTS = Metric("faultline_client_requests_total", "Completed client operations.", ("outcome",))
LATENCY_P50 = Metric("faultline_client_latency_p50_seconds", "Median client latency in the last interval.")
LATENCY_P99 = Metric("faultline_client_latency_p99_seconds", "p99 client latency in the last interval.")
UNAVAILABLE = Metric(
    "faultline_client_unavailable_seconds_total", "Total time during which no client operation succeeded."
)
NODE_STATE = Metric("faultline_node_state", "State of each node's process: 1 for the current state.", ("node", "state"))
NODE_STARTS = Metric("faultline_node_starts_total", "Number of times that the node's process has started.", _NODE)
NODE_LEADER = Metric("faultline_node_leader", "1 if the node acts as a leader, otherwise 0.", _NODE)
NODE_SENT = Metric("faultline_node_sent_messages_total", "Messages sent by the node.", _NODE)
NODE_RECEIVED = Metric("faultline_node_received_messages_total", "Messages received by the node.", _NODE)
NODE_DROPPED = Metric(
    "faultline_node_dropped_messages_total", "Number of the node's messages that were dropped.", _NODE
)
NODE_CPU = Metric("faultline_node_cpu_usage_ratio", "The node's CPU usage in the last interval; 1 is one core.", _NODE)
# Built-in nodes only.
NODE_FSYNC = Metric("faultline_node_fsync_seconds", "The node's recent median fsync latency.", _NODE)
NODE_SUSPECTED = Metric(
    "faultline_node_suspected_peers", "Number of peers suspected by the node's failure detector.", _NODE
)
RAFT_TERM = Metric("faultline_raft_term", "The node's current term.", _NODE)
RAFT_LAST = Metric("faultline_raft_last_index", "The index of the last entry in the node's log.", _NODE)
RAFT_COMMIT = Metric("faultline_raft_commit_index", "The node's commit index.", _NODE)
RAFT_APPLIED = Metric("faultline_raft_applied_index", "The index of the last entry that the node applied.", _NODE)
# User-supplied nodes only.
NODE_MEMORY = Metric("faultline_node_memory_bytes", "Memory used by the node and its child processes.", _NODE)
NODE_PENDING = Metric(
    "faultline_node_pending_requests", "Number of client requests awaiting a response from the node.", _NODE
)


def sample_lab(view: ClusterView) -> Iterator[Sample]:
    """Yield the samples of a lab. A node that is not up has no gauges besides its state, as they would be stale."""
    if view.lab is None:
        return
    run = view.lab.run  # the epoch of the lab's counters: `own --test-count` runs several labs
    yield FROZEN.sample(view.frozen)
    yield FAULTS.sample(view.faults_total, epoch=run)
    yield LEADER_TERMS.sample(view.leader_terms_total, epoch=run)
    for kind, count in Counter(display_command(active.fault.kind) for active in view.faults.values()).items():
        yield ACTIVE_FAULTS.sample(count, kind)
    for name, check in view.checks.items():
        yield from (
            CHECK_STATUS.sample(check.state == status, display_check(name), status) for status in _CHECK_STATUSES
        )
    yield from _sample_clients(view, run)
    for node in view.nodes.values():
        name = view.name_of(node.node)
        yield from (NODE_STATE.sample(node.process == state, name, state) for state in _PROCESS_STATES)
        yield NODE_STARTS.sample(node.epoch > 0, name, epoch=(run, node.epoch))
        if node.state is not None:
            yield from _sample_built_in_node(view, node.state, run)
    for traffic in view.traffic.counts.nodes:
        yield from _sample_own_node(view, traffic, run)


def _sample_clients(view: ClusterView, run: str) -> Iterator[Sample]:
    if (ops := view.ops) is None:
        return
    for outcome, count in {"ok": ops.ok, "fail": ops.failed, "unknown": ops.unknown}.items():
        yield REQUESTS.sample(count, outcome, epoch=run)
    yield UNAVAILABLE.sample(ops.unavailable_us / SECOND, epoch=run)
    if ops.p99_us:  # 0 means that no operation succeeded in the interval
        yield LATENCY_P50.sample(ops.p50_us / SECOND)
        yield LATENCY_P99.sample(ops.p99_us / SECOND)


def _sample_built_in_node(view: ClusterView, state: NodeState, run: str) -> Iterator[Sample]:
    name = state.node
    node = view.nodes[name]
    process = run, state.epoch
    yield NODE_SENT.sample(state.sent, name, epoch=process)
    yield NODE_RECEIVED.sample(state.received, name, epoch=process)
    yield NODE_DROPPED.sample(sum(count for _, count in state.dropped), name, epoch=process)
    if node.process != "up" or state.epoch != node.epoch:
        return
    yield NODE_LEADER.sample(state.role == "leader", name)
    yield NODE_CPU.sample(node.cpu_percent / 100, name)
    yield NODE_FSYNC.sample(state.fsync_us / SECOND, name)
    yield NODE_SUSPECTED.sample(sum(not belief.alive for belief in state.peer_statuses), name)
    yield RAFT_TERM.sample(state.term, name)
    yield RAFT_LAST.sample(state.last_index, name)
    yield RAFT_COMMIT.sample(state.commit, name)
    yield RAFT_APPLIED.sample(state.applied, name)


def _sample_own_node(view: ClusterView, traffic: NodeTraffic, run: str) -> Iterator[Sample]:
    """Yield the samples of a user-supplied node. The lab counts its messages, so the counts survive a restart."""
    if (node := view.nodes.get(traffic.node)) is None:
        return
    name = view.name_of(traffic.node)
    dropped = sum(link.dropped for link in view.traffic.counts.links if link.source == traffic.node)
    yield NODE_SENT.sample(traffic.sent, name, epoch=run)
    yield NODE_RECEIVED.sample(traffic.received, name, epoch=run)
    yield NODE_DROPPED.sample(dropped, name, epoch=run)
    if node.process != "up":
        return
    is_elected = any(term.node == traffic.node and not term.ended_us for term in view.leader_terms)
    is_leader = traffic.role == LEADER if traffic.role else is_elected
    yield NODE_LEADER.sample(is_leader or traffic.node in view.traffic.counts.stale_leaders, name)
    yield NODE_CPU.sample(traffic.cpu_percent / 100, name)
    yield NODE_MEMORY.sample(traffic.memory_bytes, name)
    yield NODE_PENDING.sample(traffic.pending, name)
