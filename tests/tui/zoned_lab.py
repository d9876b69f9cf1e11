"""Builds the view of a lab with zones and clients from a simulated run."""

from functools import cache

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.branches.lab_reporter import LabReporter
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY, SAMPLE_INTERVAL_US
from tests.cluster.sim.test_zones import build_setup
from tests.tui.simulated_clients import OperationCounter

CLIENTS_START_US = 3 * SECOND  # after the first election and a transfer


@cache
def simulate_views(script, until_s, zones="three-regions", nodes=None, seed=0):
    """Return the view after each half second. The script's times count from the first election."""
    view = EMPTY

    def listen(event):
        nonlocal view
        view = fold(view, event)

    setup = build_setup(f"{script}\nat 600 heal", zones, seed, tuning=(("interval", "100ms"),), nodes=nodes)
    counter = OperationCounter()
    recorder = TurnRecorder(lambda record: None, LabReporter(listen))
    run = SteppedRun(replace(setup, clients=1), counter.listen, recorder)
    views = []
    for now_us in range(SAMPLE_INTERVAL_US, until_s * SECOND + 1, SAMPLE_INTERVAL_US):
        while run.world.callback_queue[0][0] <= now_us:
            run.advance(1)
            assert not run.is_finished, run.violation
        if now_us == CLIENTS_START_US:
            counter.start_clients(run)
        listen(counter.count(now_us))
        listen(SupervisorTick(now_us, cpu_us=0))
        views.append(view)
    return views


def simulate_view(script, until_s, **options):
    return simulate_views(script, until_s, **options)[-1]
