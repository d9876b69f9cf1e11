"""Turns a change into a `Question`: the step at which the run forks, and the overrides of both sides."""

from collections.abc import Iterable
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.places import PlacesCommand
from cluster.commands.script import parse_script
from cluster.commands.settings import SAFEGUARDS, SHARED, display_setting, format_setting, with_setting
from cluster.commands.targets import find_zone_name
from cluster.commands.tuning import with_tuning
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.debug_commands import Change, DelayMessage, Drop, DropFault, LabCommand, ResizeFault
from cluster.debugger.raft.leader_terms import list_elections
from cluster.scripts.schedule import executed_command
from cluster.sim.branches.branch import Branch
from cluster.sim.environment import sample_environment
from cluster.sim.questions.faults import EVENT_NOUNS, RunFault, find_fault, list_faults
from cluster.sim.questions.period import Rumor, estimate_timing, extend_period, find_rumor, find_settled_time
from cluster.sim.scripting.no_effect import explain_no_effect
from cluster.sim.scripting.overrides import (
    AddLabClients,
    Override,
    OverrideAction,
    Prolong,
    Reseed,
    RunLater,
    adds_lab_clients,
    format_override,
    parse_override,
)
from cluster.sim.setup import Setup
from cluster.text.durations import format_precise_duration
from cluster.text.phrases import join_words

# The run forks this many heartbeats early. Each heartbeat restarts the followers' election timers, so the timers that
# the fault meets differ between reruns, and follow a changed setting.
_LEAD_HEARTBEATS: Final = 2
# Clients that send less often than this would miss a short outage, and exaggerate a long one.
_REQUEST_GAP_MAX_US: Final[Micros] = 50 * MS
_MEAN_THINK_FACTOR: Final = 4  # think times have a long tail, so their mean is about this many times the typical one
# An idle leader makes progress once in each heartbeat interval, so only a gap of two is a lack of progress.
_STALL_HEARTBEATS: Final = 2
_NEW_FAULT_MAX_US: Final[Micros] = 20 * SECOND  # of a longer one, only the beginning is compared
_FIRST_LEADER_US: Final[Micros] = SECOND  # by then, every follower and most clients have found the first leader
_STEPS_PER_SEARCH: Final = 1_000
_Setting = model.SetSetting | model.Tune | PlacesCommand
_TUNING_PHRASES = {
    "detector": "the {} detector",
    "threshold": "a φ threshold of {}",
    "timeout": "a detector timeout of {}",
}


class Question(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that is needed to answer a question, also in another process.

    Attributes:
        setup: That of the debugged branch.
        premise: The change in words, such as "without pre-vote".
        change: The override that only the changed side has.
        changes_duration: Whether that override gives the fault another duration.
        is_forecast: Whether the change is a transfer, a new fault or the like, which begins at the current step.
        adds_fault: Whether it is a new fault, which begins at `start_us`.
        is_in_force: Whether it is a setting that the run already has.
        earlier: The overrides up to `fork_step`.
        later: The other overrides, rewritten to apply to any rerun.
        adds_clients: Whether the reruns get the clients of a live lab, because the run's own send too little.
        startup_us: The part of the fault's duration in which its node starts again.
        start_us, end_us: The period to compare.
        writes_until_us: The end of the part of that period in which the zones' writes are timed.
        differs_from_us: The time before which the change cannot matter.
        stop_reason: Why `end_us` is early, or "".
        stall_min_us: The shortest lack of progress that counts, on both sides.
    """

    setup: Setup
    premise: str
    change: str
    changes_duration: bool
    is_forecast: bool
    adds_fault: bool
    is_in_force: bool
    fault: RunFault | None
    fork_step: int
    fork_us: Micros
    earlier: tuple[str, ...]
    later: tuple[str, ...]
    adds_clients: bool
    startup_us: Micros
    start_us: Micros
    end_us: Micros
    writes_until_us: Micros
    differs_from_us: Micros
    stop_reason: str
    stall_min_us: Micros
    seeds: int

    def format_override(self, action: OverrideAction) -> str:
        return format_override(Override(self.fork_step + 1, action))

    def build_setup(self, lines: Iterable[str]) -> Setup:
        return replace(self.setup, overrides=(*self.earlier, *lines))


class _Subject(NamedTuple):
    """What a question is about: a fault, a rumor, a message, or else the current moment. It begins in `step`."""

    step: int
    at_us: Micros
    fault: RunFault | None = None
    is_message: bool = False
    is_forecast: bool = False


def build_question(branch: Branch, step: int, change: Change, seeds: int = 0) -> Question:
    """Build the question that the user asks at `step`. Raise `UsageError` if the change does not apply."""
    subject = _find_subject(branch, step, change)
    fault = subject.fault
    premise = describe_change(branch, change, fault)
    before = branch.policy_at(subject.step - 1)
    after = _apply_setting(before, change)
    timing = estimate_timing(before, after, _find_allowance_us(branch, subject, change))
    fork_step = _choose_fork_step(branch, subject)
    is_in_force = isinstance(change, LabCommand) and _is_in_force(branch, fork_step, change.command, after == before)
    startup_us = 0 if fault is None else find_startup_us(branch.setup, fault)

    action: OverrideAction | None = None
    fault_us = 0 if fault is None else fault.duration_us
    if isinstance(change, LabCommand) and isinstance(change.command, model.Fault):
        # It begins a little later, so that it meets other election timers in each rerun.
        action = RunLater(_LEAD_HEARTBEATS * before.raft.heartbeat_us, change.command)
        subject = subject._replace(at_us=subject.at_us + action.delay_us)
        fault_us = min(change.command.for_us, _NEW_FAULT_MAX_US)

    end_us = subject.at_us + fault_us + timing.settle_us
    differs_from_us = subject.at_us
    if fault is not None:
        end_us = find_settled_time(branch, fault, timing)
    if isinstance(change, DelayMessage):
        end_us += change.delay_us
    elif isinstance(change, DropFault) and fault is not None:
        change = DropFault(fault.id)
    elif isinstance(change, ResizeFault) and fault is not None:
        change = ResizeFault(fault.id, change.duration_us + startup_us)
        differs_from_us += min(fault.duration_us, change.duration_us)
        end_us = max(end_us, subject.at_us + change.duration_us + timing.settle_us)
    end_us, is_complete = extend_period(branch, subject.step, end_us, timing)
    stop_reason = "" if is_complete else "the faults go on"

    later, lost_at_us = _carry_over(branch, fork_step)
    if lost_at_us is not None and lost_at_us < end_us:
        end_us = max(subject.at_us, lost_at_us)
        stop_reason = "this branch changes a message"
    return Question(
        setup=branch.setup,
        premise=premise,
        change=format_override(Override(fork_step + 1, action or change)),
        changes_duration=isinstance(change, ResizeFault),
        is_forecast=subject.is_forecast,
        adds_fault=action is not None,
        is_in_force=is_in_force,
        fault=fault,
        fork_step=fork_step,
        fork_us=branch.at_us(fork_step),
        earlier=_list_earlier(branch, fork_step),
        later=later,
        adds_clients=_has_sparse_clients(branch.setup),
        startup_us=startup_us,
        start_us=subject.at_us,
        end_us=end_us,
        # The writes after a fault would hide those during it, if it is long enough to have any after its election.
        writes_until_us=min(end_us, subject.at_us + fault_us) if 2 * fault_us >= timing.settle_us else end_us,
        differs_from_us=differs_from_us,
        stop_reason=stop_reason,
        stall_min_us=_STALL_HEARTBEATS * max(before.raft.heartbeat_us, after.raft.heartbeat_us),
        seeds=seeds,
    )


def drop_fault(branch: Branch, step: int, change: DropFault) -> tuple[RunFault, Setup]:
    """Return the fault that the user means at `step`, and the setup of the same run without it."""
    fault = _find_subject(branch, step, change).fault
    assert fault is not None, "the change is to a fault"
    later, _ = _carry_over(branch, fault.step - 1)
    dropped = format_override(Override(fault.step, DropFault(fault.id)))
    return fault, replace(branch.setup, overrides=(*_list_earlier(branch, fault.step - 1), *later, dropped))


def has_lab_clients(setup: Setup) -> bool:
    is_reenacted = setup.reenactment is not None and setup.reenactment.has_lab_clients
    return is_reenacted or adds_lab_clients(setup.overrides)


def add_lab_clients(branch: Branch, fork_step: int) -> Setup:
    """Return the setup of the same run, in which the clients of a live lab start after `fork_step`."""
    later, _ = _carry_over(branch, fork_step)
    added = format_override(Override(fork_step + 1, AddLabClients()))
    return replace(branch.setup, overrides=(*_list_earlier(branch, fork_step), *later, added))


def find_startup_us(setup: Setup, fault: RunFault) -> Micros:
    """Return how long the node took to start after this crash in the live run, or 0."""
    origins = () if setup.reenactment is None or fault.kind != "crash" else setup.reenactment.origins
    return next((origin.startup_us for origin in origins if origin.fault_id == fault.id), 0)


def _find_subject(branch: Branch, step: int, change: Change) -> _Subject:
    if isinstance(change, Drop | DelayMessage):
        delivery_step = _find_delivery(branch, change.message_id)
        return _Subject(delivery_step, branch.at_us(delivery_step), is_message=True)
    if isinstance(change, LabCommand):
        is_setting = isinstance(change.command, model.SetSetting | model.Tune | model.SetAtNodes | model.SetRoundTrip)
        fault = find_current_fault(branch, step) if is_setting else None
        if fault is None and not _is_shared_setting(change.command):
            step = wait_for_first_leader(branch, step)
            return _Subject(step + 1, branch.at_us(step), is_forecast=True)
        rumor = find_rumor(branch, step)
        if rumor is not None and (fault is None or _is_about_rumor(branch, change, rumor, fault)):
            return _Subject(rumor.step, rumor.at_us)
        return _Subject(step + 1, branch.at_us(step)) if fault is None else _Subject(fault.step, fault.at_us, fault)
    fault = find_fault(branch, step, change.fault_id)
    if fault is None:
        raise UsageError("this run has no fault: inject one first, as in 'pause leader for 2s'")
    if isinstance(change, ResizeFault) and fault.kind == "wipe":
        raise UsageError(f"fault #{fault.id} ({fault.text}) has no duration: try 'what if drop fault'")
    return _Subject(fault.step, fault.at_us, fault)


def find_current_fault(branch: Branch, step: int) -> RunFault | None:
    """Return the fault that a setting is asked about. With zones, the present matters more than a long past fault."""
    fault = find_fault(branch, step)
    if fault is None or not branch.setup.zones:
        return fault
    policy = branch.policy_at(min(step, branch.steps_available))
    is_past = fault.end_us + estimate_timing(policy, policy, 0).settle_us < branch.at_us(step)
    return None if is_past and (branch.end_us is None or branch.at_us(step) < branch.end_us) else fault


def _is_shared_setting(command: model.Command) -> bool:
    return isinstance(command, model.SetSetting | model.Tune)


def wait_for_first_leader(branch: Branch, step: int) -> int:
    """Return `step` or, if the cluster has had no leader by then, a step soon after its first election."""
    while not (elections := list_elections(branch.trace)) and not branch.over:
        branch.advance_to(branch.steps_available + _STEPS_PER_SEARCH)
    if not elections or elections[0].step <= step:
        return step
    elected = elections[0]
    settled_step = branch.step_at(elected.at_us + _FIRST_LEADER_US) or elected.step
    is_running = branch.end_us is None or branch.at_us(settled_step) < branch.end_us
    return settled_step if is_running else elected.step


def _find_allowance_us(branch: Branch, subject: _Subject, change: Change) -> Micros:
    """Return the most that distance adds to a write on either side."""
    zones = branch.trace.places_at(subject.step).zones
    if isinstance(change, LabCommand) and isinstance(change.command, model.SetRoundTrip):
        return max(zones.request_allowance_us, zones.with_round_trip(change.command.round_trip).request_allowance_us)
    return zones.request_allowance_us


def _is_in_force(branch: Branch, fork_step: int, command: model.Command, has_same_policy: bool) -> bool:
    """Return whether the run has this setting already. Raise `UsageError` if another command would have no effect."""
    if _is_shared_setting(command):
        return has_same_policy
    if isinstance(command, model.Skew | model.Drift) and sample_environment(branch.setup).lease_reads:
        raise UsageError(f"{command.verb} cannot start mid-run because this run uses lease reads")
    no_effect = explain_no_effect(branch.world_at(fork_step), command)
    if no_effect is not None and not isinstance(command, PlacesCommand):
        raise UsageError(no_effect.describe())
    return no_effect is not None


def _is_about_rumor(branch: Branch, change: Change, rumor: Rumor, fault: RunFault) -> bool:
    """The fanout mainly affects rumors. The interval also affects suspicions, so there the later subject wins."""
    before = branch.policy_at(rumor.step)
    after = _apply_setting(before, change)
    changes_interval = after.gossip.interval_us != before.gossip.interval_us
    return after.gossip.fanout != before.gossip.fanout or (changes_interval and rumor.step > fault.step)


def _apply_setting(policy: Policy, change: Change) -> Policy:
    match change:
        case LabCommand(model.Tune(changes=changes)):
            return with_tuning(policy, changes)
        case LabCommand(
            model.SetSetting(setting=setting, value=value) | model.SetAtNodes(setting=setting, value=value)
        ):
            return policy if value == SHARED else with_setting(policy, setting, value)
    return policy


def _choose_fork_step(branch: Branch, subject: _Subject) -> int:
    """Return the last step that all reruns share. The subject must find the same roles in each of them."""
    last_step = subject.step - 1
    if subject.is_message:
        return last_step  # in another run, the message would not exist
    if subject.is_forecast:
        return last_step
    lead_us = _LEAD_HEARTBEATS * branch.policy_at(last_step).raft.heartbeat_us
    fork_step = min(last_step, max(0, branch.step_at(max(branch.at_us(0), subject.at_us - lead_us)) or 0))
    for node in branch.nodes:
        for field in ("role", "term"):
            changed = branch.trace.last_change(node, field, last_step)
            if changed is not None and changed.step > fork_step:
                return last_step  # an election is under way, which chance must not decide anew
    for override in map(parse_override, branch.setup.overrides):
        is_fault = isinstance(override.action, LabCommand) and isinstance(override.action.command, model.Fault)
        if override.before <= subject.step and not is_fault:
            fork_step = max(fork_step, override.before - 1)  # the question's own change must come after it
    return fork_step


def _list_earlier(branch: Branch, fork_step: int) -> tuple[str, ...]:
    return tuple(line for line in branch.setup.overrides if parse_override(line).before <= fork_step)


def _has_sparse_clients(setup: Setup) -> bool:
    """Return whether the clients are too idle to measure an outage, unless the user has chosen their rate."""
    commands = [executed_command(command) for _, command in parse_script("\n".join(setup.script))]
    for override in map(parse_override, setup.overrides):
        if isinstance(override.action, AddLabClients):
            return False
        if isinstance(override.action, LabCommand | RunLater):
            commands.append(override.action.command)
    for command in commands:
        has_steady_writer = isinstance(command, model.Expect) and command.condition == "writes"
        if has_steady_writer or isinstance(command, model.Workload):
            return False
    if setup.zones:
        return not has_lab_clients(setup)  # a zone's only client may never write
    environment = sample_environment(setup)
    return _MEAN_THINK_FACTOR * environment.think_us > environment.clients * _REQUEST_GAP_MAX_US


def _find_delivery(branch: Branch, message_id: int) -> int:
    message = branch.find_message(message_id)
    if message is None:
        raise UsageError(f"there is no message m{message_id} in branch {branch.name}")
    if message.received is None:
        raise UsageError(f"m{message_id} never arrives in branch {branch.name}: choose a message that does")
    return message.received.step


def _carry_over(branch: Branch, fork_step: int) -> tuple[tuple[str, ...], Micros | None]:
    """Rewrite the overrides after a fork, and return them with the time of the first one that had to be left out.

    After the fork, steps and messages get other numbers. So `before 900 heal` becomes `before 700 after 1.2s heal`,
    but `before 900 drop m950` has no equivalent.
    """
    lines = []
    lost_times_us = []
    for override in map(parse_override, branch.setup.overrides):
        if override.before <= fork_step or not branch.advance_to(override.before - 1):
            continue
        at_us = branch.at_us(override.before - 1)
        wait_us = at_us - branch.at_us(fork_step)
        is_at_fork = override.before == fork_step + 1
        action = override.action
        match action:
            case LabCommand(command) if is_at_fork and isinstance(command, _Setting):
                pass  # it must precede the question's own setting
            case LabCommand(command):
                action = RunLater(wait_us, command)
            case RunLater(delay_us, command):
                action = RunLater(wait_us + delay_us, command)
            case Prolong(duration_us):
                action = Prolong(wait_us + duration_us)
            case Reseed():
                continue
            case Drop() | DelayMessage() if not is_at_fork:
                lost_times_us.append(at_us)
                continue
        lines.append(format_override(Override(fork_step + 1, action)))
    return tuple(lines), min(lost_times_us, default=None)


def describe_change(branch: Branch, change: Change, fault: RunFault | None) -> str:
    """Return the words that begin the answer, such as "with a pause of 100 ms"."""
    if isinstance(change, LabCommand):
        return (
            _describe_setting(change.command)
            if _is_shared_setting(change.command)
            else _describe_command(change.command)
        )
    if isinstance(change, Drop | DelayMessage):
        message = branch.trace.find_message(change.message_id)
        assert message is not None, "the message has been delivered"
        fate = "lost" if isinstance(change, Drop) else f"{format_precise_duration(change.delay_us)} late"
        return f"with {message.sent.sender}'s {message.sent.kind} to {message.sent.receiver} {fate}"
    assert fault is not None, "the change is to a fault"
    if isinstance(change, DropFault):
        has_twin = sum(other.kind == fault.kind for other in list_faults(branch.trace)) > 1
        return f"without fault #{fault.id} ({fault.text})" if has_twin else f"without the {fault.noun}"
    if fault.kind not in EVENT_NOUNS:  # "a disk fault of 100 ms" would read as the disk's delay
        return f"with the {fault.noun} lasting {format_precise_duration(change.duration_us)}"
    article = "an" if fault.noun[0] in "aeiou" else "a"
    return f"with {article} {fault.noun} of {format_precise_duration(change.duration_us)}"


def _describe_setting(command: model.Command) -> str:
    if isinstance(command, model.Tune):
        phrases = [_TUNING_PHRASES.get(name, name + " {}").format(value) for name, value in command.changes]
        return f"with {join_words(phrases)}"
    assert isinstance(command, model.SetSetting), "the setting is shared"
    if command.setting not in SAFEGUARDS:
        return f"with {command.setting} {command.value}"
    # The user may have typed a synonym, such as "no".
    value = format_setting(with_setting(Policy(), command.setting, command.value), command.setting)
    preposition = "with" if value == "on" else "without"
    return f"{preposition} {command.setting.replace('_', '-')}"


def _describe_command(command: model.Command) -> str:
    match command:
        case model.SetRoundTrip(round_trip=trip):
            duration = format_precise_duration(trip.duration_us)
            return f"with a round trip of {duration} between {trip.first} and {trip.second}"
        case model.PlaceClients(zones=names):
            return f"with the clients in {join_words(names)}"
        case model.SetAtNodes(targets=targets, setting=setting, value=value):
            where = ",".join(find_zone_name(target) or target for target in targets)
            return f"with {display_setting(setting)} {value} at {where}"
        case model.Transfer(targets=(target,)):
            zone = find_zone_name(target)
            return f"with the leader in {zone}" if zone else f"with {target} as the leader"
        case model.Crash(targets=targets, for_us=0) | model.Isolate(targets=targets, for_us=0):
            subject = join_words([find_zone_name(target) or target for target in targets])
            return f"with {subject} {'down' if isinstance(command, model.Crash) else 'cut off'}"
    return f"with '{display_command(command.canonical())}'"
