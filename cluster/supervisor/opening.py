"""What follows by itself once a lab has been opened: the nodes without a vote, the workload, the first rumour."""

from __future__ import annotations

from cluster.core.types import MS, Micros
from cluster.supervisor.lab import LEADER_WITHIN_US, Lab
from cluster.telemetry.roster import leader_of

_OTHERS_WITHIN_US: Micros = 500 * MS


def complete(lab: Lab) -> None:
    """Each in its own time."""
    lab.tasks.create_task(_start_others(lab))
    lab.tasks.create_task(_start_workload(lab))
    lab.tasks.create_task(_send_first_rumour(lab))


async def _start_others(lab: Lab) -> None:
    """Fifty processes that start at once keep an election waiting. Whoever has had a process and is down meanwhile stays so."""
    if len(lab.voters) < len(lab.members):
        await lab.event_hub.until(lambda view: leader_of(view) is not None, _OTHERS_WITHIN_US)
    for node in tuple(lab.members):
        if lab.fleet.never_started(node) and not lab.ending:
            lab.start(node, "started")


async def _start_workload(lab: Lab) -> None:
    """It begins when there is somebody to serve it: failures before that would prove nothing.

    Its clients start while the voters, all up, wait for their first election: earlier they would keep these from the processor.
    """
    await lab.event_hub.until(
        lambda view: all(view.nodes[voter].process != "starting" for voter in lab.voters), _OTHERS_WITHIN_US
    )
    lab.start_clients("started")
    await lab.event_hub.until(lambda view: leader_of(view) is not None, LEADER_WITHIN_US)
    lab.pace(lab.rate if lab.workload_on else 0.0)


async def _send_first_rumour(lab: Lab) -> None:
    """A first rumour once everybody listens: how news travels can be seen, and is measured, in every lab."""
    if await lab.event_hub.until(lambda view: all(node.state for node in view.nodes.values()), LEADER_WITHIN_US):
        lab.collector.order(lab.dice.choice(tuple(lab.members)), "rumour", "lab started")
