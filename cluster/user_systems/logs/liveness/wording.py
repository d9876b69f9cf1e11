"""The sentences of a `Finding`, which `check`, its JSON report and the debugger share. They name nodes by their IDs."""

from typing import Final, NamedTuple, assert_never

from cluster.text.durations import format_duration
from cluster.text.phrases import join_words, pluralize
from cluster.user_systems.logs.liveness.model import Finding, Kind

_NO_CAUSE: Final = "The state lines do not show why the test failed."
_ABORTED: Final = "The test failed with a panic, a data race or an exit, so begin with its message."
_INNOCENT: Final = "which is normal for a disconnected node"


class Wording(NamedTuple):
    """`summary` is one sentence, and `detail` adds facts. `advice` says what to check. `evidence` describes a line."""

    summary: str
    advice: str = ""
    evidence: str = ""
    detail: str = ""

    @property
    def headline(self) -> str:
        return f"{self.summary} {self.detail}".rstrip()


def word_unexplained(end: str, *, is_aborted: bool) -> Wording:
    """Word a failure without a finding. `end` describes the end of the test."""
    return Wording(_ABORTED if is_aborted else _NO_CAUSE, detail=end)


def word_finding(finding: Finding) -> Wording:
    match finding.kind:
        case Kind.STARVED_ELECTION:
            return _add_outdated_leaders(finding, _word_starvation(finding))
        case Kind.SPLIT_VOTES:
            return _add_outdated_leaders(finding, _word_split_votes(finding))
        case Kind.UNCOUNTED_VOTES:
            return _add_outdated_leaders(finding, _word_uncounted_votes(finding))
        case Kind.NO_CANDIDATE:
            return _add_outdated_leaders(finding, _word_no_candidate(finding))
        case Kind.NO_WINNER:
            return _add_outdated_leaders(finding, _word_no_winner(finding))
        case Kind.LEADER_CHANGES:
            return _word_leader_changes(finding)
        case Kind.UNCOMMITTED_ENTRY:
            return _word_uncommitted_entry(finding)
        case Kind.CONFLICTING_ENTRY | Kind.MISSING_ENTRY | Kind.MISSING_SNAPSHOT | Kind.STALE_COMMIT:
            return _word_stuck_followers(finding)
        case Kind.OUTDATED_LEADER | Kind.OTHER_TERM:
            return _word_other_terms(finding)
    assert_never(finding.kind)


def _format_period(finding: Finding, preposition: str) -> str:
    if finding.duration_us is None:
        return ""
    return f" {preposition} the last {format_duration(finding.duration_us)}"


# ---- elections ------------------------------------------------------------------------------------------------------


def _describe_terms(finding: Finding) -> str:
    terms = finding.terms
    subject = f"Term {terms[0]}" if len(terms) == 1 else f"Terms {terms[0]} to {terms[-1]}"
    return f"{subject} had no winner"


def _describe_outdated_leaders(finding: Finding) -> str:
    return join_words(
        [f"{state.node} was an outdated leader of term {state.term}" for state in finding.outdated_leaders]
    )


def _add_outdated_leaders(finding: Finding, wording: Wording) -> Wording:
    if not finding.outdated_leaders:
        return wording
    detail = f"{wording.detail} {_describe_outdated_leaders(finding)}, {_INNOCENT}."
    return wording._replace(detail=detail.lstrip())


def _word_starvation(finding: Finding) -> Wording:
    nodes = join_words(finding.nodes)
    only = pluralize(len(finding.nodes), "the only node", "the only nodes")
    failure = "never became a candidate"
    if finding.last_candidacy:
        failure = f"did not become a candidate after term {finding.last_candidacy}"
    return Wording(
        f"{_describe_terms(finding)}: {nodes}, {only} in contact that could win, {failure}.",
        f"Only {join_words(finding.contacts)} are known to have exchanged messages, and among them only the "
        f"{pluralize(len(finding.nodes), 'log')} of {nodes} could get a majority. Check where the election timer is "
        "reset: a rejected request must not reset it, even if it has a higher term.",
        "enters a new term, and grants no vote",
    )


def _word_split_votes(finding: Finding) -> Wording:
    return Wording(
        f"{_describe_terms(finding)}: the votes split in {finding.count} of them, as {join_words(finding.nodes)} "
        "became candidates at the same moment.",
        "Check that each node picks a new random election timeout for each election, from a wide enough range.",
        "becomes a candidate together with another node",
    )


def _word_uncounted_votes(finding: Finding) -> Wording:
    return Wording(
        f"{_describe_terms(finding)}, although in {finding.count} of them a majority voted for one candidate.",
        "The responses were lost, late or not counted. If this test's network is reliable, check that RequestVote's "
        "response reports the vote, and that a candidate counts each vote as it arrives.",
        "casts the vote that completes a majority",
    )


def _word_no_candidate(finding: Finding) -> Wording:
    return Wording(
        f"There was no current leader, and no node started an election{_format_period(finding, 'in')}.",
        "Unless the test had crashed the nodes, check that the election timer runs in followers and candidates, and "
        "that no node is deadlocked.",
    )


def _word_no_winner(finding: Finding) -> Wording:
    facts = f"{_describe_terms(finding)}, and no leader had a majority{_format_period(finding, 'in') or ' at the end'}."
    if finding.contacts:
        known = f"Only {join_words(finding.contacts)} {pluralize(len(finding.contacts), 'is', 'are')} known to have"
    else:
        known = "No node is known to have"
    return Wording(
        facts,
        f"{known} sent or received a message in those terms. If the test had left a majority connected, follow the "
        "RequestVote calls among those nodes.",
        detail="The state lines do not show why.",
    )


def _word_leader_changes(finding: Finding) -> Wording:
    return Wording(
        f"No leader lasted: {finding.count} times{_format_period(finding, 'in')}, a node started an election that "
        "replaced a leader it could reach.",
        "Unless the test's network lost the heartbeats, check that a leader sends them well within the election "
        "timeout, and that each one resets the follower's timer.",
        "starts an election against a leader that it can reach",
    )


# ---- replication ----------------------------------------------------------------------------------------------------


def _word_uncommitted_entry(finding: Finding) -> Wording:
    assert finding.leader is not None
    return Wording(
        f"{finding.leader.node}, the leader of term {finding.leader.term}, did not commit entry {finding.entry}, "
        f"although a majority had it{_format_period(finding, 'for')}.",
        "Check how the leader updates matchIndex after a successful AppendEntries, and then commitIndex.",
    )


def _word_stuck_followers(finding: Finding) -> Wording:
    assert finding.leader is not None
    leader = finding.leader.node
    nodes = join_words(finding.nodes)
    entry = f"entry {finding.entry}"
    lag, code = {
        Kind.CONFLICTING_ENTRY: (
            f"kept a conflicting {entry}",
            "how far the leader lowers nextIndex after a rejection, and how AppendEntries replaces conflicting entries",
        ),
        Kind.MISSING_ENTRY: (
            f"lacked {entry}",
            "which entries the leader sends, how it lowers nextIndex after a rejection, and how AppendEntries appends",
        ),
        Kind.MISSING_SNAPSHOT: (
            f"lacked {entry}, which the leader had compacted,",
            "when the leader sends InstallSnapshot, and how a follower installs it",
        ),
        Kind.STALE_COMMIT: (
            f"had {entry} but did not learn of its commit",
            "that heartbeats carry the leader's commit index too, and that a follower adopts it",
        ),
    }[finding.kind]
    summary = f"{nodes} {lag}{_format_period(finding, 'for')}, while {leader} led term {finding.leader.term}."
    advice = f"A disconnected follower would have started an election, but {nodes} did not. Check {code}."
    if finding.kind is Kind.MISSING_ENTRY and not finding.is_on_majority:
        advice = (
            f"{nodes} started no election. If the test had disconnected {leader}, check the election timer. Otherwise, "
            f"check {code}."
        )
    return Wording(
        summary, f"{advice} A deadlock, a stopped election timer or a crash by the test would look the same."
    )


def _word_other_terms(finding: Finding) -> Wording:
    assert finding.leader is not None
    outdated = {state.node for state in finding.outdated_leaders}
    facts = [_describe_outdated_leaders(finding)] if outdated else []
    if others := [node for node in finding.nodes if node not in outdated]:
        facts.append(f"{join_words(others)} {pluralize(len(others), 'was in another term', 'were in other terms')}")
    return Wording(
        _NO_CAUSE,
        f"If the test had {join_words(finding.nodes, 'or')} connected and running, check that a higher term in any "
        "request or response makes a node a follower, and that no node is deadlocked.",
        detail=f"{finding.leader.node} led term {finding.leader.term}. {', and '.join(facts)}, {_INNOCENT}.",
    )
