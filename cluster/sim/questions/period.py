"""Chooses the period that a question compares.

It begins with the question's subject, such as a fault, and lasts until the cluster has settled. If another fault begins
before then, the period covers that one too, and so on. With slow disks from 1 s to 5 s, and a crash from 4 s to 7 s,
it is from 1 s to about 8 s.
"""

from typing import Final, NamedTuple

from cluster.commands import model
from cluster.commands.script import parse_script
from cluster.core.policy import Policy
from cluster.core.types import SECOND, Micros
from cluster.debugger.gossip.rumours import matching_rumours
from cluster.scripts.schedule import executed_command
from cluster.sim.branches.branch import Branch
from cluster.sim.questions.faults import RunFault, list_planned_faults
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR

# After a fault, this many election timeouts are enough for an election with split votes.
_SETTLE_TIMEOUTS: Final = 4
# Far apart, an election and a client's search for the winner take a few writes' time. The rest gives a median.
_SETTLE_WRITES: Final = 12
# With a fanout of 1, a rumor reaches 20 nodes in about half as many rounds.
_RUMOR_ROUNDS: Final = 8
# A fault without a duration lasts for minutes. If the run ends much earlier than a fault, so does the period.
_OVERTIME_MAX_US: Final[Micros] = 5 * SECOND
# Under random faults, the cluster may never settle. Later faults therefore extend the period only to this many steps,
# which is about 8 s of five nodes.
_EXTENDED_STEPS_MAX: Final = 8_000


class Rumor(NamedTuple):
    """The start of a rumor."""

    step: int
    at_us: Micros


class Timing(NamedTuple):
    """How long the cluster needs to settle after a fault, and to spread a rumor, on the slower side."""

    settle_us: Micros
    rumor_us: Micros


def estimate_timing(before: Policy, after: Policy, allowance_us: Micros) -> Timing:
    """Return the timing for a change from one policy to another. Distance adds up to `allowance_us` to a write."""
    # Waiting for several of the changed timeouts would make a question about a timeout of 10 s take minutes.
    longest_us = max(before.raft.election_max_us, after.raft.election_max_us)
    settle_us = longest_us + (_SETTLE_TIMEOUTS - 1) * before.raft.election_max_us
    settle_us = max(settle_us, _SETTLE_WRITES * allowance_us)
    return Timing(settle_us, _RUMOR_ROUNDS * max(before.gossip.interval_us, after.gossip.interval_us))


def list_rumors(branch: Branch) -> list[Rumor]:
    """List the user's rumors that have started in the steps simulated so far."""
    starts = [turn for turn in branch.trace.turns if not turn.sender and matching_rumours(turn, "")]
    return [Rumor(turn.step, branch.at_us(turn.step)) for turn in starts if not matching_rumours(turn, STARTUP_RUMOUR)]


def find_rumor(branch: Branch, step: int) -> Rumor | None:
    """Return the newest rumor at `step`, which may have just been typed, or else the run's first one."""
    commands = [executed_command(command) for _, command in parse_script("\n".join(branch.setup.script))]
    has_rumor = any(isinstance(command, model.Rumour) and command.text != STARTUP_RUMOUR for command in commands)
    if has_rumor and not list_rumors(branch):
        branch.finish()
    rumors = list_rumors(branch)
    started = [rumor for rumor in rumors if rumor.step <= step + 1]
    if started:
        return started[-1]
    return rumors[0] if rumors else None


def outlasts_run(branch: Branch, fault: RunFault) -> bool:
    return branch.end_us is not None and fault.end_us > branch.end_us + _OVERTIME_MAX_US


def find_settled_time(branch: Branch, fault: RunFault, timing: Timing) -> Micros:
    """Return the time until which a fault must be watched."""
    if branch.end_us is not None and outlasts_run(branch, fault):
        return max(branch.end_us, fault.at_us + timing.settle_us)
    return fault.end_us + timing.settle_us


def extend_period(branch: Branch, first_step: int, end_us: Micros, timing: Timing) -> tuple[Micros, bool]:
    """Extend a period through the faults and rumors that begin in it. Return its end, and whether it covers them."""
    limit_step = first_step + _EXTENDED_STEPS_MAX
    while True:
        needed_us = max([end_us, *_list_needed_times(branch, first_step, end_us, timing)])
        if needed_us == end_us:
            return end_us, True
        if branch.steps_available < limit_step and branch.end_us is None:
            # The ends of the later faults are known only when they have been simulated.
            branch.advance_to(limit_step)
            continue
        if branch.steps_available >= limit_step and needed_us > branch.at_us(limit_step):
            return max(end_us, branch.at_us(limit_step)), False
        end_us = needed_us


def _list_needed_times(branch: Branch, first_step: int, end_us: Micros, timing: Timing) -> list[Micros]:
    branch.step_at(end_us)
    faults = [fault for fault in list_planned_faults(branch) if fault.step >= first_step and fault.at_us < end_us]
    rumors = [rumor for rumor in list_rumors(branch) if rumor.step >= first_step and rumor.at_us < end_us]
    times_us = [find_settled_time(branch, fault, timing) for fault in faults]
    return times_us + [rumor.at_us + timing.rumor_us for rumor in rumors]
