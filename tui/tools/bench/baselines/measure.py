"""Measures throughput, latency and CPU time for `bench raft`, when the load generator runs in this process."""

import asyncio
import time
from collections.abc import Sequence

from tui.tools.bench.baselines.interface import WARM_UP_S, LoadCounter, LoadResult, total_cpu_s


async def measure_load(
    counter: LoadCounter, pids: Sequence[int], duration_s: float, warm_up_s: float = WARM_UP_S
) -> LoadResult:
    """Let a running load generator warm up, measure for `duration_s` seconds, and then stop the generator.

    The generator reports completed requests to `counter`. `pids` are the server processes, whose CPU time is measured.
    """
    await asyncio.sleep(warm_up_s)
    servers_before = total_cpu_s(pids)
    load_before = time.process_time()
    began = time.perf_counter()
    counter.counting = True
    await asyncio.sleep(duration_s)
    counter.counting = counter.running = False
    took_s = time.perf_counter() - began
    return LoadResult(
        succeeded=counter.succeeded,
        failed=counter.failed,
        elapsed_s=took_s,
        latencies_us=counter.latencies_us,
        server_cpu_s=total_cpu_s(pids) - servers_before,
        load_cpu_s=time.process_time() - load_before,
    )
