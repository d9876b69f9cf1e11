"""Chooses the part of a live run to re-enact.

A short run is re-enacted whole. A long one would take too long to open, so it starts shortly before the chosen fault.
Either way, the simulated cluster first *warms up*: it elects the leader that the live cluster had at that moment.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND, Micros
from cluster.sim.reenactment.live_commands import LiveCommand
from cluster.sim.reenactment.live_run import LiveRun
from cluster.telemetry import events as e

# The steps that load in about a second. For five nodes, that is about 20 s of the run.
_QUICK_STEPS: Final = 20_000
# Half of the debugger's limit, because the estimate is rough, and a branch may run for longer.
_STEPS_MAX: Final = 100_000
_RAFT_STEPS_PER_SECOND: Final = 500  # measured with five voters and the default workload
_MESSAGES_PER_EXCHANGE: Final = 3
# A warm-up lasts long enough for a node that is already down to be suspected, even by the fixed timeout.
_WARM_UP_ROUNDS: Final = 15
_FIRST_ELECTION_US: Final[Micros] = 3 * MS  # two round trips and two disk writes in the simulator
# After a fault, a cluster needs a few election timeouts to settle.
_SETTLING_TIMEOUTS: Final = 10
_RECENT_US: Final[Micros] = 5 * SECOND  # each of three zones makes about 35 writes in this time


class Subject(NamedTuple):
    """The fault, the rumor or the period that a re-enactment is about. The debugger opens at `opens_at_us`."""

    name: str
    at_us: Micros
    until_us: Micros
    opens_at_us: Micros


class Window(NamedTuple):
    """The simulation runs from `start_us` to `end_us`, and should match the live run from `warm_us` to `known_us`."""

    start_us: Micros
    warm_us: Micros
    known_us: Micros
    end_us: Micros
    is_late: bool


def estimate_quick_duration_us(policy: Policy, nodes: int) -> Micros:
    """Return how much of a run can be simulated, or read from its trace, without making the user wait."""
    steps_per_round = 1 + _MESSAGES_PER_EXCHANGE * min(policy.gossip.fanout, nodes - 1)
    steps_per_second = _RAFT_STEPS_PER_SECOND + nodes * steps_per_round * SECOND // policy.gossip.interval_us
    return _QUICK_STEPS * SECOND // steps_per_second


def predict_election_us(run: LiveRun, at_us: Micros) -> Micros:
    """Return the time that distance adds to the pre-vote and the vote that elect the leader of a moment."""
    leader = run.election_before(at_us).node
    return 2 * run.places_at(at_us).zones.predict_commit_us(leader, run.lab.voters)


def find_recent_subject(run: LiveRun, commands: Sequence[LiveCommand]) -> Subject:
    """Return the last seconds of a run, or as many as the cluster has had a leader for."""
    born_us = max((each.at_us for each in commands if isinstance(each.command, model.Reset)), default=-1)
    elected_us = min((each.at_us for each in run.elections if each.at_us > born_us), default=None)
    if elected_us is None:
        raise UsageError("the cluster has not elected a leader since its reset, so there is nothing to re-enact")
    at_us = max(run.end_us - _RECENT_US, elected_us + 1)
    return Subject("the end of the run", at_us, at_us, max(at_us, run.end_us))


def list_windows(run: LiveRun, commands: Sequence[LiveCommand], fault: Subject, policy: Policy) -> list[Window]:
    """List the windows around a fault, best first. Raise `UsageError` if there is none."""
    subject = fault.name
    resets_us = [each.at_us for each in commands if isinstance(each.command, model.Reset)]
    born_us = max((at_us for at_us in resets_us if at_us < fault.at_us), default=-1)
    died_us = min((at_us for at_us in resets_us if at_us > fault.at_us), default=run.end_us)
    elections_us = [each.at_us for each in run.elections if born_us < each.at_us < fault.at_us]
    if not elections_us:
        raise UsageError(f"{subject} began before the cluster had a leader; choose a later fault")

    quick_us = estimate_quick_duration_us(policy, len(run.lab.nodes))
    longest_us = quick_us * _STEPS_MAX // _QUICK_STEPS
    settling_us = _SETTLING_TIMEOUTS * policy.raft.election_max_us
    # A fault that is still active is simulated to its deadline if that is near, as it is for a pause.
    over_us = fault.until_us if fault.until_us < died_us + quick_us else died_us

    def build(start_us: Micros, warm_us: Micros, *, is_late: bool) -> Window:
        end_us = max(over_us + settling_us, min(died_us, start_us + quick_us))
        end_us = min(end_us, start_us + longest_us)
        return Window(start_us, warm_us, min(died_us, end_us), end_us, is_late)

    campaign_us = elections_us[0] - _FIRST_ELECTION_US - predict_election_us(run, elections_us[0])
    windows = [build(max(0, campaign_us), elections_us[0], is_late=False)]
    warm_up_us = _WARM_UP_ROUNDS * policy.gossip.interval_us
    calm_us = _list_calm_moments(run, commands, elections_us, fault.at_us, warm_up_us)
    healthy_us = [at_us for at_us in calm_us if not list_active_faults(commands, at_us)]
    # A start under a fault is the last resort, because it cannot reproduce what that fault has already done.
    late_us = dict.fromkeys(healthy_us[-1:] + calm_us[-1:])
    for warm_us in late_us:
        start_us = warm_us - warm_up_us - predict_election_us(run, warm_us)
        windows.append(build(max(0, start_us), warm_us, is_late=True))

    quick = [window for window in windows if fault.at_us - window.start_us <= quick_us]
    if quick:
        return quick
    if fault.at_us - windows[-1].start_us > longest_us // 2:
        raise UsageError(
            f"the cluster was never calm in the {longest_us // 2 // SECOND} s before {subject}: "
            "heal it, wait a moment, and repeat the fault"
        )
    return windows[-1:]


def list_active_faults(commands: Sequence[LiveCommand], at_us: Micros) -> list[LiveCommand]:
    return [each for each in commands if each.at_us <= at_us < each.until_us]


def _list_calm_moments(
    run: LiveRun, commands: Sequence[LiveCommand], elections_us: Sequence[Micros], until_us: Micros, length_us: Micros
) -> list[Micros]:
    """Return the end of each period of `length_us` or more in which no fault, leader or member changed."""
    changes_us = [*elections_us, until_us, *(each.at_us for each in run.find(e.MembershipReported))]
    for each in commands:
        if not isinstance(each.command, model.Put | model.Get):
            changes_us += [each.at_us, each.until_us]
    changes_us = sorted(at_us for at_us in changes_us if elections_us[0] <= at_us <= until_us)
    # An election begins before it is won, so the period before it is not calm.
    won_us = set(elections_us)
    return [end - 1 for begin, end in pairwise(changes_us) if end - begin > length_us and end not in won_us]
