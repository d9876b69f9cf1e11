"""The router's main loop, with a minimal target and with this test as the supervisor."""

import asyncio
import socket
import tempfile
import threading

import pytest

from cluster.net.framing import Codec, FrameSplitter
from cluster.runtime.event_loop import loop_factory
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol import control
from cluster.user_systems.router.loop import TICK_US, Router

LOOPS = pytest.mark.parametrize("create_loop", [asyncio.new_event_loop, loop_factory()], ids=["asyncio", "fastest"])
CODEC = Codec(control.FromRouter)


class Target:
    """Calls `on_tick` with the router."""

    def __init__(self, router, on_tick):
        self.tick = lambda: on_tick(router)

    def advance(self):
        return TICK_US

    def count_traffic(self):
        return TrafficCounted(0)

    def close(self):
        pass


def run_router(create_loop, on_tick, is_complete):
    """Run a router until it has sent reports that satisfy `is_complete`, and return them."""
    reports = []

    def supervise(server):
        frames = FrameSplitter()
        with server.accept()[0] as connection:
            while not is_complete(reports) and (data := connection.recv(4096)):
                reports.extend(map(CODEC.decode_body, frames.feed(data)))

    async def serve(spec):
        with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as supervisor:
            # The runner cancels the router's tasks.
            await Router(spec, listener, supervisor, asyncio, lambda router: Target(router, on_tick)).run()

    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as server:
        paths = {"control_path": f"{directory}/control", "pipes_path": f"{directory}/pipes", "log_dir": directory}
        spec = control.RouterSpec(options=UserNodeOptions(command=()), nodes=(), clients=0, seed=1, **paths)
        server.bind(spec.control_path)
        server.listen()
        supervisor = threading.Thread(target=supervise, args=(server,))
        supervisor.start()
        try:
            with asyncio.Runner(loop_factory=create_loop) as runner:
                runner.run(serve(spec))
        finally:
            supervisor.join()
    return reports


@LOOPS
def test_reports_that_exceed_the_socket_buffer_arrive(create_loop):
    responses = [control.Response(number, text="x" * 100_000) for number in range(40)]

    def send_all(router):
        for response in responses:
            router.outbox.send(response)

    reports = run_router(create_loop, send_all, lambda reports: len(reports) >= len(responses))
    assert reports[: len(responses)] == responses


@LOOPS
def test_error_in_a_callback_ends_the_router(create_loop):
    with pytest.raises(ZeroDivisionError):
        run_router(create_loop, lambda router: 1 / 0, lambda reports: False)
