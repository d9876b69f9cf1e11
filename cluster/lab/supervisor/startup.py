"""Completes a lab's startup after `Lab.start_voters`.

The remaining stages start the non-voting nodes and the workload, and send a rumour.
"""

import asyncio

from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND, Micros
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.workload import LEADER_TIMEOUT_US
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR

_STAGE_TIMEOUT_US: Micros = 500 * MS


def complete(lab: Lab) -> None:
    """Schedule the remaining startup stages. Each waits for its own precondition."""
    lab.checkers.stats.clients_starting = True
    lab.tasks.create_task(_start_non_voters(lab))
    lab.tasks.create_task(_start_workload(lab))
    lab.tasks.create_task(_send_first_rumour(lab))


async def _start_non_voters(lab: Lab) -> None:
    """Start the non-voting nodes after the first election. Starting up to 50 nodes at once would delay that election.

    A node that has already been started and has gone down since stays down.
    """
    if len(lab.launcher.voters) < len(lab.launcher.nodes):
        await lab.event_hub.wait_until(lambda view: find_running_leader(view) is not None, _STAGE_TIMEOUT_US)
    for node in lab.launcher.nodes:
        if lab.fleet.never_started(node) and not lab.is_shutting_down:
            lab.launcher.start_node(node, "started")


async def _start_workload(lab: Lab) -> None:
    """Start the client processes once the voters are up, and let them send requests once there is a leader.

    Starting the clients earlier would take CPU from the voters, and requests sent before the election would only fail.
    """
    await lab.event_hub.wait_until(
        lambda view: all(view.nodes[voter].process != "starting" for voter in lab.launcher.voters), _STAGE_TIMEOUT_US
    )
    lab.launcher.start_clients("started")
    await lab.event_hub.wait_until(lambda view: find_running_leader(view) is not None, LEADER_TIMEOUT_US)
    if zones := lab.launcher.places.zones:  # a far follower does not know the leader yet, so it cannot redirect
        await asyncio.sleep(zones.longest_round_trip_us / SECOND)
    lab.workload.set_rate(lab.workload.rate if lab.workload.enabled else 0.0)
    while not await lab.workload.wait_for_clients():
        continue  # the process that started the lab enforces the timeout
    lab.checkers.stats.clients_starting = False
    lab.event_hub.emit(lab.checkers.stats.build_event(now_us()))


async def _send_first_rumour(lab: Lab) -> None:
    """Send a rumour once all nodes are reporting, so that every lab shows and measures gossip propagation."""
    if await lab.event_hub.wait_until(lambda view: all(node.state for node in view.nodes.values()), LEADER_TIMEOUT_US):
        lab.nodes.send_command(lab.rng.choice(lab.launcher.nodes), "rumour", STARTUP_RUMOUR)
