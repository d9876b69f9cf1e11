"""Asks the debugger random `why` questions about simulated runs, and checks every claim against the real run."""

import copy
import random
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import pairwise

from msgspec.structs import replace

from cluster.core.effects import OperatorCommand, Retune
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RequestVoteResponse
from cluster.core.raft.ready import ProcessResumed, Tick
from cluster.debugger import claims, debug_commands
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.step_claims import claims_at_step, writes_submitted_at
from cluster.debugger.answers.violations import explain_violation, list_violations
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from cluster.debugger.detector import claims as detector_claims
from cluster.debugger.gossip import claims as gossip_claims
from cluster.debugger.raft import election_claims, entry_claims
from cluster.debugger.raft.nodes import describe_nodes
from cluster.debugger.search.patterns import event_types
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.branches.branch import Branch
from cluster.telemetry.tracing.input_kinds import MESSAGE_KINDS, START, TRACE_STARTED
from cluster.telemetry.tracing.turns import FIELDS, FieldChange, GapCause, TraceInterrupted, Turn
from tests.cluster.debugger.gossip_verifiers import check_suspicion_answer, is_infection
from tests.cluster.debugger.ground_truth import GroundTruth
from tests.cluster.debugger.verifiers import Facts, FalseClaim, newest_configuration, require, truncation_of, verify

PATTERNS = (*event_types(PROTOCOLS), "role leader", "role candidate", "role precandidate", "role follower")
EXAMPLES_MAX = 12  # per claim type and run
OUTAGE_QUESTIONS = 6  # of each kind, spread evenly over a trace
RUNS_KEPT = 12  # enough for the runs that the tests share; a long sweep must not keep all of its runs in memory


@dataclass
class Tally:
    """Counts of what was checked (question forms, claim types, hard cases), and sample true claims of each type."""

    answers: Counter = field(default_factory=Counter)
    claims: Counter = field(default_factory=Counter)
    situations: Counter = field(default_factory=Counter)
    examples: dict = field(default_factory=lambda: defaultdict(list))


# ---- incomplete traces -----------------------------------------------------------------------------------------------


def begun_mid_run(branch, truth, rng):
    """Return a trace that begins at a random step, and the facts about it."""
    begin = rng.randrange(truth.steps // 8, truth.steps // 2)
    return branch.trace.trimmed_to(begin, branch.nodes), Facts(
        truth, [(node, GapCause.BEFORE_TRACE, 0, begin) for node in branch.nodes]
    )


def with_dropped_records(branch, truth, rng):
    """Return a trace with a gap for each of three nodes, as the merger would report it, and the facts about it."""
    whole = branch.trace
    replaced = {}  # id of a turn -> the records that take its place
    withheld = []
    for node in rng.sample(branch.nodes, min(3, len(branch.nodes))):
        first = rng.randrange(1, truth.steps)
        known = whole.turns_of(node, first - 1)
        missing = whole.turns_of(node, first + rng.randrange(50, 800))[len(known) :]
        if not missing:
            continue
        last = missing[-1]
        replaced |= {id(turn): [] for turn in missing}
        replaced[id(missing[0])].append(TraceInterrupted(missing[0].step, node, GapCause.DROPPED))
        for turn in missing[-6:]:  # the first reports after a drop need not contain the node's state
            if turn.step < last.step and not any(one.input_kind == START for one in missing[-6:]):
                replaced[id(turn)].append(replace(turn, changed=()))
        states = [
            (name, whole.value(node, name, known[-1].step), whole.value(node, name, last.step)) for name in FIELDS
        ]
        changed = tuple(FieldChange(*state) for state in states if state[1] != state[2])
        replaced[id(last)].append(Turn(last.step, last.at_us, node, TRACE_STARTED, 0, Tick(), changed, (), (), ()))
        withheld.append((node, GapCause.DROPPED, known[-1].step, last.step))
    trace = RunTrace(PROTOCOLS)
    for turn in whole.turns:
        for record in replaced.get(id(turn), [turn]):
            trace.add(record)
    for event in whole.events:
        trace.add(event)
    for lost in whole.losses:
        message = trace.find_message(lost.number)
        if message is not None and trace.gap_at(getattr(message.sent, lost.location), lost.step) is None:
            trace.add(lost)
    return trace, Facts(truth, withheld)


# ---- questions -------------------------------------------------------------------------------------------------------


def hard_questions(truth):
    """Group questions, as (step, line), by the rare event of the real run that they are about."""
    found = defaultdict(list)
    for turn in (turn for turns in list(truth.turns.values()) for turn in turns):
        for event, delay, line in (*log_questions(turn), *election_questions(turn), *gossip_questions(turn)):
            found[event].append((max(1, min(truth.steps, turn.step + delay)), line))
    return list(found.values())


def log_questions(turn):
    """Yield the event kind, the number of steps to wait, and a question for each rare log operation."""
    before = turn.before
    after = turn.after
    message = getattr(turn.input, "message", None)
    if (
        isinstance(message, AppendEntries)
        and message.entries
        and any(isinstance(one, AppendEntriesResponse) and not one.accepted for one in turn.replies)
    ):
        reason = (message.term < before.term, message.prev_index > before.last_index)
        yield ("rejection", reason), 0, f"why commit {message.prev_index + 1} of {turn.input.sender}"
    if before.terms is not after.terms and (truncated := truncation_of(turn)) is not None:
        yield "truncation", 0, f"why commit {truncated[0]} of {turn.node}"
    if before.config != after.config and after.last_index:
        for index in (after.last_index, max(1, after.commit)):
            yield "membership", 0, f"why commit {index} of {turn.node}"
            yield "membership", 300, f"why commit {index} of followers"
    if turn.installed_snapshot:
        yield "snapshot", 0, f"why commit {after.commit} of {turn.node}"
        is_discarded = before.last_term != (after.term_at(before.last_index) or 0)
        yield ("snapshot", is_discarded), 0, f"why commit {max(1, before.last_index)} of {turn.node}"
    if turn.is_start and before.last_index:
        yield ("restart", after.last_index < before.last_index), 0, f"why commit {before.last_index} of {turn.node}"
    if after.role == "leader" and before.role != "leader" and after.commit < before.last_index:
        yield "inherited entry", 0, f"why commit {before.last_index} of {turn.node}"


def election_questions(turn):
    """Yield the same as `log_questions`, for elections."""
    if turn.before.role != turn.after.role:
        yield ("role", turn.after.role), 0, f"why {turn.step}"
    if isinstance(getattr(turn.input, "message", None), RequestVoteResponse) and turn.before.votes.get(
        turn.input.sender
    ):
        yield "duplicate vote", 100, f"why role leader of {turn.node}"
    if turn.timer_expired:
        yield "timeout", 0, f"why {turn.step}"


def gossip_questions(turn):
    """Yield the same as `log_questions`, for suspicions, rumors and changes of settings."""
    node = turn.node
    for subject in turn.gossip_before.monitors if turn.gossip.monitors is not turn.gossip_before.monitors else ():
        is_suspected = turn.gossip.suspects(subject)
        if is_suspected != turn.gossip_before.suspects(subject):
            event = ("verdict", is_suspected, turn.gossip.detect_policy.decider)
            yield event, 0, f"why {subject} suspected by {node}"
            yield event, 0, f"why {turn.step}"
            yield event, 200, f"why {subject} suspected"
            yield event, 20, f"why {node}"
            yield event, -30, f"why {subject} not suspected by {node}"
    if isinstance(turn.input, OperatorCommand) and turn.input.verb == "rumour":
        for delay in (0, 10, 60, 400, 2_000):
            yield "rumor", delay, "why rumor"
            yield "rumor", delay, f"why rumor {turn.input.argument} at n2"
    if isinstance(turn.input, Retune | ProcessResumed):
        yield type(turn.input), 0, f"show {node} phi"


def random_question(truth, hard, messages, rng):
    """Draw a step and a question."""
    step = rng.randrange(1, truth.steps + 1)
    node = rng.choice(truth.setup.members)
    state = truth.state(node, step)
    recent = max(1, rng.randint(min(state.commit, state.last_index) - 2, state.last_index))
    other = rng.choice([each for each in truth.setup.members if each != node] or ["leader"])
    questions = [
        f"why {node} suspected",
        f"why {node} suspected by {other}",
        f"why rumor at {node}",
        f"show {node} {rng.choice(('phi', 'gossip'))}",
        "why",
        f"why {step}",
        f"why m{rng.choice(messages)}",
        f"why {node}",
        f"why commit {recent}",
        f"why commit {recent} of {node}",
        f"why commit {rng.randint(1, max(1, state.last_index))} of {node}",
        f"why {rng.choice(PATTERNS)}",
        f"why {rng.choice(PATTERNS)} of {node}",
        f"why rejected of {node}",
        f"why {rng.choice(MESSAGE_KINDS)}",
        f"why {rng.choice(('message', *MESSAGE_KINDS))} lost",
    ]
    return rng.choice(rng.choice(hard)) if hard and rng.random() < 0.4 else (step, rng.choice(questions))


def fixed_questions(truth):
    """Return the questions for every trace: the rarest patterns and, after a violation, the preceding commits."""
    questions = [
        (truth.steps, f"why {pattern}") for pattern in ("cas", "truncate", "pause", "request", "cleared", "rumor")
    ]
    questions += [(step, f"why {truth.setup.members[-1]} suspected") for step in (1, 30)]  # in the startup grace period
    questions.append((truth.steps, f"why {truth.setup.members[-1]}"))  # a non-voter, in a large cluster
    if truth.violation is not None:
        commits = [turn for turns in truth.turns.values() for turn in turns if turn.commit_config is not None]
        questions += [(turn.step, f"why commit {turn.after.commit} of {turn.node}") for turn in commits[-5:]]
        questions.append((truth.steps, "why violation"))
    return questions


def writes_before_restarts(truth):
    """Return the steps of the writes that were a process's last action."""
    return [
        last.step for turns in truth.turns.values() for last, start in pairwise(turns) if last.writes and start.is_start
    ]


def steps_with_infections(truth):
    """Return the steps at which a node started or learned a rumor."""
    turns = [turn for turns in truth.turns.values() for turn in turns]
    texts = [
        turn.input.argument for turn in turns if isinstance(turn.input, OperatorCommand) and turn.input.verb == "rumour"
    ]
    return [turn.step for turn in turns for text in texts if is_infection(turn, text)]


def form_of(asked):
    if isinstance(asked, debug_commands.Show):
        return f"show {asked.part}"
    if asked.lacks is not None:
        return f"no {asked.lacks}"
    if asked.pattern is None:
        return (
            "violation"
            if asked.violation
            else "message id"
            if asked.message_id
            else "here"
            if asked.step is None
            else "step"
        )
    if asked.pattern.event == "commit" and asked.pattern.argument:
        return "commit index"
    return "lost" if asked.pattern.lost else asked.pattern.event


# ---- checking --------------------------------------------------------------------------------------------------------


def flattened(answer):
    return [inner for claim in answer for inner in (claim, *getattr(claim, "claims", ()))]


def situations_of(claim, step, facts):
    """Name the hard situations that a verified claim describes."""
    if getattr(claim, "quorum", None) is not None:
        yield from quorum_situations(claim, step, facts.truth)
    yield from gossip_situations(claim)
    match claim:
        case entry_claims.EntryRejected():
            yield f"append rejected: {claim.rejection}"
        case election_claims.VoteReceived() if claim.duplicate_of is not None:
            yield "duplicate vote"
        case claims.InputHandled(input=claims.MessageInput(duplicate_of=original)) if original:
            yield "duplicate message"
        case entry_claims.CommitLearned():
            yield f"commit learned from {claim.source}"
        case entry_claims.EntryRemoved():
            yield f"entry removed: {claim.removal}"
        case entry_claims.EntryNotCommitted() if claim.obstacle is not None:
            yield f"quorum but no commit: {claim.obstacle}"
        case claims.TraceIncomplete() | entry_claims.CommitNotTraced():
            yield f"gap: {claim.cause}"


def gossip_situations(claim):
    match claim:
        case detector_claims.PhiReading() if claim.is_suspected:
            yield f"suspected by {claim.detector}"
        case detector_claims.PhiReading() if claim.holdoff_remaining_us:
            yield "convictions suspended"
        case gossip_claims.HeartbeatReceived() if claim.sender != claim.subject:
            yield "relayed heartbeat"
        case gossip_claims.RumourCoverage() if claim.missing:
            yield "rumor still spreading"


def quorum_situations(claim, step, truth):
    quorum = claim.quorum
    if len(quorum.sets) == 2:
        yield "joint configuration"
    if any(each.unknown for each in quorum.sets):
        yield "voter unknown"
    if isinstance(claim, entry_claims.EntryCommitted):
        if quorum.is_ruled_out:
            require(truth.setup.injected_bugs, f"a correct commit is accused: {claim}")
            yield "commit without a quorum"
        if newest_configuration(truth, claim.node, step)[1].voter_sets != tuple(each.voters for each in quorum.sets):
            yield "membership changed since the commit"


def check_verdict(asked, answer, step, facts):
    """Check that `why commit I of N` starts with the right verdict, and that a missing value comes with a reason."""
    if any(getattr(claim, "quorum", True) is None for claim in answer):
        require(
            any(isinstance(claim, claims.TraceIncomplete) for claim in answer),
            "the answer does not say why the quorum is unknown",
        )
    if (
        form_of(asked) != "commit index"
        or len(asked.pattern.at_nodes) != 1
        or asked.pattern.at_nodes[0] not in facts.truth.setup.members
    ):
        return
    turns = facts.truth.turns_until(asked.pattern.at_nodes[0], step)
    index = int(asked.pattern.argument)
    if any(turn.after.commit >= index for turn in turns):
        expected = entry_claims.EntryCommitted | entry_claims.CommitLearned
    else:
        expected = entry_claims.EntryNotCommitted if turns[-1].after.last_index >= index else entry_claims.EntryRemoved
    require(facts.has_gap() or isinstance(answer[0], expected), f"the answer should begin with {expected}")


def check_claims(answer, step, facts, tally, examples):
    for claim in flattened(answer):
        verify(claim, facts)
        assert render(claim)
        tally.claims[type(claim).__name__] += 1
        tally.situations.update(situations_of(claim, step, facts))
        examples[type(claim)].append((claim, facts))


@lru_cache(maxsize=RUNS_KEPT)
def simulate(setup):
    """Return a finished run, and the truth about it. Questions only read them."""
    branch = Branch("a", setup)
    branch.finish()
    return branch, GroundTruth(setup)


def check_run(setup, count, tally):
    """Check `count` answers about a run: half of them from its complete trace, the others from two incomplete ones."""
    rng = random.Random(setup.seed)
    branch, truth = simulate(setup)
    assert truth.steps == branch.steps_available
    hard = hard_questions(truth)
    messages = list(truth.messages) or [1]  # a single node sends none
    examples = defaultdict(list)
    traces = [
        (branch.trace, Facts(truth), count - 2 * (count // 4)),
        (*begun_mid_run(branch, truth, rng), count // 4),
        (*with_dropped_records(branch, truth, rng), count // 4),
    ]
    for trace, facts, wanted in traces:
        run = copy.copy(branch)
        run.trace = trace
        reader = ReadOnlyDebugger(run, lambda name, data: None)
        pending = fixed_questions(truth)
        while wanted:
            step, line = pending.pop() if pending else random_question(truth, hard, messages, rng)
            try:
                wanted -= _check_answer(reader, step, line, facts, tally, examples)
                if rng.random() < 0.1:  # the claims behind `to`, `blame` and `show`
                    described = [
                        *claims_at_step(trace, step),
                        *writes_submitted_at(trace, step),
                        *describe_nodes(trace, run.nodes, step),
                    ]
                    check_claims(described, step, facts, tally, examples)
            except FalseClaim as error:
                raise FalseClaim(f"{setup}, withheld {facts.withheld}: '{line}' at step {step}: {error}") from None
        for step in range(truth.steps, 0, -max(1, truth.steps // OUTAGE_QUESTIONS)):
            for line in ("why no leader", "why no writes"):
                _check_answer(reader, step, line, facts, tally, examples)
        changes = [step for step, places in truth.places.items() if places != truth.places.get(step - 1, places)]
        for step in (*steps_with_infections(truth), *changes):
            check_claims(claims_at_step(trace, step), step, facts, tally, examples)
        for step in writes_before_restarts(truth):
            check_claims(writes_submitted_at(trace, step), step, facts, tally, examples)
        for step, law in list_violations(trace):  # how a recording, which has no witness, explains the violation
            check_claims(
                explain_violation(trace, law, step, run.nodes, run.injected_bugs), step, facts, tally, examples
            )
    for kind, found in examples.items():
        tally.examples[kind] += rng.sample(found, min(len(found), EXAMPLES_MAX))


def _check_answer(reader, step, line, facts, tally, examples):
    """Ask one question. Return whether it had an answer."""
    reader.step = step
    try:
        result = reader.execute(line)
    except NotReached:
        return False
    reasons = result.reasons
    assert bool(result.conclusion) == line.startswith("why")
    answer = [reason.claim for reason in reasons]
    assert [reason.text for reason in reasons] == [render(claim) for claim in answer]
    asked = debug_commands.parse_command(line, PROTOCOLS)
    check_claims(answer, step, facts, tally, examples)
    check_verdict(asked, answer, step, facts)
    if (
        form_of(asked) == "suspected"
        and len(asked.pattern.subjects) == len(asked.pattern.at_nodes) == 1
        and "leader" not in line
    ):
        check_suspicion_answer(asked.pattern, answer, step, facts)
    tally.answers[form_of(asked)] += 1
    return True
