"""Tracks the process of each node when an incident runs on faultline's own Raft cluster instead of real etcd."""

from __future__ import annotations

from cluster.core.types import Micros, NodeId
from cluster.processes.zygote import Continued, Exited, Report, Started, Stopped
from cluster.supervisor.event_hub import EventHub
from cluster.telemetry.events import NodeReady, ProcessChanged


class NodeProcesses:
    """Emits a `ProcessChanged` event whenever a node's process changes state.

    This class also implements `ProcessRegistry`, through which the telemetry collector validates new connections.
    """

    def __init__(self, nodes: tuple[NodeId, ...], event_hub: EventHub) -> None:
        self.nodes = nodes
        self.clients: tuple[str, ...] = ()  # the incident's own processes are the clients, and send no telemetry here
        self._event_hub = event_hub
        self._epochs = dict.fromkeys(nodes, 0)
        self._pids = dict.fromkeys(nodes, 0)
        self._serving: set[NodeId] = set()

    def epoch(self, name: str) -> int:
        """Return how many times the node has been launched. This *epoch* identifies its newest process."""
        return self._epochs[name]

    def begin_epoch(self, node: NodeId) -> int:
        """Count another launch of the node, and return the new epoch."""
        self._epochs[node] += 1
        return self._epochs[node]

    def mark_ready(self, event: NodeReady) -> None:
        """Record that a node has started to serve requests."""
        self._serving.add(event.node)
        self._emit_state(event.node, event.at_us, "up", "serves")

    def on_report(self, node: NodeId, report: Report) -> None:
        """Record that a node's process has started, stopped, continued or exited."""
        match report:
            case Started(pid=pid, at_us=at_us):
                self._pids[node] = pid
                self._serving.discard(node)
                self._emit_state(node, at_us, "starting", "started")
            case Stopped(at_us=at_us):
                self._emit_state(node, at_us, "paused", "SIGSTOP")
            case Continued(at_us=at_us):
                self._emit_state(node, at_us, "up" if node in self._serving else "starting", "SIGCONT")
            case Exited(at_us=at_us, status=status):
                self._emit_state(node, at_us, "down", f"exited with {status}")
            case _:
                pass

    def _emit_state(self, node: NodeId, at_us: Micros, state: str, reason: str) -> None:
        self._event_hub.emit(ProcessChanged(at_us, node, state, self._pids[node], self._epochs[node], reason))
