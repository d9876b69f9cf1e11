"""A lab waits for its workload clients, which start after the nodes."""

import asyncio
from types import SimpleNamespace

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.lab.session.driver import LabDriver
from cluster.telemetry.control import VerifyAckedWrites
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.fakes import fake_lab


async def test_readiness_and_final_check_wait_for_a_late_client(tmp_path):
    async def is_ready():
        driver = LabDriver(SimpleNamespace(initial=ClusterView(), name="test"))
        driver.reporter.feed(tuple(fake.told))
        return await driver.wait_until_ready(0)

    async with fake_lab(tmp_path, nodes=1) as fake, asyncio.timeout(60):
        lab = fake.lab
        lab.workload.verify_acked_writes()
        fake.event_hub.emit(lab.checkers.stats.build_event(now_us()))
        assert not await is_ready()

        received = asyncio.Queue()
        lab.clients.register(SimpleNamespace(send_message=received.put_nowait), *lab.fleet.clients)
        fake.event_hub.emit(SupervisorTick(now_us(), 0))
        while not isinstance(await received.get(), VerifyAckedWrites):
            pass
        await fake.event_hub.wait_until(lambda view: not view.ops.clients_starting, 60 * SECOND)
        assert await is_ready()
