"""The state that user-supplied nodes report, and their elections, in the debugger."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.debugger.answers.violations import list_violations
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.diagrams.diagram import build_rows
from cluster.debugger.user_systems.run import ObservedRun
from cluster.debugger.user_systems.states import build_state_effects, state_at
from cluster.telemetry import events as e
from cluster.telemetry.event_types.messages import MESSAGE_DROPPED
from cluster.telemetry.event_types.node_events import TermRun
from cluster.telemetry.event_types.reported_state import ReportedLog, ReportedState, StateFact, StateViolated
from cluster.telemetry.tracing.observed import StateChanged
from tests.cluster.debugger.user_systems.sample_lab import SampleLab
from tests.cluster.debugger.user_systems.test_violation import of_type, verify


def ask(lab, *lines):
    debugger = ReadOnlyDebugger(lab.run(), lambda name, data: None)
    return [debugger.execute(line) for line in lines][-1]


def simulated_lab():
    lab = SampleLab()
    lab.events[0] = replace(lab.events[0], run="sim")
    return lab


def deliver(lab, sender, dest, kind, **options):
    """Log a message that takes 100 µs."""
    number = lab.send(sender, dest, {"type": kind}, changed_us=lab.now_us + MS + 100, **options)
    lab.tick(100)
    return number


def overwritten_log():
    """n1 wins term 2 (m2), and makes n2 replace committed entries (m3). A read later fails too."""
    lab = simulated_lab()
    for node in ("n1", "n2"):
        lab.tick()
        log = ReportedLog(1, 3, (TermRun(1, 1),), 1, 0, ("1", "1", "1"))
        lab.report(node, log, role="follower", term=1, voted_for=None, commit=2, queueLength=0, suspects=[])
    committed = StateFact(lab.now_us, "n2", "commits entry 2")
    lab.tick()
    lab.report("n1", role="candidate", term=2, voted_for="n1", suspects=["n0"])
    deliver(lab, "n1", "n2", "request_vote")
    lab.report("n2", term=2, voted_for="n1", queueLength=5)
    deliver(lab, "n2", "n1", "grant", cause=1)
    lab.report("n1", role="leader", queueLength=9)
    lab.elect("n1", 7)
    deliver(lab, "n1", "n2", "append", cause=2)
    lab.report("n2", ReportedLog(1, 4, (TermRun(1, 1), TermRun(2, 2)), 2, 2, ('{"term":2,"op":"\x1b"}',)), commit=4)
    lab.add(StateViolated(lab.now_us, "n2", "state machine safety", (committed, StateFact(lab.now_us, "n2", "lost"))))
    lab.add(e.CheckStatusChanged(lab.now_us, "state machine safety", "violated", "entry 2 changed", 1))
    lab.send("n2", "n1", {"type": "ack"}, sent_us=lab.now_us, cause=3)
    lab.add(e.CheckStatusChanged(lab.tick(), "state machine safety", "violated", "entry 2 changed", 9))
    lab.add(e.CheckStatusChanged(lab.tick(), "linearizable", "violated", "stale read", 2))
    return lab


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("role leader", [("n1", 2)]),
        ("leader", [("n1", 2)]),
        ("election", [("n1", 0)]),
        ("term 2", [("n1", 0), ("n2", 1)]),
        ("n2 term>1", [("n2", 1)]),
        ("commit 3 of n2", [("n2", 3)]),
        ("commit 3 of n1", []),
        ("log of n2", [("n2", 0), ("n2", 3)]),
        ("log 1 of n2", [("n2", 0)]),
        ("log 2 of n2", [("n2", 0), ("n2", 3)]),
        ("log 4", [("n2", 3)]),
        ("vote", [("n1", 0), ("n2", 1)]),
        ("truncate", [("n2", 3)]),
        ("last_index >= 4", [("n2", 3)]),
        ("queueLength > 5", [("n1", 2)]),
        ("suspects n0", [("n1", 0)]),
        ("request_vote from n1", [("n2", 1)]),
    ],
)
def test_pattern_finds_the_node_and_the_message_that_it_handled(pattern, expected):
    lab = overwritten_log()
    trace = lab.run().trace
    matches = ask(lab, f"find {pattern}").matches
    assert [(trace.turns_at(match.step)[0].node, match.message_id) for match in matches] == expected


@pytest.mark.parametrize(
    ("pattern", "error"),
    [("queue > 1", "'queue'.*known fields are commit, last_index, queuelength"), ("term > x", "expected a number")],
)
def test_invalid_condition_is_an_error(pattern, error):
    with pytest.raises(UsageError, match=error):
        ask(overwritten_log(), f"find {pattern}")


@pytest.mark.parametrize("pattern", ["commit", "term 4", "candidate", "out of order", "a=b"])
def test_words_remain_a_text_search_without_reported_state(pattern):
    lab = SampleLab()
    number = lab.send("n0", "n1", {"type": "note", "term": 4, "text": "candidate commit out of order a=b"})
    assert [match.message_id for match in ask(lab, f"find {pattern}").matches] == [number]


def test_violation_is_at_the_turn_that_caused_it_and_cites_each_fact_at_its_step():
    lab = overwritten_log()
    claims, checked = verify(lab)
    violation, turn = claims[:2]
    assert (turn["step"], turn["input"]["message"]["id"]) == (violation["step"], 3)
    assert turn["step"] == lab.run().violation_step
    assert (turn["effects"]["deleted"], turn["effects"]["appended"]) == ([2, 3], [2, 4])
    assert checked["state_cited"] == 2
    assert len(list_violations(lab.run().trace)) == 2
    assert [each["invariant"] for each in of_type(claims, "also_violated")] == ["linearizable"]


def test_show_prints_reported_values_rather_than_inferred_ones():
    lab = overwritten_log()
    assert ask(lab, "to end", "show n0,n1 term").text == ("n0  term unknown", "n1  term 2")
    assert ask(lab, "to end", "show n1 queueLength").text == ("n1  queuelength 9",)
    rows = [line.split() for line in ask(lab, "to end", "show n2 log").text[1:]]
    assert [(row[0], row[2]) for row in rows] == [("1", "1"), ("2", "2"), ("3", "2"), ("4", "2")]
    assert '"op"' in rows[1][-1]
    assert "\x1b" not in rows[1][-1]


def test_inferred_term_is_known_only_while_the_node_leads():
    lab = SampleLab()
    lab.elect("n0", 7)
    assert ask(lab, "to role leader", "show n0,n1 term").text == ("n0  term 7", "n1  term unknown")
    lab.add(e.RoleReported("n0", lab.tick(), "follower", 7, None, "sent no leader message for 3 s"))
    assert ask(lab, "to end", "show n0 term").text == ("n0  term unknown",)


def test_restart_clears_the_state_but_keeps_what_the_new_process_reported_during_init():
    lab = overwritten_log()
    lab.add(e.ProcessChanged(lab.tick(), "n1", "down", 0, 1, "crash"))
    lab.add(e.ProcessChanged(lab.tick(), "n1", "starting", 0, 2, ""))
    lab.report("n1", epoch=2, term=2)
    lab.add(e.ProcessChanged(lab.tick(), "n1", "up", 0, 2, ""))
    run = lab.run()
    values = [run.trace.value("n1", field, run.steps_available) for field in ("role", "term", "commit", "last_index")]
    assert values == ["unknown", 2, "unknown", "unknown"]


def test_trimmed_trace_keeps_the_state():
    lab = overwritten_log()
    for _ in range(50):
        lab.send("n0", "n1", {"type": "ping"})
    run = ObservedRun(lab.events[0], over=False, steps_max=40)
    for event in lab.events[1:]:
        run.add_event(event)
    run.merge_until(lab.now_us)
    assert run.trace.first_step
    assert run.trace.value("n1", "queuelength", run.steps_available) == 9
    assert state_at(run.trace, "n2", run.steps_available).log.last_index == 4


@pytest.mark.parametrize(("fields", "is_drawn"), [({"term": 2}, True), ({"commit": 2}, False)])
def test_routine_message_is_drawn_if_it_changes_the_term(fields, is_drawn):
    lab = simulated_lab()
    for index in range(40):
        number = deliver(lab, "n0", "n1", "heartbeat")
        if index == 30:
            lab.report("n1", **fields)
            changing = number
    assert any(changing in row.messages for row in build_rows(lab.run().trace)) is is_drawn


@pytest.mark.parametrize("reports_state", [False, True])
def test_election_is_traced_to_the_partition_and_not_to_a_clients_read(reports_state):
    lab = SampleLab()
    lab.elect("n0", 1)
    lab.send("n0", "n1", {"type": "append_entries"})
    lab.partition()
    for _ in range(10):
        lab.tick(100 * MS)
        lab.send("n0", "n1", {"type": "append_entries"}, MESSAGE_DROPPED, reason="partition", fault=1)
    read = lab.send("c1", "n1", {"type": "read"})
    if reports_state:
        lab.report("n1", role="candidate", term=2)
    request = lab.send("n1", "n2", {"type": "request_vote"}, cause=read)
    vote = lab.send("n2", "n1", {"type": "vote"}, cause=request)
    if reports_state:
        lab.report("n1", role="leader")
    later_read = lab.send("c1", "n1", {"type": "read"})
    lab.send("n1", "n2", {"type": "append_entries"}, cause=later_read)
    lab.elect("n1", 2)
    answer = ask(lab, "why leader of n1")
    assert "a partition (fault #1)" in answer.conclusion
    cited = {reason.message_id for reason in answer.reasons}
    assert vote in cited
    assert not cited & {read, later_read}
    assert verify(lab, "why leader of n1")[1]["leader_silent"] == 1


def test_change_after_simultaneous_messages_is_not_attributed_to_the_last_alone():
    lab = simulated_lab()
    arrival_us = lab.now_us + 10 * MS
    for sender in ("n0", "n2"):
        lab.send(sender, "n1", {"type": "append"}, changed_us=arrival_us)
    lab.now_us = arrival_us
    lab.report("n1", term=2)
    claims, _ = verify(lab, "why term 2")
    assert claims[0]["effects"]["earlier_message_count"] == 1


def test_to_violation_shows_the_turn_and_does_not_skip_the_violation_at_which_the_run_opened():
    lab = overwritten_log()
    debugger = ReadOnlyDebugger(lab.run(), lambda name, data: None)
    opened = debugger.go_to_violation()
    first = debugger.execute("to violation")
    assert first.step == opened.step
    assert "deletes entries 2–3" in first.text[1]
    assert debugger.execute("to violation").step > first.step


def test_show_omits_the_clients_and_lists_the_known_fields():
    lab = overwritten_log()
    lab.send("c1", "n0", {"type": "read"})
    assert [line.split()[0] for line in ask(lab, "show all term").text] == ["n0", "n1", "n2"]
    with pytest.raises(UsageError, match="queuelength"):
        ask(lab, "show n1 nothing")


def test_one_letter_roles_are_spelled_out():
    before = ReportedState(fields={"role": '"l"', "mode": '"l"'})
    after = ReportedState(fields={"role": '"secondary"', "mode": '"c"'})
    effects = build_state_effects(StateChanged(before, after))
    assert effects.fields == (("role", "leader", "secondary"), ("mode", "l", "c"))
