"""A node of the store as an operating-system process: what the run's zygote forks.

Law 1: when the line to the runner ends, so does the process, at once.
Law 2: a node that finds none of its seeds leaves by itself, with a status of its own: whoever started it may start it again.
"""

from __future__ import annotations

import asyncio
import os
import random
import sys
import traceback

import msgspec

from cluster.backends.ringstore.node import LiveNode
from cluster.backends.ringstore.protocol import (
    EXIT_NO_SEEDS,
    FROM_NODE,
    TO_NODE,
    PlanInForce,
    SetPlan,
    SetPolicy,
    StoreSpec,
    Traced,
)
from cluster.backends.ringstore.registry import follow_seed_registry
from cluster.net.connection import CallbackConnection
from cluster.node.process import loop_factory
from cluster.processes.zygote import EXIT_CRASHED
from cluster.workload.run_clock import loop_with_lab_clock, now_us


def run(payload: bytes) -> None:
    spec = msgspec.msgpack.decode(payload, type=StoreSpec)
    with asyncio.Runner(loop_factory=loop_with_lab_clock(spec.clock, loop_factory())) as runner:
        runner.run(_run_node(spec))


async def _run_node(spec: StoreSpec) -> None:
    node: LiveNode | None = None
    plan = spec.plan

    def heard(line: CallbackConnection[SetPlan | SetPolicy], message: SetPlan | SetPolicy) -> None:
        nonlocal plan
        if isinstance(message, SetPlan):
            plan = message.plan
            if node is not None:
                node.apply(plan)
        elif node is not None:
            node.retune(message.policy)

    line = CallbackConnection(TO_NODE, heard, lambda line: os._exit(0))
    await asyncio.get_running_loop().create_unix_connection(lambda: line, spec.control)

    def tell(message: PlanInForce | Traced) -> None:
        line.send(FROM_NODE, message)

    dice = random.Random(f"{spec.seed}/{spec.node}/{spec.life}")  # repeatable; nothing secret comes from it
    if spec.wait_us:
        tell(Traced(spec.node, now_us(), "held_back", {"ms": spec.wait_us // 1_000}))
        await asyncio.sleep(spec.wait_us / 1e6)
    async with asyncio.TaskGroup() as tasks:
        node = LiveNode(spec, dice, tell, _crash_with_error)
        await node.serve(tasks, plan)
        if spec.registry is not None:
            tasks.create_task(follow_seed_registry(spec.registry, spec.node, spec.life, dice, node.named))
        seeds = await node.gave_up
        print(f"Unable to gossip with any seeds: [{', '.join(seeds)}]", file=sys.stderr)  # noqa: T201 - its log
        raise SystemExit(EXIT_NO_SEEDS)  # law 2


def _crash_with_error(error: BaseException) -> None:
    """A law of our own is broken: the last line of the log says which."""
    traceback.print_exception(error, file=sys.stderr)
    sys.stderr.flush()
    os._exit(EXIT_CRASHED)
