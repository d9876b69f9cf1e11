"""Measures throughput, latency and CPU time for `bench raft`, when the load generator runs in this process."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence

from tui.tools.bench.baselines.interface import WARM_S, LoadCounter, LoadResult, cpu_s


async def measure_load(slots: LoadCounter, pids: Sequence[int], for_s: float) -> LoadResult:
    """Let a running load warm up, measure it for `for_s` seconds, and then stop it from sending.

    `slots` is the counter that the load updates. `pids` are the server processes, whose CPU time is measured.
    """
    await asyncio.sleep(WARM_S)
    servers_before = cpu_s(pids)
    load_before = time.process_time()
    began = time.perf_counter()
    slots.counting = True
    await asyncio.sleep(for_s)
    slots.counting = slots.running = False
    took_s = time.perf_counter() - began
    return LoadResult(
        done=slots.done,
        failed=slots.failed,
        took_s=took_s,
        latencies_us=slots.latencies_us,
        server_cpu_s=cpu_s(pids) - servers_before,
        load_cpu_s=time.process_time() - load_before,
    )
