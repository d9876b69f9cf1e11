"""Explains why a Raft cluster has no leader, or had none until an election.

A cluster has no working leader if the leader of its highest term has crashed or stepped down, is paused, or cannot
reach a majority of working disks. The explanation has two parts: how that leader was lost (`leader_loss`), and
what has held up the elections since (`failed_elections`).
"""

from collections.abc import Sequence

from cluster.core.raft.quorum import majority
from cluster.core.types import MS, Micros
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.settings import (
    TIMEOUT_SETTINGS,
    cite_settings,
    find_policy,
    find_usual_timeout_us,
    list_hasty_nodes,
)
from cluster.debugger.blockers import (
    Blocker,
    Cause,
    Hindrance,
    Wait,
    capitalize_unless_node,
    describe_blockers,
    find_blockers,
)
from cluster.debugger.claims import Lack, Outage
from cluster.debugger.raft.failed_elections import Elections, describe_no_majority, find_lost_majority
from cluster.debugger.raft.leader_loss import explain_lost_leader
from cluster.debugger.raft.leader_terms import (
    LeaderTerm,
    find_newest_term,
    list_candidacies,
    list_voters,
)
from cluster.debugger.raft.summaries import is_election_timeout
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration


def conclude_missing_leader(trace: RunTrace, outage: Outage) -> Cause:
    """State how long there has been no leader, and why."""
    step = outage.last_step
    term = find_newest_term(trace, step)
    is_working = term is not None and term.end is None and not find_disabling_blockers(trace, term, step, outage.at_us)
    if term is not None and is_working and not outage.is_over:
        disk = describe_blockers(find_own_disk_faults(trace, term, step, outage.at_us), "")
        return disk.within(f"{term.leader} still leads, but will step down unless it can write to disk again: ")
    cause = explain_missing_leader(trace, term, outage)
    lack = name_lack(term)
    start_us = _find_outage_start_us(trace, term, step, outage.at_us)
    # A live trace ends when its last node stops, so a short time may be far less than the user has waited.
    is_any_running = any(trace.process_state(node, step) not in ("down", "paused") for node in trace.nodes)
    shortest_us = MS if is_any_running else find_usual_timeout_us(trace)
    is_measurable = start_us is not None and outage.at_us - start_us >= shortest_us
    duration = format_duration(outage.at_us - (start_us or 0)) if is_measurable else ""
    if outage.is_over:
        newest = find_newest_term(trace, outage.step)
        assert newest is not None, "the outage ended with an election"
        before = f"Before that, there was {lack} for {duration}" if duration else "It was elected"
        return cause.within(f"{newest.leader} is the leader of term {newest.term}. {before}")
    return cause.within(f"there has been {lack} for {duration}" if duration else f"there is {lack}")


def name_lack(term: LeaderTerm | None) -> str:
    return "no working leader" if term is not None and term.end is None else "no leader"


def explain_missing_leader(trace: RunTrace, term: LeaderTerm | None, outage: Outage) -> Cause:
    """Return the end of a sentence about a missing leader, from ` because` on, and the sentences after it."""
    step = outage.last_step
    at_us = outage.at_us
    voters = list_voters(trace, "" if term is None else term.leader, step)
    # A leader keeps its role while only the disks of its followers hang.
    counts_disks = outage.lacks is Lack.WRITES or bool(term and find_own_disk_faults(trace, term, step, at_us))
    # What has left no majority for a whole timeout would have deposed any leader, however the last one was lost.
    # Disks alone stop its writes, but do not depose it.
    since_us = at_us - find_usual_timeout_us(trace)
    if blockers := find_lost_majority(trace, voters, since_us, step, at_us, counts_disks=outage.lacks is Lack.WRITES):
        return describe_no_majority(trace, voters, blockers).within(" because ")
    blockers = find_lost_majority(trace, voters, at_us, step, at_us, counts_disks=counts_disks)
    if not blockers:
        return explain_campaign(trace, term, step, at_us, shows_progress=not outage.is_over)
    # What prevents any election says more than how the leader was lost.
    cause = describe_no_majority(trace, voters, blockers).within(" because ")
    loss = _explain_outage_start(trace, term, step, at_us)
    return cause if loss.faults <= cause.faults else cause.then(". The outage began because ", loss)


def explain_campaign(
    trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros, *, shows_progress: bool = False
) -> Cause:
    """Return the end of a sentence about elections that are under way, with what has held them up first."""
    explain_loss = _explain_outage_start if shows_progress else explain_leader_change
    loss = explain_loss(trace, term, step, at_us)
    elections = _list_elections(trace, term, step, at_us)
    delay = Cause() if elections is None else elections.explain_delay(loss.faults)
    if delay.text and loss.faults and loss.faults <= delay.faults:
        return delay.within(" because ")
    if delay.text:
        return delay.within(" because ").then(". The outage began because ", loss)
    progress = elections.describe_progress() if elections is not None and shows_progress else ""
    cause = give_as_cause(loss).then(". ", Cause(capitalize_unless_node(progress)))
    return cause.then(". Some nodes wait longer because of ", _cite_long_timeouts(trace, term, step, at_us))


def _cite_long_timeouts(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Cause:
    """Return the commands that lengthened some timeouts, if the outage has outlasted a usual one."""
    usual_us = find_usual_timeout_us(trace)
    start_us = _find_outage_start_us(trace, term, step, at_us)
    if start_us is None or at_us - start_us <= usual_us:
        return Cause()
    running = [node for node in trace.nodes if trace.process_state(node, step) == "up"]
    patient = [node for node in running if find_policy(trace, node, step).raft.election_min_us > usual_us]
    return cite_settings(trace, patient, TIMEOUT_SETTINGS, step)


def explain_election(trace: RunTrace, won: Turn, rivals: str = "") -> Cause:
    """Return the end of a sentence about an election that was won, with the loss of the last leader first.

    The sentence `rivals` follows if the election took its usual course.
    """
    term = find_newest_term(trace, won.step - 1)
    loss = explain_leader_change(trace, term, won.step, won.at_us)
    elections = _list_elections(trace, term, won.step, won.at_us)
    delay = Cause() if elections is None else elections.explain_delay(loss.faults, is_won=True)
    if not delay.text:
        cause = give_as_cause(loss).within("", rivals)
        setting = cite_settings(trace, list_hasty_nodes(trace, [won.node], won.step), TIMEOUT_SETTINGS, won.step)
        is_news = rivals and not setting.setting_steps <= loss.setting_steps
        return cause.then(f". {won.node} has a shorter timeout because of ", setting) if is_news else cause
    if loss.faults and loss.faults <= delay.faults:
        return delay.within(" after an outage in which ")
    return give_as_cause(loss).then(". Then ", delay)


def give_as_cause(cause: Cause) -> Cause:
    """Return the end of a sentence that gives a cause, or says that none is known."""
    return cause.within(" because ") if cause.text else Cause("; the trace does not show why")


def explain_leader_change(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Cause:
    """Say why the leader of `term` no longer leads at `step`. Return an empty cause if the trace does not show it."""
    if term is None:
        is_whole = not any(trace.find_gap(node, 0, step) for node in trace.nodes)
        return Cause("the cluster had just started") if is_whole else Cause()
    if trace.find_gap(term.leader, term.elected.step, step if term.end is None else term.end.step):
        return Cause()
    if (cause := explain_lost_leader(trace, term, step)).text:
        return cause
    return _describe_disabled_leader(trace, term, step, at_us)


def _explain_outage_start(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Cause:
    """Say why the leader stopped working. A later crash, or the timeouts of its followers, may have another cause."""
    loss = explain_leader_change(trace, term, step, at_us)
    if term is None:
        return loss
    if term.end is None:
        disabled = _describe_disabled_leader(trace, term, step, at_us)
        return loss if disabled.faults <= loss.faults else disabled
    if term.end.step_down is not None:
        return loss
    before_crash = _describe_disabled_leader(trace, term, term.end.step - 1, term.end.at_us - 1)
    return loss if before_crash.faults <= loss.faults else before_crash.then(". Then ", loss)


def _describe_disabled_leader(trace: RunTrace, term: LeaderTerm, step: int, at_us: Micros) -> Cause:
    blockers = [each.blocker for each in find_disabling_blockers(trace, term, step, at_us)]
    return describe_blockers(blockers, f"{term.leader}'s traffic with a majority")


def _list_elections(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Elections | None:
    """Return the elections since the leader of `term` was lost, or None if the trace does not show when that was."""
    start_us = _find_outage_start_us(trace, term, step, at_us)
    candidacies = [] if term is None else list_candidacies(trace, term.term, step)
    # Without PreVote, a node that is cut off begins new terms while the others still have their leader.
    starts_us = [turn.at_us for turn in candidacies[:1] if start_us is None or not is_election_timeout(turn)]
    starts_us += [] if start_us is None else [start_us]
    if not starts_us:
        return None
    voters = list_voters(trace, "" if term is None else term.leader, step)
    return Elections(trace, voters, 0 if term is None else term.term, min(starts_us), step, at_us)


def _find_outage_start_us(trace: RunTrace, term: LeaderTerm | None, step: int, at_us: Micros) -> Micros | None:
    """Return when the leader of `term` became unable to lead, or None if it never did, or the trace began later."""
    if term is None:
        is_whole = not any(trace.find_gap(node, 0, step) for node in trace.nodes)
        return trace.turns[0].at_us if is_whole else None
    end_step, end_us = (step, at_us) if term.end is None else (term.end.step, term.end.at_us)
    # A leader that has been paused steps down just after it resumes.
    starts_us = [each.start_us for each in find_disabling_blockers(trace, term, end_step, end_us, margin_us=MS)]
    if not starts_us:
        return None if term.end is None else end_us
    return max(term.elected.at_us, *starts_us)


def find_disabling_blockers(
    trace: RunTrace, term: LeaderTerm, step: int, at_us: Micros, margin_us: Micros = 0
) -> list[Hindrance]:
    """Find what entirely keeps a leader from working at a time, or did until `margin_us` before it."""
    conditions = Conditions(trace, at_us, at_us + 1, step)

    def keep_total(hindrances: Sequence[Hindrance]) -> list[Hindrance]:
        return [each for each in hindrances if each.is_total and each.start_us <= at_us < each.end_us + margin_us]

    own = keep_total(conditions.list_stops(term.leader))
    voters = list_voters(trace, term.leader, step)
    routes = []
    for voter in voters:
        hindrances = conditions.list_losses([(term.leader, voter), (voter, term.leader)])
        hindrances += [*conditions.list_stops(voter), *conditions.list_disk_faults(voter, 0)]
        routes.append([*own, *keep_total(hindrances)])
    waits = [Wait(at_us, at_us + 1, [each._replace(end_us=at_us + 1) for each in route]) for route in routes]
    causes = find_blockers(waits, len(voters) - majority(len(voters)) + 1).causes
    return list({each.blocker: each for route in routes for each in route if each.blocker in causes}.values())


def find_own_disk_faults(trace: RunTrace, term: LeaderTerm, step: int, at_us: Micros) -> list[Blocker]:
    """Find what keeps a leader from writing to its own disk. It commits on its followers' disks until it steps down."""
    hindrances = Conditions(trace, at_us, at_us, step).list_disk_faults(term.leader, 0)
    return [each.blocker for each in hindrances if each.is_total and each.end_us > at_us]
