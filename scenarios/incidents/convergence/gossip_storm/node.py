"""A cluster node process: it serves the slots that it believes it owns and redirects other requests with MOVED.

Runs as the processes `n1` to `n50`.

The new owner of a range announces the move in its own gossip state, which the other nodes pass on.

Broken variant: each gossip message carries the state of only two random nodes. Fixed variant: a message carries the
state that the receiver lacks, and `pull` and `boost` are on.

The node persists a map change before acting on it, and a restarted node resumes from the saved map.

Process args:
    nodes: The cluster size. Nodes are named `n1`, `n2`, …
    second_ms: The real duration of one simulated second, in milliseconds.

Settings:
    payload: The number of random nodes whose state a message carries, or "delta" for what the receiver lacks.
    fanout, interval_ms: The number of peers contacted in each gossip round, and the interval between rounds.
    pull: With "on", the receiver of a message responds with its own state (push-pull gossip).
    boost: With "on", the node raises its fanout to 6 for three seconds after its slot map changes.
"""

import asyncio
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import NodeId
from cluster.lab.workload.run_clock import now_us
from scenarios.incidents.convergence.gossip_storm.datagrams import GossipSocket
from scenarios.incidents.convergence.gossip_storm.member import GossipConfig, Member, SavedState, build_gossip_config
from scenarios.incidents.convergence.gossip_storm.slotmap import Claim
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve
from scenarios.record_writer import write_atomically

MOVED = 301  # the RPC status of a redirect
STATS_INTERVAL_SECONDS = 4
# the settings that can change between rounds
GOSSIP_SETTINGS = ("fanout", "boost", "payload", "interval_ms", "pull")


def state_path(work_dir: Path, node: NodeId) -> Path:
    """Return the path of a node's state file, which holds a `SavedState` as MessagePack."""
    return work_dir / f"{node}.conf"


def read_saved_state(work_dir: Path, node: NodeId) -> SavedState | None:
    """Read a node's state file. Return None if the node has not saved its state yet."""
    try:
        return msgspec.msgpack.decode(state_path(work_dir, node).read_bytes(), type=SavedState)
    except FileNotFoundError:
        return None


def node_names(count: int) -> tuple[NodeId, ...]:
    return tuple(f"n{number}" for number in range(1, count + 1))


async def main(process: Process) -> None:
    node = Node(process)
    await serve(
        process.socket_path(process.name),
        {"get": node.serve_slot, "slots": node.report_slot_map, "assign": node.assign_range},
        process.tasks,
    )
    process.tasks.create_task(node.gossip_forever())
    process.tasks.create_task(node.trace_gossip_stats())
    with closing(node.gossip_socket):
        await process.serve_forever()


class Node:
    """A node's RPC handlers and gossip loop, which connect its `Member` state machine to sockets and the disk."""

    def __init__(self, process: Process) -> None:
        self._process = process
        nodes = node_names(process.args["nodes"])
        # The first start models a long-running cluster: every node owns one range, and all maps agree.
        saved = read_saved_state(process.work_dir, process.name) or SavedState(
            0, tuple(Claim(0, node) for node in nodes)
        )
        self._config = self._current_config()
        self._member = Member(process.name, nodes, saved, self._config, process.rng)
        self._save_state()
        self._messages_received = 0
        self._messages_with_updates = 0
        self.gossip_socket = GossipSocket(process.work_dir, process.name, self._on_gossip)

    async def gossip_forever(self) -> None:
        """Run gossip rounds forever, applying setting changes between rounds."""
        while True:
            await asyncio.sleep(max(0, self._member.next_tick_us() - now_us()) / 1e6)
            if (config := self._current_config()) != self._config:
                self._config = config
                self._member.reconfigure(config)
            self.gossip_socket.send(self._member.tick(now_us()))

    async def trace_gossip_stats(self) -> None:
        """Periodically trace how many gossip messages arrived, and how many of them changed the slot map."""
        while True:
            await asyncio.sleep(STATS_INTERVAL_SECONDS * self._process.args["second_ms"] / 1_000)
            self._process.trace(
                "gossip.stats", received=self._messages_received, with_updates=self._messages_with_updates
            )
            self._messages_received = 0
            self._messages_with_updates = 0

    async def serve_slot(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Serve a slot that this node owns, or redirect the client to the owner in this node's map."""
        owner = self._member.slot_map.owner_of(args["slot"])
        return (OK, {}) if owner == self._process.name else (MOVED, {"to": owner})

    async def report_slot_map(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return this node's slot map, as the owner of each range."""
        return OK, {"owners": self._member.slot_map.owners}

    async def assign_range(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Apply a slot move that the rolling restart (`rollout.py`) requests."""
        if self._member.assign_range(args["range"], Claim(args["epoch"], args["owner"]), now_us()):
            self._save_state()
        return OK, {}

    def _on_gossip(self, sender: NodeId, message: GossipMessage) -> None:
        sends, changed = self._member.receive(sender, message, now_us())
        self._messages_received += 1
        if changed:
            self._messages_with_updates += 1
            self._save_state()
        self.gossip_socket.send(sends)

    def _save_state(self) -> None:
        """Write the node's state to disk atomically."""
        write_atomically(
            state_path(self._process.work_dir, self._process.name), msgspec.msgpack.encode(self._member.state_to_save())
        )

    def _current_config(self) -> GossipConfig:
        return build_gossip_config(
            {name: self._process.setting(name) for name in GOSSIP_SETTINGS}, self._process.args["second_ms"] / 1_000
        )
