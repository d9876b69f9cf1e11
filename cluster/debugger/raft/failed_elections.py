"""Explains why a Raft cluster that had lost its leader did not elect another at once.

A node wins if it runs, its timer expires, its disk stores the new term, and the votes of a majority come back before
its next timeout. Elections are held up for as long as every voter lacks one of these.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from cluster.commands import model
from cluster.commands.places import TIMEOUT_COMMITS_MIN
from cluster.core.effects import FromPeer
from cluster.core.raft.messages import RequestVote, RequestVoteResponse
from cluster.core.raft.quorum import majority
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions, measure_delay_us, weigh_places
from cluster.debugger.answers.settings import (
    TIMEOUT_SETTINGS,
    cite_round_trips,
    cite_settings,
    find_policy,
    find_usual_timeout_us,
    list_hasty_nodes,
)
from cluster.debugger.blockers import Blocker, Cause, Hindrance, Wait, describe_blockers, find_blockers
from cluster.debugger.raft.campaigns import CAMPAIGNING, describe_rejections, find_rejections
from cluster.debugger.raft.contests import Contest, find_lost_contest
from cluster.debugger.raft.leader_loss import measure_timeout_us
from cluster.debugger.raft.leader_terms import list_candidacies, list_elections
from cluster.debugger.raft.summaries import is_election_timeout
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.turns import LostMessage, Turn
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count, join_words

_VOTING_US: Final[Micros] = 50 * MS  # a healthy election takes a few milliseconds, even on a busy machine
_USUAL_ROUNDS: Final = 2  # a healthy cluster needs one timeout to miss its leader, and may need one more to elect one
# Only the end of a longer outage is weighed. An election would fit into it many times, so it shows what prevents one.
_PERIOD_MAX_US: Final[Micros] = 5 * SECOND
_STOPPED: Final = ("down", "paused")
_NO_DISK: Final = ("hung_disk", "failed_disk")
_SLOWING: Final = ("delay", "throttle", "slow_disk", "fast_clock", "slow_clock")
_CANDIDATE_ONLY: Final = ("slow_clock", "fast_clock")


def describe_no_majority(trace: RunTrace, voters: Sequence[NodeId], blockers: Sequence[Blocker]) -> Cause:
    """Return a clause such as `too few nodes were running: n1 and n2 were down (fault #1)`."""
    kinds = {blocker.cause for blocker in blockers}
    if kinds.issubset(_STOPPED):
        lack = "were running"
    elif kinds.isdisjoint(_NO_DISK):
        lack = "could reach each other"
    elif kinds.issubset(_NO_DISK):
        lack = "could write to disk"
    else:
        lack = "could reach each other and write to disk"
    nodes = "nodes" if set(voters) >= set(trace.nodes) else f"of the voters ({', '.join(voters)})"
    return describe_blockers(blockers, "traffic").within(f"too few {nodes} {lack}: ")


class Elections:
    """The attempts of `voters` to elect a leader of a term above `term`, from `start_us` until the step `step`."""

    def __init__(
        self, trace: RunTrace, voters: Sequence[NodeId], term: int, start_us: Micros, step: int, end_us: Micros
    ) -> None:
        self._trace = trace
        self._voters = voters
        self._step = step
        self._conditions = Conditions(trace, max(start_us, end_us - _PERIOD_MAX_US), end_us, step)
        self._turns = _list_turns_since(trace, start_us, step)
        self._timeouts = [turn for turn in self._turns if is_election_timeout(turn)]
        self._timeout_us = max(
            [find_usual_timeout_us(trace), *(measure_timeout_us(trace, turn) for turn in self._timeouts)]
        )
        self._zones = trace.places_at(step).zones
        self._candidacies = list_candidacies(trace, term, step)
        self._terms = {trace.int_value(turn.node, "term", turn.step) for turn in self._candidacies}
        self._running = [node for node in voters if trace.process_state(node, step) not in _STOPPED]
        is_won = any(turn.step == step for turn in list_elections(trace))
        log_step = step - 1 if is_won else step  # the winner at once appends an entry
        self._logs = {
            node: (trace.int_value(node, "last_term", log_step), trace.int_value(node, "last_index", log_step))
            for node in voters
        }

    def explain_delay(self, known: frozenset[int], *, is_won: bool = False) -> Cause:
        """Return a clause that says what held the elections up, or an empty one if they took their usual course.

        The conclusion names the `known` faults anyway, so they are repeated only if they are the main point.
        """
        conditions = self._conditions
        voting_us = _VOTING_US + self._zones.longest_round_trip_us
        is_voting_slow = any(conditions.end_us - turn.at_us > voting_us for turn in self._candidacies)
        if not is_voting_slow and conditions.end_us - conditions.start_us <= self._timeout_us:
            return self._describe_lost_votes()
        # No node would have stood before the shortest timeout, which is about half of the longest.
        first_us = min([conditions.start_us + self._timeout_us // 2, *(turn.at_us for turn in self._candidacies)])
        weigh = partial(_weigh_best_candidate, self._logs)
        wait = Wait(max(first_us, conditions.start_us), conditions.end_us, self._list_hindrances(), weigh=weigh)
        blockers = find_blockers([wait]).causes
        is_short = conditions.end_us - conditions.start_us <= _USUAL_ROUNDS * self._timeout_us
        kinds = {blocker.cause for blocker in blockers}
        news = [blocker for blocker in blockers if blocker.cause in _SLOWING or blocker.fault not in known]
        if "slow_clock" in kinds and is_short and self._candidacies:
            return self._describe_lost_votes()  # the slow clocks only made the election come a little later
        if "slow_clock" in kinds:
            return self._describe_idle_candidates(news)
        if kinds.isdisjoint(_SLOWING):
            return self._describe_missing_majority(wait, blockers) if blockers else self._describe_lost_votes()
        is_network_slow = not kinds.isdisjoint(("delay", "throttle"))
        has_voted = any(turn.step < self._step for turn in self._candidacies)
        if not has_voted and not (self._timeouts and is_network_slow):
            return self._describe_lost_votes()  # there has been no vote that could be slow
        split = self._describe_lost_votes()
        contest = self._find_lost_contest()
        is_late = any(map(self._is_late_vote, self._turns)) or bool(contest and contest.late_voter)
        if is_won and (split.text or is_short) and not is_late:
            return split  # votes that were slow, but in time, only changed when the winner was elected
        return self._describe_slow_votes(news)

    def describe_progress(self) -> str:
        """Say how far elections that take their usual course have come."""
        outdated = self._describe_outdated_candidates()
        candidates = [node for node in self._running if self._trace.value(node, "role", self._step) in CAMPAIGNING]
        hopeful = [node for node in candidates if node not in outdated]
        sentences = list(outdated.values())[:1]  # one example makes the point
        if hopeful:
            sentences.append(f"{join_words(hopeful)} {'is' if len(hopeful) == 1 else 'are'} asking for votes")
        elif outdated:
            sentences.append(self._describe_waiting_candidates())
        if sentences:
            return ". ".join(filter(None, sentences))
        has_gap = any(self._trace.find_gap(node, self._step, self._step) for node in self._running)
        # The followers of a leader that steps down may have timed out just before.
        turns = _list_turns_since(self._trace, self._conditions.start_us - self._timeout_us, self._step)
        if has_gap or any(map(is_election_timeout, turns)):
            return ""
        if self._conditions.end_us - self._conditions.start_us <= self._timeout_us:
            return "no election timer has expired yet"
        recent = _list_turns_since(self._trace, self._conditions.end_us - self._timeout_us, self._step)
        is_heard = any(turn.change("leader_heard_us") for turn in recent)
        return "the followers still hear from it, so none starts an election" if is_heard else ""

    def _describe_missing_majority(self, wait: Wait, blockers: Sequence[Blocker]) -> Cause:
        """Say whether the blockers left no majority at all, or only none for the nodes whose logs could win."""
        weigh = partial(_weigh_best_candidate, dict.fromkeys(self._voters, (0, 0)))
        if wait._replace(weigh=weigh).share_of({blocker.origin for blocker in blockers}):
            return describe_no_majority(self._trace, self._voters, blockers)
        return describe_blockers(blockers, "traffic").within(
            "no node with a recent enough log could reach a majority: "
        )

    def _describe_outdated_candidates(self) -> dict[NodeId, str]:
        """Return the rejections of each node that has timed out, but whose log is too old to win."""
        clauses = {}
        electable = self._list_electable()
        for node in self._running:
            is_campaigning = self._trace.value(node, "role", self._step) in CAMPAIGNING
            if node in electable or not (is_campaigning or any(turn.node == node for turn in self._timeouts)):
                continue
            rejections = find_rejections(self._trace, node, self._step)
            ahead = {voter: each for voter, each in rejections.items() if each.reason.code is VoteRule.LOG_BEHIND}
            if ahead:
                clauses[node] = describe_rejections(node, ahead)
        return clauses

    def _describe_waiting_candidates(self) -> str:
        """Say that the nodes that can win have not timed out yet, if that is so."""
        electable = self._list_electable()
        is_waiting = all(self._trace.value(node, "role", self._step) == "follower" for node in electable)
        if not electable or not is_waiting or any(turn.node in electable for turn in self._timeouts):
            return ""
        timers = "its timer has" if len(electable) == 1 else "their timers have"
        return f"Only {join_words(electable)} can win, and {timers} not expired"

    def _list_hindrances(self) -> list[Hindrance]:
        """List the hindrances. A delay has the share of the election timeout that it takes up as its strength."""
        conditions = self._conditions
        links = [(node, peer) for node in self._voters for peer in self._voters if peer != node]
        hindrances = [each for each in conditions.list_losses(links) if each.blocker.cause != "dropped"]
        for node in self._voters:
            hindrances += conditions.list_stops(node)
            hindrances += conditions.list_disk_faults(node, self._timeout_us)
            hindrances += conditions.list_slow_clocks(node)
        for fault in conditions.faults:
            if delay_us := measure_delay_us(fault, is_new=True):
                strength = min(1.0, delay_us / self._timeout_us)
                delay = Hindrance(Blocker("delay", fault=fault.id), fault.start_us, fault.end_us + delay_us, strength)
                hindrances += [delay._replace(link=frozenset(link)) for link in links if link in fault.links]
            if isinstance(fault.command, model.Drift) and fault.command.factor > 1:
                for node in fault.nodes:
                    blocker = Blocker("fast_clock", node, fault.id)
                    hindrances.append(Hindrance(blocker, fault.start_us, fault.end_us, 1 - 1 / fault.command.factor))
        return hindrances

    def _describe_lost_votes(self) -> Cause:
        """Say how an election failed although the cluster could have held it, if it did."""
        for sent in (sent for turn in self._turns for sent in turn.sent if _is_about_votes(sent.message)):
            message = self._trace.find_message(sent.number)
            lost = None if message is None else self._trace.message_outcome(message, self._step)
            if isinstance(lost, LostMessage) and lost.cause == "dropped":
                return Cause(f"the user dropped {sent.sender}'s {sent.kind} to {sent.receiver}")
        contest = self._find_lost_contest()
        split = Cause(contest.describe()) if contest else Cause()
        distance = self._blame_distance()
        if distance.text and not split.text and len(self._terms) > 1:
            split = Cause(f"{format_count(len(self._terms) - 1, 'election')} failed")
        return split.then(": ", distance)

    def _find_lost_contest(self) -> Contest | None:
        # The newest election may yet be won, or just has been.
        return find_lost_contest(self._trace, self._turns, {max(self._terms, default=-1)})

    def _blame_distance(self) -> Cause:
        """Say that the timeout is short for the distance, if terms have been wasted or votes cannot come in time."""
        trace = self._trace
        candidates = [node for node in self._running if any(turn.node == node for turn in self._timeouts)]
        quorum = majority(len(self._voters))
        if not self._zones or not candidates or len(self._running) < quorum:
            return Cause()
        trip_us = min(
            sorted(2 * self._zones.one_way_us(node, peer) for peer in self._running)[quorum - 1] for node in candidates
        )
        timeouts_us = [find_policy(trace, node, self._step).raft.election_min_us for node in candidates]
        is_wasteful = len(self._terms) > 1 and min(timeouts_us) < TIMEOUT_COMMITS_MIN * trip_us
        if not is_wasteful and max(timeouts_us) > trip_us:
            return Cause()
        timeout = format_duration(min(timeouts_us))
        cause = Cause(f"a timeout of {timeout} is short for the round trip of {format_duration(trip_us)} to a majority")
        commands = cite_settings(trace, list_hasty_nodes(trace, candidates, self._step), TIMEOUT_SETTINGS, self._step)
        commands = commands.then(" and ", cite_round_trips(trace, candidates[0], self._running, self._step))
        return cause.then(", after ", commands)

    def _describe_idle_candidates(self, blockers: Sequence[Blocker]) -> Cause:
        cause = describe_blockers(blockers, "the votes")
        slow = {blocker.node for blocker in blockers if blocker.cause == "slow_clock"}
        electable = self._list_electable()
        has_stood = any(turn.node in electable for turn in self._timeouts)
        if len(electable) == 1 and electable[0] in slow and not has_stood:
            return cause.within(f"only {electable[0]} has a log that can win, and it never stood: ")
        return cause.within("the nodes that could win were slow to stand: ")

    def _list_electable(self) -> list[NodeId]:
        return [node for node in self._running if self._count_possible_votes(node) >= majority(len(self._voters))]

    def _count_possible_votes(self, node: NodeId) -> int:
        return sum(self._logs[peer] <= self._logs[node] for peer in self._running)

    def _describe_slow_votes(self, blockers: Sequence[Blocker]) -> Cause:
        cause = describe_blockers(blockers, "the votes")
        if not any(map(self._is_late_vote, self._turns)):
            return cause.within("the voting was slow: ")
        failures = len(self._terms) - 1  # the newest election has not failed yet, or was won
        lead = f"{format_count(failures, 'election')} failed: " if failures > 0 else "the voting was slow: "
        if write_us := self._find_write_time_us(blockers):
            writes = f"two writes of {format_duration(write_us)}"
            return cause.within(lead, f", so each vote needed {writes}, and arrived after the next timeout")
        return cause.within(lead, ", so votes arrived after the next timeout")

    def _find_write_time_us(self, blockers: Sequence[Blocker]) -> Micros:
        """Return the time of a write if the only blocker is one slow disk fault on all running voters, or else 0."""
        numbers = {blocker.fault for blocker in blockers}
        for fault in self._conditions.faults:
            if {fault.id} == numbers and isinstance(fault.command, model.Disk) and {*fault.nodes} >= {*self._running}:
                return fault.command.delay_us
        return 0

    def _is_late_vote(self, turn: Turn) -> bool:
        """Check whether a turn received a granted vote for a campaign that its node had given up at a timeout."""
        vote = turn.input.message if isinstance(turn.input, FromPeer) else None
        if not isinstance(vote, RequestVoteResponse) or not vote.granted:
            return False
        role = self._trace.value_before(turn, "role")
        term = self._trace.int_value(turn.node, "term", turn.step)
        if vote.pre:
            return False
        return role == "precandidate" or (role == "candidate" and vote.term < term)


def _is_about_votes(message: object) -> bool:
    return isinstance(message, RequestVote | RequestVoteResponse)


def _list_turns_since(trace: RunTrace, start_us: Micros, step: int) -> list[Turn]:
    turns = []
    for turn in reversed(trace.turns_within(0, step)):
        if turn.at_us < start_us:
            break
        turns.append(turn)
    return turns[::-1]


def _weigh_best_candidate(logs: Mapping[NodeId, tuple[int, int]], hindrances: Sequence[Hindrance]) -> float:
    """Return how far the voter with the best chances is kept from winning. `logs` has each one's last entry."""
    weights = weigh_places([each for each in hindrances if each.blocker.cause not in _CANDIDATE_ONLY])
    results = []
    for node, log in logs.items():
        clocks = [each for each in hindrances if each.blocker.node == node and each.blocker.cause in _CANDIDATE_ONLY]
        votes = [0.0]
        for peer, peer_log in logs.items():
            if peer != node:
                votes.append(1.0 if peer_log > log else weights[frozenset((node, peer))] + weights[frozenset((peer,))])
        weight = weights[frozenset((node,))] + sorted(votes)[majority(len(logs)) - 1]
        for clock in clocks:
            if clock.blocker.cause == "slow_clock":
                weight += clock.strength
            else:
                weight /= 1 - clock.strength  # a fast clock leaves less time for the votes
        results.append(weight)
    return min([1.0, *results])


def find_lost_majority(
    trace: RunTrace, voters: Sequence[NodeId], start_us: Micros, step: int, at_us: Micros, *, counts_disks: bool
) -> tuple[Blocker, ...]:
    """Find the blockers that have left no majority at all from `start_us` until `at_us`, if any."""
    conditions = Conditions(trace, start_us, at_us, step)
    hindrances = conditions.list_losses([(node, peer) for node in voters for peer in voters if peer != node])
    for node in voters:
        hindrances += conditions.list_stops(node)
        hindrances += conditions.list_disk_faults(node, 0) if counts_disks else ()
    lasting = [each for each in hindrances if each.is_total and each.start_us <= start_us and each.end_us > at_us]
    weigh = partial(_weigh_best_candidate, dict.fromkeys(voters, (0, 0)))
    return find_blockers([Wait(start_us, at_us + 1, lasting, weigh=weigh)]).causes
