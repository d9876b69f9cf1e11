"""Shuts a lab down: ends its faults, stops its processes, and then closes its sockets.

The nodes and workload clients stop first, and then the zygote.

Invariants:
- Every step has a deadline. A process that does not exit when asked is killed.
- A shutdown is reported as clean only after verifying that all children are reaped, that none is paused, and that the
  socket file is removed.
"""

from cluster.clock.lab_clock import REAL_TIME_SPEED
from cluster.clock.monotonic import now_us
from cluster.lab.supervisor.attach import LabAttachServer
from cluster.lab.supervisor.collector import Collector
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.output_files import OutputFiles
from cluster.processes.owner import ZYGOTE_GONE, ProcessOwner
from cluster.telemetry.events import ENDED_WITH_LAB, FreezeChanged, LabClosed

_TERMINATE_TIMEOUT_S = 0.4
_ZYGOTE_EXIT_TIMEOUT_S = 1.0
_DISCONNECT_TIMEOUT_S = 0.5


async def end_lab(
    lab: Lab,
    children: ProcessOwner,
    collector: Collector,
    attach_server: LabAttachServer,
    output_files: OutputFiles,
    reason: str,
) -> bool:
    """Shut the lab down, send `LabClosed` to the attached clients, and return whether the shutdown was clean."""
    lab.begin_shutdown()
    lab.checkers.finish_stats()
    lab.injector.clear(ENDED_WITH_LAB)
    if lab.fault_table.frozen:
        lab.clock.set_speed(REAL_TIME_SPEED, now_us())
        lab.event_hub.emit(FreezeChanged(now_us(), False))
    await lab.stop_gracefully()
    names = (*lab.fleet.clients, *lab.fleet.nodes)
    for name in names:
        lab.fleet.terminate(name)

    def kill() -> None:
        for name in names:
            lab.fleet.set_running(name, False, "the lab ended")

    result = await children.shut_down(
        grace_s=_TERMINATE_TIMEOUT_S, zygote_grace_s=_ZYGOTE_EXIT_TIMEOUT_S, kill_remaining=kill
    )
    problems = [f"{name.partition('.')[0]} did not exit" for name in sorted(result.survivors)]
    if not lab.fleet.are_all_resumed:
        problems.append("a process was still paused")
    if reason == ZYGOTE_GONE:
        problems.append(result.zygote.description)
    elif result.zygote.code != 0:  # a zygote that was killed could not report what happened to its children
        problems.append("the zygote did not exit cleanly")
    if not collector.close():
        problems.append("the control socket was not removed")
    if lab.event_hub.view.ops is not None:
        lab.event_hub.emit(lab.checkers.stats.build_event(now_us()))  # the operations since the last periodic count
    clean = not problems
    closed = LabClosed(now_us(), clean, reason if clean else f"{reason}: {', '.join(problems)}")
    # Finish the files first: even the last write can fail, and clients receive nothing after `LabClosed`.
    output_files.write_event(closed)
    output_files.close()
    output_files.report_write_failures(lab.event_hub)
    lab.event_hub.emit(closed)
    await attach_server.close(_DISCONNECT_TIMEOUT_S)
    return clean
