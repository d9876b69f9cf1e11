"""The entry point of a workload client process, which is forked by the zygote.

The process exits when its connection to the cluster's supervisor closes. Its request rate and timeouts use lab time.
"""

import asyncio
import os
import signal

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.lab.workload.client import Client
from cluster.lab.workload.control_link import SupervisorLink
from cluster.lab.workload.lab_loop import LabLoop
from cluster.processes.scheduling_delay import report_delays
from cluster.telemetry.specs import WorkloadSpec

_NICENESS = 5


def run(spec: bytes) -> None:
    """Run the client that `spec`, a msgpack `WorkloadSpec`, describes. This never returns."""
    decoded = msgspec.msgpack.decode(spec, type=WorkloadSpec)
    os.nice(_NICENESS)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    clock = LabClock(decoded.clock_path)
    with asyncio.Runner(loop_factory=lambda: LabLoop(clock)) as runner:
        runner.run(_run_client(decoded, clock))


async def _run_client(spec: WorkloadSpec, clock: LabClock) -> None:
    loop = asyncio.get_running_loop()
    async with asyncio.TaskGroup() as tasks:
        client = Client(spec, tasks)
        _, link = await loop.create_unix_connection(
            lambda: SupervisorLink(spec.name, client.handle_message, lambda: os._exit(0)), spec.control_path
        )
        tasks.create_task(report_delays(spec.name, clock, link.send))
        await client.run(link)
