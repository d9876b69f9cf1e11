"""The usual questions about the current fault, the zones and the selected message."""

from typing import NamedTuple

from cluster.commands import display_command, model
from cluster.commands.quantities import format_exact_duration
from cluster.commands.targets import format_zone
from cluster.commands.verbs.zones import ROUND_TRIP_MAX_US
from cluster.commands.zones import RoundTrip, Zones
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.debug_commands import Change, Drop, DropFault, LabCommand, ResizeFault
from cluster.debugger.raft.leader_terms import find_newest_term
from cluster.sim.branches.branch import Branch
from cluster.sim.questions.faults import RunFault, list_planned_faults
from cluster.sim.questions.period import find_rumor, outlasts_run
from cluster.sim.questions.question import describe_change, find_current_fault, find_startup_us, wait_for_first_leader
from cluster.sim.scripting.overrides import format_action
from cluster.text.durations import format_precise_duration

# By default, these are below the election timeout, within its range, and long enough for a suspicion.
_SHORT_DURATIONS_US = (100 * MS, 200 * MS, SECOND)
_LONG_DURATIONS_US = (2 * SECOND, 5 * SECOND, 10 * SECOND, 15 * SECOND, 30 * SECOND)
_OTHER_FAULTS_MAX = 3  # the menu still fits 24 lines
_OPEN_ZONE_QUESTIONS = (
    ("with another round trip …", "what if rtt "),
    ("with the clients elsewhere …", "what if clients in "),
    ("with a setting of some nodes …", "what if set "),
)


class Choice(NamedTuple):
    """One question. If it `is_incomplete`, the user types the rest of `command`."""

    label: str
    command: str
    is_incomplete: bool = False


class Menu(NamedTuple):
    heading: str
    choices: tuple[Choice, ...]
    lead_in: str = "What would have happened"  # each label completes it

    def format(self) -> list[str]:
        complete = [choice for choice in self.choices if not choice.is_incomplete]
        width = max(len(choice.command) for choice in complete)
        return [self.heading, *(f"  {choice.command:{width}}  {choice.label}" for choice in complete)]


def build_menu(branch: Branch, step: int, message_id: int = 0) -> Menu:
    """List the questions at `step`. `message_id` is the selected message, or 0."""
    fault = find_current_fault(branch, step)

    def offer(change: Change, remark: str = "") -> Choice:
        return Choice(
            describe_change(branch, change, fault) + remark, f"what if {display_command(format_action(change))}"
        )

    present_step = wait_for_first_leader(branch, step) if branch.setup.zones else step
    choices = []
    heading = "This run has no fault. To ask about one, inject it first, as in 'pause leader for 2s'."
    if fault is not None:
        step = fault.step
        heading = f"Fault #{fault.id} at {fault.at_us / SECOND:.1f} s: {fault.text}"
        choices.append(offer(DropFault(fault.id)))
        if fault.duration_us:
            length_us = fault.duration_us - find_startup_us(branch.setup, fault)
            length = format_precise_duration(length_us)
            heading += ", until the run ends" if outlasts_run(branch, fault) else f" for {length}"
            choices += [offer(ResizeFault(fault.id, duration_us)) for duration_us in _choose_durations(length_us)]
            choices.append(Choice("with another duration …", f"what if fault {fault.id} lasts ", is_incomplete=True))
        for other in _list_overlapping(branch, fault):
            choices.append(Choice(f"without fault #{other.id} ({other.text})", f"what if drop fault {other.id}"))
    if zones := branch.trace.places_at(present_step).zones:
        term = find_newest_term(branch.trace, present_step)
        home = zones.zone_of(term.leader) if term else zones.names[0]
        choices += [offer(LabCommand(command)) for command in _choose_zone_changes(zones, home)]
        choices += [Choice(label, command, is_incomplete=True) for label, command in _OPEN_ZONE_QUESTIONS]
        if fault is None and term is not None:
            heading = f"At {branch.at_us(present_step) / SECOND:.1f} s, {term.leader} leads from {home}."
    if (rumor := find_rumor(branch, step)) is not None:
        fanout = branch.policy_at(rumor.step).gossip.fanout
        change = LabCommand(model.Tune((("fanout", "1" if fanout > 1 else "3"),)))
        choices.append(offer(change, f" instead of {fanout}, for the rumor"))
        if fault is None:
            heading = f"A rumor starts at {rumor.at_us / SECOND:.1f} s."
    message = branch.trace.find_message(message_id)
    if message is not None and message.received is not None:
        choices.append(offer(Drop(message_id)))
    choices += [offer(LabCommand(command), remark) for command, remark in _choose_settings(branch.policy_at(step))]
    choices.append(Choice("with another detector setting …", "what if tune ", is_incomplete=True))
    menu = Menu(heading, tuple(choices))
    return menu._replace(lead_in="What would happen") if zones and fault is None else menu


def _choose_zone_changes(zones: Zones, home: str) -> list[model.Command]:
    """Return the changes for a cluster whose leader is in the zone `home`."""
    others = [name for name in zones.names if name != home]
    commands: list[model.Command] = [model.Transfer((format_zone(name),)) for name in others]
    commands += [model.Crash((format_zone(name),)) for name in zones.names]
    commands.append(model.Isolate((format_zone(home),)))
    nearest = min(others, key=lambda name: zones.round_trip_us(home, name))
    doubled_us = min(2 * zones.round_trip_us(home, nearest), ROUND_TRIP_MAX_US)
    if doubled_us != zones.round_trip_us(home, nearest):
        commands.append(model.SetRoundTrip(RoundTrip(home, nearest, doubled_us)))
    return commands


def _list_overlapping(branch: Branch, fault: RunFault) -> list[RunFault]:
    """List the other faults that are active at some time during a fault."""
    others = [other for other in list_planned_faults(branch) if other.id != fault.id]
    overlapping = [other for other in others if other.at_us < fault.end_us and fault.at_us < other.end_us]
    nearest = sorted(overlapping, key=lambda other: abs(other.at_us - fault.at_us))
    return nearest[:_OTHER_FAULTS_MAX]


def _choose_durations(actual_us: Micros) -> list[Micros]:
    # A duration within a tenth of the actual one would ask nothing new.
    short = [each for each in _SHORT_DURATIONS_US if abs(each - actual_us) > each // 10]
    longer = [each for each in _LONG_DURATIONS_US if each >= actual_us * 3 // 2]
    return short + longer[:1]


def _choose_settings(policy: Policy) -> list[tuple[model.Command, str]]:
    """Return commands that reverse each safeguard and change the detector, each with a remark for its label."""
    settings: list[tuple[model.Command, str]] = [
        (model.SetSetting("pre_vote", "off" if policy.raft.pre_vote else "on"), ""),
        (model.SetSetting("check_quorum", "off" if policy.raft.check_quorum else "on"), ""),
    ]
    detect = policy.detect
    if detect.decider == "timeout":
        timeout = "500ms" if detect.timeout_us > SECOND else "3s"
        changes = [("timeout", timeout, format_exact_duration(detect.timeout_us)), ("detector", "akka", "timeout")]
    else:
        threshold = "16" if detect.threshold < 16 else "8"
        changes = [("threshold", threshold, f"{detect.threshold:g}"), ("detector", "timeout", detect.decider)]
    for name, value, current in changes:
        settings.append((model.Tune(((name, value),)), f" instead of {current}"))
    return settings
