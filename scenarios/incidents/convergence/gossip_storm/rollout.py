"""Restarts the cluster's nodes one at a time, and records how quickly they learn where the slots have moved.

Runs as the process `rollout`.

Before a node restarts, its ranges move permanently to the node that was restarted before it: those of n2 move to n1,
for example. Only this process moves ranges, so it always knows the actual owners.

This process periodically samples all maps and compares them with the actual owners. It writes three kinds of record to
its ledger:

- "moved": a range has a new owner.
- "map": one node's map in one sample.
- "looked": the number of correct maps in one sample.

Process args:
    nodes: The cluster size.
    restarts: The number of nodes to restart. With 0 (a baseline run), the maps are only sampled.
    first_ms: The start time of the rollout.
    every_ms: The minimum interval between restarts.
    look_ms: The interval between samples.
    at_most_ms: The maximum time to wait for convergence after the last move.
"""

import asyncio
from itertools import count

from cluster.core.types import NodeId
from scenarios.incidents.convergence.gossip_storm.node import node_names, read_saved_state
from scenarios.incidents.convergence.gossip_storm.slotmap import Claim, SlotMap
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient
from scenarios.record_writer import now_ns


async def main(process: Process) -> None:
    rollout = Rollout(process, Ledger.open(process.ledger_path, process.tasks))
    await process.wait_for_start()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(rollout.restart_nodes())
        tasks.create_task(rollout.sample_maps())


class Rollout:
    """Performs the rolling restart, and records the moves and the nodes' maps in the ledger."""

    def __init__(self, process: Process, ledger: Ledger) -> None:
        self._process = process
        self._ledger = ledger
        self._nodes = node_names(process.args["nodes"])
        self._actual_map = SlotMap(Claim(0, node) for node in self._nodes)
        self._moved_ns = [0] * len(self._nodes)  # time of each range's last move
        self._in_progress = True

    async def restart_nodes(self) -> None:
        """For each node, move its ranges away, and then request its restart by emitting a trace event."""
        args = self._process.args
        await asyncio.sleep(args["first_ms"] / 1_000)
        epochs = count(1)
        last_restarted = self._nodes[-1]
        for node in self._nodes[: args["restarts"]]:
            async with asyncio.TaskGroup() as restart_interval:
                restart_interval.create_task(asyncio.sleep(args["every_ms"] / 1_000))
                for range_, owner in enumerate(self._actual_map.owners):
                    if owner == node:
                        await self._move_range(range_, Claim(next(epochs), last_restarted), node)
                self._process.trace("restart", node=node)
            last_restarted = node
        # A baseline run without restarts lasts just as long.
        await asyncio.sleep((len(self._nodes) - args["restarts"]) * args["every_ms"] / 1_000)
        self._in_progress = False

    async def _move_range(self, range_number: int, new_claim: Claim, previous_owner: NodeId) -> None:
        """Move a range and record the move. The new owner is updated first, so that the range is always served."""
        for node in (new_claim.owner, previous_owner):
            caller = RpcClient(self._process.socket_path(node))
            await caller.call_until_answered("assign", range=range_number, epoch=new_claim.epoch, owner=new_claim.owner)
            caller.close()
        # Record the move only after both owners have persisted it. From now on, a map that lacks the move is stale.
        self._actual_map.apply_claim(range_number, new_claim)
        self._moved_ns[range_number] = now_ns()
        await self._ledger.append(
            "moved", range=range_number, epoch=new_claim.epoch, owner=new_claim.owner, before=previous_owner
        )

    async def sample_maps(self) -> None:
        """Sample the maps until the rollout has ended and either all maps are correct or `at_most_ms` has passed."""
        args = self._process.args
        for sample in count():
            await asyncio.sleep(args["look_ms"] / 1_000)
            in_progress = self._in_progress  # read first, because a move may happen while the sample is being recorded
            correct_maps = await self._record_maps(sample)
            waited_ms = (now_ns() - max(self._moved_ns)) / 1e6
            if not in_progress and (correct_maps == len(self._nodes) or waited_ms > args["at_most_ms"]):
                return

    async def _record_maps(self, sample_number: int) -> int:
        """Record every node's map and return the number of correct maps."""
        actual = self._actual_map.owners
        last_move_ns = max(self._moved_ns)
        async with asyncio.TaskGroup() as appends:
            # Read the maps from disk, so that the result does not depend on what the nodes report.
            maps = {
                node: saved.claims
                for node in self._nodes
                if (saved := read_saved_state(self._process.work_dir, node)) is not None
            }
            stale_counts = [0] * len(actual)  # per range, the number of maps with a wrong owner
            correct_maps = 0
            for node, claims in maps.items():
                stale_ranges = [range_ for range_, claim in enumerate(claims) if claim.owner != actual[range_]]
                for range_ in stale_ranges:
                    stale_counts[range_] += 1
                correct_maps += not stale_ranges
                owners = " ".join(claim.owner for claim in claims)
                appends.create_task(
                    self._ledger.append(
                        "map", look=sample_number, node=node, owners=owners, knows=len(actual) - len(stale_ranges)
                    )
                )
            if last_move_ns:
                since_s = round((now_ns() - last_move_ns) / 1e9, 1)
                appends.create_task(
                    self._ledger.append(
                        "looked", look=sample_number, right=correct_maps, rolling=self._in_progress, since_s=since_s
                    )
                )
        self._trace_lag(
            [moved_ns for range_, moved_ns in enumerate(self._moved_ns) if stale_counts[range_]], last_move_ns
        )
        return correct_maps

    def _trace_lag(self, stale_range_moved_ns: list[int], last_move_ns: int) -> None:
        """Emit a trace event with the age of the oldest move that some map still lacks, if the setting `sli` is on.

        That age is the service level indicator (SLI). `stale_range_moved_ns` has one item per range that is wrong in
        some map: the time at which that range last moved.
        """
        if last_move_ns and self._process.setting("sli") == "on":
            now = now_ns()
            # Skip times of 0, which mean that the range's first move is still in progress.
            behind_s = (now - min(filter(None, stale_range_moved_ns), default=now)) / 1e9
            self._process.trace("sli", behind_s=round(behind_s, 2))
