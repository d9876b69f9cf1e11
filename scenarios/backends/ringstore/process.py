"""The process entry point for one node of the ring store.

The zygote starts the process on behalf of the incident runner.

Invariants:
- The process exits immediately when its control connection to the runner closes.
- A node that gives up on reaching a seed exits with `EXIT_NO_SEEDS`, and may be restarted.
"""

import asyncio
import os
import random
import sys
import traceback
from collections.abc import Callable

import msgspec

from cluster.core.errors import EnvironmentFailed, OutcomeUnknown
from cluster.core.types import NodeId, Rng
from cluster.lab.node.process import loop_factory
from cluster.lab.workload.run_clock import loop_with_lab_clock, now_us
from cluster.net.connection import CallbackConnection
from cluster.processes.zygote import EXIT_CRASHED
from scenarios.backends.etcd.interface import Refused
from scenarios.backends.etcd.lock import KvLock
from scenarios.backends.etcd.open_client import open_urls
from scenarios.backends.ringstore.node import LiveNode
from scenarios.backends.ringstore.protocol import (
    EXIT_NO_SEEDS,
    FROM_NODE,
    TO_NODE,
    PlanApplied,
    SeedRegistry,
    SetPlan,
    SetPolicy,
    StoreSpec,
    TraceEvent,
)

_SEED_LOCK_NAME = "seed"
_POLLS_PER_TTL = 8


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


async def follow_seed_registry(
    registry: SeedRegistry, node: NodeId, start_count: int, rng: Rng, on_seed: Callable[[NodeId], None]
) -> None:
    """Keep trying to register `node` as the seed, until cancelled.

    Whenever the registry's entry changes, call `on_seed` with the node that it names. `start_count` is the number of
    times that `node` has started, which identifies its incarnation.

    The *registry* is a key-value store with one *entry*: a key that names the seed, and that expires unless the seed
    renews it. The entry is implemented as a `KvLock`. An *incarnation* is one start of a node's process.

    Invariants:
    - There is one seed at a time. Every node, serving or starting, tries to create the entry if it is missing.
    - The entry names one incarnation of a node. A node ignores an entry that names one of its own earlier incarnations.
    - While the registry is unreachable, the last known entry stays in effect.
    """
    incarnation = f"{node}.{start_count}"
    last_entry = ""
    lock = None
    while True:
        try:
            lock = lock or KvLock(
                await open_urls(registry.urls, incarnation, rng, timeout_ms=registry.ttl_ms), registry.prefix
            )
            entry = await _renew_or_read_entry(lock, incarnation, registry.ttl_ms)
        except Refused, OutcomeUnknown, EnvironmentFailed:
            entry = last_entry
        seed = entry.partition(".")[0]
        if entry not in ("", last_entry) and (seed != node or entry == incarnation):
            last_entry = entry
            on_seed(seed)
        await asyncio.sleep(registry.ttl_ms / _POLLS_PER_TTL / 1_000)


async def _renew_or_read_entry(lock: KvLock, incarnation: str, ttl_ms: int) -> str:
    """Renew the entry if it names `incarnation`, or create it if it is missing.

    Return the incarnation that the entry names afterwards, or "" if there is no entry.
    """
    if (
        await lock.extend(_SEED_LOCK_NAME, incarnation, ttl_ms)
        or await lock.acquire(_SEED_LOCK_NAME, incarnation, ttl_ms) is not None
    ):
        return incarnation
    return await lock.holder(_SEED_LOCK_NAME) or ""
