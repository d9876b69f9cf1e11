"""How a lab ends: faults first, then processes, then the zygote, then the sockets, then the directory.

Law 1: every step has a deadline; what does not end when asked is killed; nothing waits for ever.
Law 2: `clean` is what was found afterwards, not what was attempted: all children reaped, none stopped, the socket gone.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from pathlib import Path

from cluster.clock.lab_clock import PARTS
from cluster.clock.monotonic import now_us
from cluster.processes.children import ZYGOTE_GONE, Children
from cluster.processes.exits import exit_of, last_words
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.lab import Lab
from cluster.supervisor.seats import Seats
from cluster.telemetry.events import ENDED_WITH_LAB, FreezeChanged, LabClosed

_TERMINATE_WITHIN_S = 0.4
_KILL_WITHIN_S = 2.0
_ZYGOTE_S = 1.0
_SEATS_S = 0.5


async def end_lab(lab: Lab, children: Children, seats: Seats, event_hub: EventHub, why: str) -> bool:
    """Returns whether it was clean. The seats have heard `LabClosed` then, and are closed."""
    lab.stop_clocks()
    for lease in lab.leases.active():
        lab.finish(lease, ENDED_WITH_LAB)
    if lab.leases.frozen:
        lab.clock.run(PARTS, now_us())
        event_hub.tell(FreezeChanged(now_us(), False))
    names = (*lab.fleet.clients, *lab.fleet.nodes)
    for name in names:
        lab.fleet.terminate(name)
    if not await _is_done_within(children.all_gone(), _TERMINATE_WITHIN_S):
        for name in names:
            lab.fleet.want(name, False, "the lab ended")
        await _is_done_within(children.all_gone(), _KILL_WITHIN_S)
    left = [f"{name.partition('.')[0]} did not exit" for name in sorted(children.names)]
    if not lab.fleet.none_stopped:
        left.append("a process was still paused")
    # It leaves by itself: one that was killed could not say what became of its children.
    status = await children.close(_ZYGOTE_S)
    if why == ZYGOTE_GONE:
        left.append(exit_of(status, last_words(Path(lab.place.log_dir) / "zygote.log")).how)
    elif status != 0:
        left.append("the zygote did not exit cleanly")
    if not lab.collector.close():
        left.append("the control socket was not removed")
    clean = not left
    event_hub.tell(LabClosed(now_us(), clean, why if clean else f"{why}: {', '.join(left)}"))
    if not await _is_done_within(seats.close(), _SEATS_S):
        seats.abort()
    return clean


async def _is_done_within(what: Awaitable[object], seconds: float) -> bool:
    try:
        await asyncio.wait_for(what, seconds)
    except TimeoutError:
        return False
    return True
