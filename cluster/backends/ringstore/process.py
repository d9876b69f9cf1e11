"""The process entry point for one node of the ring store, faultline's Cassandra-style database.

A fork server (the zygote) starts the process on behalf of the *runner*, the process that controls an incident run.

Invariants:
- The process exits immediately when its control connection to the runner closes.
- A node that gives up on reaching a seed (a node to join through) exits with `EXIT_NO_SEEDS`, and may be restarted.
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
    PlanApplied,
    SetPlan,
    SetPolicy,
    StoreSpec,
    TraceEvent,
)
from cluster.backends.ringstore.registry import follow_seed_registry
from cluster.net.connection import CallbackConnection
from cluster.node.process import loop_factory
from cluster.processes.zygote import EXIT_CRASHED
from cluster.workload.run_clock import loop_with_lab_clock, now_us


def run(payload: bytes) -> None:
    """Run a node until it exits. `payload` is a MessagePack-encoded `StoreSpec`."""
    spec = msgspec.msgpack.decode(payload, type=StoreSpec)
    with asyncio.Runner(loop_factory=loop_with_lab_clock(spec.clock_path, loop_factory())) as runner:
        runner.run(_run_node(spec))


async def _run_node(spec: StoreSpec) -> None:
    node: LiveNode | None = None
    plan = spec.plan

    def on_message(connection: CallbackConnection[SetPlan | SetPolicy], message: SetPlan | SetPolicy) -> None:
        nonlocal plan
        if isinstance(message, SetPlan):
            plan = message.plan
            if node is not None:
                node.apply(plan)
        elif node is not None:
            node.update_policy(message.policy)

    control = CallbackConnection(TO_NODE, on_message, lambda connection: os._exit(0))
    await asyncio.get_running_loop().create_unix_connection(lambda: control, spec.control_path)

    def send_to_runner(message: PlanApplied | TraceEvent) -> None:
        control.send(FROM_NODE, message)

    rng = random.Random(f"{spec.rng_seed}/{spec.node}/{spec.incarnation}")  # reproducible; not used for secrets
    if spec.start_delay_us:
        send_to_runner(TraceEvent(spec.node, now_us(), "held_back", {"ms": spec.start_delay_us // 1_000}))
        await asyncio.sleep(spec.start_delay_us / 1e6)
    async with asyncio.TaskGroup() as tasks:
        node = LiveNode(spec, rng, send_to_runner, _crash_with_error)
        await node.serve(tasks, plan)
        if spec.registry is not None:
            tasks.create_task(
                follow_seed_registry(spec.registry, spec.node, spec.incarnation, rng, node.on_seed_discovered)
            )
        seeds = await node.gave_up
        print(f"Unable to gossip with any seeds: [{', '.join(seeds)}]", file=sys.stderr)  # noqa: T201 - the node's log
        raise SystemExit(EXIT_NO_SEEDS)


def _crash_with_error(error: BaseException) -> None:
    """Log the traceback of an internal error, and exit immediately."""
    traceback.print_exception(error, file=sys.stderr)
    sys.stderr.flush()
    os._exit(EXIT_CRASHED)
