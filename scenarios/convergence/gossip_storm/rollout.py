"""The rolling restart, and a look at what it does to the map.

Before a node is restarted its slots go to the one that was restarted last, and stay there. Whoever runs this knows at any time who owns
what: each move is in the ledger, and nobody else moves anything. Four times a second the map of every node is read and written down, until
all are right.

Law 1: maps are read from the nodes' disks: nobody is asked whether it is up to date.
Law 2: a move is in the ledger once both nodes have it on disk: from then on every map that lacks it is old.

Args: `nodes`, `restarts` (how many of them are: 0 on a day without a rollout, when the maps are only looked at), `first_ms` (when it
begins), `every_ms` (from one node to the next, at least), `look_ms` (from look to look), `at_most_ms` (it waits no longer than this for the
last map).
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
        tasks.create_task(rollout.roll())
        tasks.create_task(rollout.look())


class Rollout:
    def __init__(self, process: Process, ledger: Ledger) -> None:
        self._process = process
        self._ledger = ledger
        self._nodes = node_names(process.args["nodes"])
        self._true = SlotMap(Claim(0, node) for node in self._nodes)
        self._moved_ns = [0] * len(self._nodes)  # when each range moved last
        self._rolling = True

    async def roll(self) -> None:
        args = self._process.args
        await asyncio.sleep(args["first_ms"] / 1_000)
        epochs = count(1)
        fresh = self._nodes[-1]
        for node in self._nodes[: args["restarts"]]:
            async with asyncio.TaskGroup() as turn:
                turn.create_task(asyncio.sleep(args["every_ms"] / 1_000))
                for range_, owner in enumerate(self._true.owners):
                    if owner == node:
                        await self._move(range_, Claim(next(epochs), fresh), node)
                self._process.trace("restart", node=node)
            fresh = node
        await asyncio.sleep(
            (len(self._nodes) - args["restarts"]) * args["every_ms"] / 1_000
        )  # a day without a rollout is no shorter
        self._rolling = False

    async def _move(self, range_: int, claim: Claim, before: NodeId) -> None:
        """Law 2. Whoever takes over hears of it first: between the two nobody would serve."""
        for node in (claim.owner, before):
            caller = Caller(self._process.socket_of(node))
            await caller.call_until_answered("assign", range=range_, epoch=claim.epoch, owner=claim.owner)
            caller.close()
        self._true.take(range_, claim)
        self._moved_ns[range_] = now_ns()
        await self._ledger.append("moved", range=range_, epoch=claim.epoch, owner=claim.owner, before=before)

    async def look(self) -> None:
        """Until the last map is right, or it has waited for long enough."""
        args = self._process.args
        for look in count():
            await asyncio.sleep(args["look_ms"] / 1_000)
            rolling = self._rolling  # before the maps are read: a move may come while they are written down
            right = await self._read_maps(look)
            waited_ms = (now_ns() - max(self._moved_ns)) / 1e6
            if not rolling and (right == len(self._nodes) or waited_ms > args["at_most_ms"]):
                return

    async def _read_maps(self, look: int) -> int:
        """How many nodes know the owner of every range."""
        true = self._true.owners
        last_ns = max(self._moved_ns)
        async with asyncio.TaskGroup() as lines:
            maps = {
                node: saved.claims
                for node in self._nodes
                if (saved := read_saved(self._process.work, node)) is not None
            }
            unknown = [0] * len(true)  # in how many maps each range is wrong
            right = 0
            for node, claims in maps.items():
                wrong = [range_ for range_, claim in enumerate(claims) if claim.owner != true[range_]]
                for range_ in wrong:
                    unknown[range_] += 1
                right += not wrong
                owners = " ".join(claim.owner for claim in claims)
                lines.create_task(
                    self._ledger.append("map", look=look, node=node, owners=owners, knows=len(true) - len(wrong))
                )
            if last_ns:
                since_s = round((now_ns() - last_ns) / 1e9, 1)
                lines.create_task(
                    self._ledger.append("looked", look=look, right=right, rolling=self._rolling, since_s=since_s)
                )
        self._measure([moved_ns for range_, moved_ns in enumerate(self._moved_ns) if unknown[range_]], last_ns)
        return right

    def _measure(self, moved_ns: list[int], last_ns: int) -> None:
        """How long the oldest move has been under way that some node does not know of: what an operator would watch.

        A range whose first move is not over has no time yet: both nodes are being told.
        """
        if last_ns and self._process.toggle("sli") == "on":
            now = now_ns()
            behind_s = (now - min(filter(None, moved_ns), default=now)) / 1e9
            self._process.trace("sli", behind_s=round(behind_s, 2))
