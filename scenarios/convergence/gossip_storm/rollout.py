"""The operator's rolling restart, and a monitor that samples every node's slot map.

Before a node is restarted, its slots move permanently to the previously restarted node. Only this process moves slots,
so it always knows the actual owners. It records every node's map four times per second until all maps are correct. The
fixed variant also reports the convergence lag (`sli`).

Invariants:
- Maps are read from the nodes' disks, so the result does not depend on what the nodes report.
- A move is recorded in the ledger once both nodes have persisted it. From then on, a map without it is stale.

Process args:
    nodes: The cluster size.
    restarts: The number of nodes to restart. With 0 (a baseline run), the maps are only sampled.
    first_ms: The start time of the rollout.
    every_ms: The minimum interval between restarts.
    look_ms: The interval between samples.
    at_most_ms: The maximum time to wait for convergence after the last move.
"""

from __future__ import annotations

import asyncio
from itertools import count

from cluster.core.types import NodeId
from scenarios.convergence.gossip_storm.node import node_names, read_saved
from scenarios.convergence.gossip_storm.slotmap import Claim, SlotMap
from scenarios.kit.calls import Caller
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.lines import now_ns


async def main(process: Process) -> None:
    rollout = Rollout(process, Ledger.open(process.ledger_path, process.tasks))
    await process.go()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(rollout.restart_nodes())
        tasks.create_task(rollout.sample_maps())


class Rollout:
    def __init__(self, process: Process, ledger: Ledger) -> None:
        self._process = process
        self._ledger = ledger
        self._nodes = node_names(process.args["nodes"])
        self._actual = SlotMap(Claim(0, node) for node in self._nodes)
        self._moved_ns = [0] * len(self._nodes)  # time of each range's last move
        self._rolling = True

    async def restart_nodes(self) -> None:
        """Move each node's ranges away, then emit the trace event that triggers its restart."""
        args = self._process.args
        await asyncio.sleep(args["first_ms"] / 1_000)
        epochs = count(1)
        last_restarted = self._nodes[-1]
        for node in self._nodes[: args["restarts"]]:
            async with asyncio.TaskGroup() as restart_interval:
                restart_interval.create_task(asyncio.sleep(args["every_ms"] / 1_000))
                for range_, owner in enumerate(self._actual.owners):
                    if owner == node:
                        await self._move(range_, Claim(next(epochs), last_restarted), node)
                self._process.trace("restart", node=node)
            last_restarted = node
        # A baseline run without restarts lasts just as long.
        await asyncio.sleep((len(self._nodes) - args["restarts"]) * args["every_ms"] / 1_000)
        self._rolling = False

    async def _move(self, range_: int, claim: Claim, before: NodeId) -> None:
        """Move a range and record the move. The new owner is updated first, so that the range is always served."""
        for node in (claim.owner, before):
            caller = Caller(self._process.socket_of(node))
            await caller.call_until_answered("assign", range=range_, epoch=claim.epoch, owner=claim.owner)
            caller.close()
        self._actual.apply_claim(range_, claim)
        self._moved_ns[range_] = now_ns()
        await self._ledger.append("moved", range=range_, epoch=claim.epoch, owner=claim.owner, before=before)

    async def sample_maps(self) -> None:
        """Sample the maps until all are correct after the rollout, or `at_most_ms` has passed."""
        args = self._process.args
        for sample in count():
            await asyncio.sleep(args["look_ms"] / 1_000)
            rolling = self._rolling  # read first, because a move may happen while the sample is being recorded
            correct = await self._read_maps(sample)
            waited_ms = (now_ns() - max(self._moved_ns)) / 1e6
            if not rolling and (correct == len(self._nodes) or waited_ms > args["at_most_ms"]):
                return

    async def _read_maps(self, sample: int) -> int:
        """Record every node's map and return the number of correct maps."""
        actual = self._actual.owners
        last_ns = max(self._moved_ns)
        async with asyncio.TaskGroup() as lines:
            maps = {
                node: saved.claims
                for node in self._nodes
                if (saved := read_saved(self._process.work, node)) is not None
            }
            stale_counts = [0] * len(actual)  # per range, the number of maps with a wrong owner
            correct = 0
            for node, claims in maps.items():
                wrong = [range_ for range_, claim in enumerate(claims) if claim.owner != actual[range_]]
                for range_ in wrong:
                    stale_counts[range_] += 1
                correct += not wrong
                owners = " ".join(claim.owner for claim in claims)
                lines.create_task(
                    self._ledger.append("map", look=sample, node=node, owners=owners, knows=len(actual) - len(wrong))
                )
            if last_ns:
                since_s = round((now_ns() - last_ns) / 1e9, 1)
                lines.create_task(
                    self._ledger.append("looked", look=sample, right=correct, rolling=self._rolling, since_s=since_s)
                )
        self._trace_lag([moved_ns for range_, moved_ns in enumerate(self._moved_ns) if stale_counts[range_]], last_ns)
        return correct

    def _trace_lag(self, moved_ns: list[int], last_ns: int) -> None:
        """Trace the convergence lag: the age of the oldest move that has not reached every node.

        A range whose first move is still in progress has no timestamp yet and is ignored.
        """
        if last_ns and self._process.toggle("sli") == "on":
            now = now_ns()
            behind_s = (now - min(filter(None, moved_ns), default=now)) / 1e9
            self._process.trace("sli", behind_s=round(behind_s, 2))
