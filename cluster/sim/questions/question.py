"""Turns a change into a `Question`: the step at which the run forks, and the overrides of both sides."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from cluster.causes.debug_commands import Change, DelayMessage, Drop, DropFault, LabCommand, ResizeFault
from cluster.commands import model
from cluster.commands.settings import SAFEGUARDS, format_setting, with_setting
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros
from cluster.sim.branch import Branch
from cluster.sim.overrides import Override, OverrideAction, Prolong, Reseed, RunLater, format_override, parse_override
from cluster.sim.questions.faults import RunFault, find_fault, format_duration
from cluster.sim.setup import Setup
from cluster.text.phrases import join_words

# The comparison continues for this many election timeouts after the fault: enough for an election with split votes.
_SETTLE_TIMEOUTS = 4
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
        earlier: The overrides up to `fork_step`.
        later: The other overrides, rewritten to apply to any rerun.
        start_us, end_us: The period to compare, unless another fault begins in it.
        differs_from_us: The time before which the change cannot matter.
        stop_reason: Why `end_us` is early, or "".
    """

    setup: Setup
    premise: str
    change: str
    fault: RunFault | None
    fork_step: int
    fork_us: Micros
    earlier: tuple[str, ...]
    later: tuple[str, ...]
    start_us: Micros
    end_us: Micros
    differs_from_us: Micros
    stop_reason: str
    seeds: int

    def format_override(self, action: OverrideAction) -> str:
        return format_override(Override(self.fork_step + 1, action))

    def build_setup(self, lines: Iterable[str]) -> Setup:
        return replace(self.setup, overrides=(*self.earlier, *lines))


def build_question(branch: Branch, step: int, change: Change, seeds: int = 0) -> Question:
    """Build the question that the user asks at `step`. Raise `UsageError` if the change does not apply."""
    if isinstance(change, Drop | DelayMessage):
        fault = None
        first_step = _find_delivery(branch, change.message_id)
        start_us = branch.at_us(first_step)
        length_us = change.delay_us if isinstance(change, DelayMessage) else 0
    elif fault := find_fault(branch, step, getattr(change, "fault_id", 0)):
        first_step = fault.step
        start_us = fault.at_us
        length_us = fault.duration_us
    else:
        first_step = step + 1
        start_us = branch.at_us(step)
        length_us = 0

    differs_from_us = start_us
    if isinstance(change, DropFault | ResizeFault):
        if fault is None:
            raise UsageError("this run has no fault: inject one first, as in 'pause leader for 2s'")
        change = replace(change, fault_id=fault.id)
        if isinstance(change, ResizeFault):
            if fault.kind == "wipe":
                raise UsageError(f"fault #{fault.id} ({fault.text}) has no duration: try 'what if drop fault'")
            differs_from_us += min(length_us, change.duration_us)
            length_us = max(length_us, change.duration_us)

    fork_step = first_step - 1
    end_us = start_us + length_us + _SETTLE_TIMEOUTS * branch.policy_at(fork_step).raft.election_max_us
    later, lost_at_us = _carry_over(branch, fork_step)
    stop_reason = ""
    if lost_at_us is not None and lost_at_us < end_us:
        end_us = max(start_us, lost_at_us)
        stop_reason = "this branch changes a message"
    return Question(
        setup=branch.setup,
        premise=describe_change(branch, change, fault),
        change=format_override(Override(first_step, change)),
        fault=fault,
        fork_step=fork_step,
        fork_us=branch.at_us(fork_step),
        earlier=tuple(line for line in branch.setup.overrides if parse_override(line).before <= fork_step),
        later=later,
        start_us=start_us,
        end_us=end_us,
        differs_from_us=differs_from_us,
        stop_reason=stop_reason,
        seeds=seeds,
    )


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
            case LabCommand(model.SetSetting() | model.Tune()) if is_at_fork:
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
        return _describe_setting(change.command)
    if isinstance(change, Drop | DelayMessage):
        message = branch.trace.find_message(change.message_id)
        assert message is not None, "the message has been delivered"
        fate = "lost" if isinstance(change, Drop) else f"{format_duration(change.delay_us)} late"
        return f"with {message.sent.sender}'s {message.sent.kind} to {message.sent.receiver} {fate}"
    assert fault is not None, "the change is to a fault"
    if isinstance(change, DropFault):
        return f"without the {fault.noun}"
    article = "an" if fault.noun[0] in "aeiou" else "a"
    return f"with {article} {fault.noun} of {format_duration(change.duration_us)}"


def _describe_setting(command: model.Command) -> str:
    if isinstance(command, model.Tune):
        phrases = [_TUNING_PHRASES.get(name, name + " {}").format(value) for name, value in command.changes]
        return f"with {join_words(phrases)}"
    assert isinstance(command, model.SetSetting), "a question takes no other lab command"
    if command.setting not in SAFEGUARDS:
        return f"with {command.setting} {command.value}"
    # The user may have typed a synonym, such as "no".
    value = format_setting(with_setting(Policy(), command.setting, command.value), command.setting)
    preposition = "with" if value == "on" else "without"
    return f"{preposition} {command.setting.replace('_', '-')}"
