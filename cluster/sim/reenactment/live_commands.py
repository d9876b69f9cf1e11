"""Finds the commands that changed a live run, with the nodes that they hit and the time that they really lasted.

`isolate leader`, and `heal` three seconds later, become one command: `isolate n2 for 3s`. An `every` command becomes
its executions, and a rejected command becomes nothing.
"""

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.commands import Command, model, parse
from cluster.core.errors import UsageError
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, SECOND, Micros
from cluster.sim.reenactment.live_run import LiveRun, get_time
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome

# A fault ends a little after its deadline. Within these limits, "for 2s" is kept, as the operator typed it.
_DURATION_TOLERANCE: Final = 0.05
_DURATION_TOLERANCE_US_MAX: Final[Micros] = 100 * MS
# The journal has only the time at which a command completed. Its first effect is at most this much earlier.
_COMPLETION_US_MAX: Final[Micros] = SECOND
# Something else ended these faults, and will do so again.
_ENDED_INDIRECTLY: Final = (e.ENDED_BY_CRASH, e.ENDED_BY_FORGET)
_CopiedCommand = model.Forget | model.Get | model.SetSetting | model.Timeout | model.Workload


class LiveCommand(msgspec.Struct, frozen=True):
    """One command. `requested` has the roles that the operator used. Only a fault has the last three fields."""

    at_us: Micros
    command: Command
    requested: Command
    fault_id: int = 0
    until_us: Micros = 0
    startup_us: Micros = 0

    @classmethod
    def without_roles(cls, at_us: Micros, command: Command) -> LiveCommand:
        return cls(at_us, command, command)


def list_commands(run: LiveRun, *, includes_startup: bool) -> list[LiveCommand]:
    """List the commands in time order. With `includes_startup`, a crash lasts until the new process is serving."""
    commands = [*_list_faults(run, includes_startup), *_list_tunings(run), *_list_completed(run)]
    rumours = [each for each in run.find(e.RumourLearned) if each.node == each.origin]
    commands += [LiveCommand.without_roles(each.at_us, model.Rumour(each.text, each.node)) for each in rumours]
    return sorted(commands, key=get_time)


def with_duration(command: Command, for_us: Micros) -> Command:
    """Return a fault with another duration, in whole milliseconds."""
    return replace(command, for_us=max(1, round(for_us / MS)) * MS)


def _list_faults(run: LiveRun, includes_startup: bool) -> Iterator[LiveCommand]:
    ends = {end.id: end for end in run.find(e.FaultEnded)}
    announced: dict[int, e.FaultBegan] = {}
    for fault in run.find(e.FaultBegan):
        earlier = announced.get(fault.id)
        announced[fault.id] = fault
        if earlier is not None:
            yield from _list_released_nodes(run, earlier, fault)
            continue
        command = parse(fault.text)
        requested = _parse_requested(run, fault, command)
        if isinstance(command, model.Wipe):
            yield LiveCommand(fault.at_us, command, requested, fault.id, fault.at_us)
        elif isinstance(command, model.Fault):
            planned_until_us = fault.at_us + model.active_duration_us(command)
            planned = LiveCommand(fault.at_us, command, requested, fault.id, planned_until_us)
            end = ends.get(fault.id)
            if end is None or end.reason == e.ENDED_WITH_LAB:
                yield planned
            elif end.reason in _ENDED_INDIRECTLY:
                yield replace(planned, until_us=end.at_us)
            elif includes_startup and isinstance(command, model.Crash):
                yield _with_startup(_with_end(planned, end.at_us), _find_startup_end(run, fault, end) - end.at_us)
            else:
                yield _with_end(planned, end.at_us)


def _with_end(fault: LiveCommand, until_us: Micros) -> LiveCommand:
    tolerance_us = min((fault.until_us - fault.at_us) * _DURATION_TOLERANCE, _DURATION_TOLERANCE_US_MAX)
    if abs(until_us - fault.until_us) <= tolerance_us:
        return replace(fault, until_us=until_us)
    command = with_duration(fault.command, until_us - fault.at_us)
    requested = with_duration(fault.requested, until_us - fault.at_us)
    return replace(fault, command=command, requested=requested, until_us=until_us)


def _with_startup(crash: LiveCommand, startup_us: Micros) -> LiveCommand:
    """Prolong a crash by the time that the new process took to start. A simulated process starts at once."""
    assert isinstance(crash.command, model.Crash)
    startup_us = round(startup_us / MS) * MS
    for_us = model.active_duration_us(crash.command) + startup_us
    return replace(
        crash,
        command=with_duration(crash.command, for_us),
        requested=with_duration(crash.requested, for_us),
        until_us=crash.until_us + startup_us,
        startup_us=startup_us,
    )


def _parse_requested(run: LiveRun, fault: e.FaultBegan, resolved: Command) -> Command:
    if not fault.requested_text:
        return resolved
    requested = parse(fault.requested_text, run.dialect)
    return requested if type(requested) is type(resolved) else resolved


def _find_startup_end(run: LiveRun, crash: e.FaultBegan, end: e.FaultEnded) -> Micros:
    for ready in run.find(e.NodeReady, end.at_us):
        if ready.node in crash.targets:
            return ready.at_us
    return end.at_us


def _list_released_nodes(run: LiveRun, before: e.FaultBegan, after: e.FaultBegan) -> Iterator[LiveCommand]:
    """Yield the `restart` or `resume` that took some nodes out of a fault, unless `crash` or `forget` did."""
    if not after.changed_us:
        return
    at_us = run.to_clock(after.changed_us)
    nodes = tuple(node for node in before.targets if node not in after.targets)
    for done in run.find(e.CommandDone, at_us - 1)[:1]:
        if isinstance(_parse_completed(run, done), model.Crash | model.Forget):
            return
    if isinstance(parse(after.text), model.Crash):
        yield LiveCommand.without_roles(at_us, model.Restart(nodes))
    else:
        yield LiveCommand.without_roles(at_us, model.Resume(nodes))


def _list_tunings(run: LiveRun) -> Iterator[LiveCommand]:
    """Yield a `tune` for each `tune` and its `undo`."""
    for event in run.find(e.TuningChanged):
        if event.cause != "reset" and event.changes:
            changes = tuple((name, event.tuning.format_value(name)) for name, _ in event.changes)
            yield LiveCommand.without_roles(event.at_us, model.Tune(changes))


def _list_completed(run: LiveRun) -> Iterator[LiveCommand]:
    """Yield the commands that have no event of their own."""
    previous_us = -1
    for done in run.find(e.CommandDone):
        command = _parse_completed(run, done)
        since_us = max(previous_us, done.at_us - _COMPLETION_US_MAX)
        if isinstance(command, model.Transfer):
            yield _find_transfer(run, command, since_us, done.at_us)
        elif isinstance(command, model.MembershipCommand):
            changes = run.find(e.MembershipReported, since_us, done.at_us)
            yield LiveCommand.without_roles(min(map(get_time, (done, *changes))), command)
        elif isinstance(command, model.Reset):
            yield LiveCommand.without_roles(_find_reset_time(run, done), command)
        elif isinstance(command, model.Put):
            sent_us = done.at_us - _predict_write_us(run, command, done.at_us)
            yield LiveCommand.without_roles(max(previous_us, sent_us), command)
        elif isinstance(command, _CopiedCommand):
            yield LiveCommand.without_roles(done.at_us, command)
        previous_us = done.at_us


def _parse_completed(run: LiveRun, done: e.CommandDone) -> Command | None:
    if done.result.outcome is not CommandOutcome.DONE:
        return None
    try:
        return parse(done.text, run.dialect)
    except UsageError:
        return None  # the debugger's requests, such as breakpoints, are not lab commands


def _predict_write_us(run: LiveRun, put: model.Put, at_us: Micros) -> Micros:
    zones = run.places_at(at_us).zones
    if not zones or not run.elections:
        return 0
    return zones.predict_write_us(put.zone or zones.zone_of_client(1), run.election_before(at_us).node, run.lab.voters)


def _find_transfer(run: LiveRun, requested: model.Transfer, since_us: Micros, done_us: Micros) -> LiveCommand:
    for role in run.find(e.RoleReported, since_us, done_us):
        if role.cause is not None and role.cause.code is RoleEvent.LEADERSHIP_TRANSFER:
            return LiveCommand(role.at_us, model.Transfer((role.node,)), requested)
    return LiveCommand.without_roles(done_us, requested)


def _find_reset_time(run: LiveRun, done: e.CommandDone) -> Micros:
    """Return the moment before the new cluster's first node started. Each node starts once, with an empty disk."""
    starts: dict[str, Micros] = {}
    for ready in run.find(e.NodeReady, until_us=done.at_us):
        starts[ready.node] = ready.at_us
    winner = run.election_before(done.at_us).node
    # A slow node may not have started yet, and then has the time of its previous process.
    since_us = starts.get(winner, done.at_us) - _COMPLETION_US_MAX
    return min((at_us for at_us in starts.values() if at_us > since_us), default=done.at_us) - 1
