"""Finds the state of a live cluster at the start of a window: its settings, its members and its active faults."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.commands import Command, model
from cluster.commands.settings import with_bugs, with_setting
from cluster.commands.tuning import Tuning, TuningChange, with_tuning
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.raft.membership import Membership
from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.sim.reenactment.live_commands import LiveCommand, with_duration
from cluster.sim.reenactment.live_run import LiveRun, get_time
from cluster.sim.reenactment.window import Window, list_active_faults, predict_election_us
from cluster.sim.reenactment_plan import StartState
from cluster.telemetry import events as e
from cluster.telemetry.profiles import PROFILES, slow_down_for_large_lab
from cluster.telemetry.specs import LabSpec

DEFAULT_RATE: Final = round(LabSpec().workload_rate)
# A busier workload would use up the debugger's steps, and changes no election in the simulator.
_RATE_MAX: Final = 2 * DEFAULT_RATE
# A failure detector ignores a node until it has had a heartbeat, so earlier faults return only after these rounds.
_HEALTHY_ROUNDS: Final = 3


def find_profile_policy(lab: e.LabOpened) -> Policy:
    """Return the settings of the lab's profile. Raise `UsageError` if the lab had none."""
    if lab.profile not in PROFILES:
        raise UsageError("this is not a live run with one of the timing profiles, so its settings are not known")
    return slow_down_for_large_lab(PROFILES[lab.profile], len(lab.nodes))


def list_tuning_changes(policy: Policy, tuning: Tuning | None) -> list[TuningChange]:
    """Return the changes that give `policy` the values of `tuning`."""
    if tuning is None:
        return []
    changes: list[TuningChange] = []
    if tuning.interval_us != policy.gossip.interval_us:
        changes.append(("interval", tuning.format_value("interval")))  # first, because other values follow it
    current = Tuning.from_policy(with_tuning(policy, changes))
    return changes + [(name, tuning.format_value(name)) for name in current.changed_parameters(tuning)]


def find_policy(run: LiveRun, commands: Sequence[LiveCommand], at_us: Micros) -> Policy:
    """Return the settings with which the nodes ran at a time."""
    policy = with_bugs(with_tuning(find_profile_policy(run.lab), run.lab.settings), run.lab.injected_bugs)
    if policy.raft.election_min_us != run.lab.election_min_us:
        raise UsageError("this lab has its own election timeouts, so it cannot be re-enacted")
    for each in commands:
        if isinstance(each.command, model.SetSetting) and _has_taken_effect(run, each, at_us):
            policy = with_setting(policy, each.command.setting, each.command.value)
    tuning = run.lab.tuning
    for change in run.find(e.TuningChanged, until_us=at_us):
        tuning = change.tuning
    return with_tuning(policy, list_tuning_changes(policy, tuning))


def _has_taken_effect(run: LiveRun, setting: LiveCommand, at_us: Micros) -> bool:
    """A node applies `set` when it next starts. The simulated nodes all start alike, so they follow the majority."""
    restarted = {ready.node for ready in run.find(e.NodeReady, setting.at_us, at_us)}
    return len(restarted) >= run.lab.quorum


def find_start_state(run: LiveRun, commands: Sequence[LiveCommand], window: Window) -> StartState:
    election = run.election_before(window.warm_us)
    present = _list_present_nodes(run, window.warm_us)
    added = [each.node for each in run.find(e.NodeAdded, window.warm_us, window.known_us)]
    nodes = tuple(sorted_by_number({*present, *added}))
    return StartState(
        policy=find_policy(run, commands, window.warm_us),
        nodes=nodes,
        absent=tuple(node for node in nodes if node not in present),
        voters=_find_membership(run, commands, window.warm_us).voters,
        leader=election.node,
        term=election.term,
    )


def _list_present_nodes(run: LiveRun, at_us: Micros) -> list[NodeId]:
    is_present = dict.fromkeys(run.lab.nodes, True)
    changes: list[e.NodeAdded | e.NodeForgotten] = [*run.find(e.NodeAdded, until_us=at_us)]
    changes += run.find(e.NodeForgotten, until_us=at_us)
    for change in sorted(changes, key=get_time):
        is_present[change.node] = isinstance(change, e.NodeAdded)
    return [node for node in is_present if is_present[node]]


def _find_membership(run: LiveRun, commands: Sequence[LiveCommand], at_us: Micros) -> Membership:
    resets_us = [each.at_us for each in commands if isinstance(each.command, model.Reset) and each.at_us < at_us]
    leader = run.election_before(at_us).node
    membership = Membership(run.lab.voters)
    for ready in run.find(e.NodeReady, until_us=at_us):
        if ready.node == leader and ready.membership is not None:
            membership = ready.membership  # with `--data`, an earlier lab may have changed it
    for report in run.find(e.MembershipReported, max(resets_us, default=-1), at_us):
        if report.is_committed:
            membership = report.membership
    return membership


def list_window_commands(
    run: LiveRun, commands: Sequence[LiveCommand], window: Window, policy: Policy
) -> list[LiveCommand]:
    """Return the window's commands, after those that bring back what earlier commands had left in force."""
    rate = DEFAULT_RATE if run.lab.workload_rate is None else round(run.lab.workload_rate)
    earlier: list[Command] = [model.Workload(DEFAULT_RATE)]  # the rate for `workload on`, if there was no other
    if rate != DEFAULT_RATE:
        earlier.append(model.Workload(rate))
    lasting = [each for each in commands if isinstance(each.command, model.Workload | model.SetSetting)]
    earlier += [each.command for each in lasting if each.at_us <= window.warm_us]
    present = _list_present_nodes(run, window.warm_us)
    for own in run.places_at(window.warm_us).settings:
        if own.node in present:
            earlier.append(model.SetAtNodes((own.node,), own.setting, own.value))
    chosen = [LiveCommand.without_roles(window.start_us, command) for command in earlier]

    if learners := _find_membership(run, commands, window.warm_us).learners:
        chosen.append(LiveCommand.without_roles(window.start_us, model.Add(learners, learner=True)))
    elected_us = window.start_us + predict_election_us(run, window.warm_us)
    again_us = min(window.warm_us, elected_us + _HEALTHY_ROUNDS * policy.gossip.interval_us)
    for fault in list_active_faults(commands, window.warm_us):
        command = with_duration(_find_remaining_fault(run, fault, window.warm_us), fault.until_us - again_us)
        chosen.append(replace(fault, at_us=again_us, command=command, requested=command))

    inside = [each for each in commands if window.warm_us < each.at_us <= window.known_us]
    chosen += [each for each in inside if not isinstance(each.command, model.Reset)]
    return [_limit_rate(each) for each in chosen]


def _find_remaining_fault(run: LiveRun, fault: LiveCommand, at_us: Micros) -> Command:
    """Return a fault without the nodes that have been restarted or resumed."""
    command = fault.command
    for change in run.find(e.FaultBegan):
        if change.id == fault.fault_id and change.changed_us and run.to_clock(change.changed_us) <= at_us:
            command = replace(command, targets=change.targets)
    return command


def _limit_rate(live: LiveCommand) -> LiveCommand:
    if isinstance(live.command, model.Workload) and (live.command.rate or 0) > _RATE_MAX:
        return LiveCommand.without_roles(live.at_us, model.Workload(_RATE_MAX))
    return live
