"""The trace of user-supplied nodes: order, causes, search, folding, exports and bounds."""

import json

import pytest
from msgspec.structs import replace

from cluster.debugger import claims
from cluster.debugger.answers.rendering import render
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.diagrams.diagram import build_rows
from cluster.debugger.diagrams.diagram_rows import BROADCAST, EXTERNAL_EVENT, FOLD, LOSS, MESSAGE
from cluster.debugger.user_systems.claims import FaultDropped, NodeObserved
from cluster.debugger.user_systems.run import ObservedRun
from cluster.telemetry import events as e
from cluster.telemetry.event_types.messages import (
    MESSAGE_DELIVERED,
    MESSAGE_DROPPED,
    MESSAGE_HELD,
    Alteration,
    MessagesLogged,
)
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import TYPES_MAX
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from tests.cluster.debugger.runs import stored_bytes
from tests.cluster.debugger.user_systems.sample_lab import SampleLab, lost_broadcast


def ask(lab, line):
    return ReadOnlyDebugger(lab.run(), lambda name, data: None).execute(line)


def test_lost_message_is_traced_to_its_fault_and_to_the_client_request():
    lost, fault, sent, received, origin = (reason.claim for reason in ask(lost_broadcast(), "why lost 17").reasons)
    assert (lost.message.id, lost.cause, lost.fault) == (4, "cut", 1)
    assert (fault.fault, fault.command) == (1, "cut n0 | n1,n2")
    assert sent.selected_message_id == 4
    assert (received.node, received.selected_message_id) == ("n0", 3)
    assert (origin.input.kind, origin.input.sender) == ("client", "c1")


@pytest.mark.parametrize(
    ("pattern", "messages"),
    [
        ("17", [3, 4]),  # not 170, and not the msg_id 17
        ("17 lost", [4]),
        ("gossip 170", [2]),
        ("VALUES", [2, 4]),
        ("from n0 to clients", [5]),
        ("broadcast with message > 17", [1]),
        ("containing lost", []),
    ],
)
def test_search_finds_types_values_and_text_in_bodies(pattern, messages):
    assert [hit.message_id for hit in ask(lost_broadcast(), f"find {pattern}").matches] == messages


def test_violation_lists_the_witness_and_the_faults_that_dropped_messages():
    _, witness, dropped = (reason.claim for reason in ask(lost_broadcast(), "why violation").reasons)
    assert witness.observation == "n1 never read 17"
    assert dropped == FaultDropped(dropped.step, 1, "cut n0 | n1,n2", 1, 4)


def test_violation_counts_the_altered_messages_that_arrived():
    lab = SampleLab()
    change = Alteration("values[0]", "4", "5")
    lab.send("n0", "n1", {"type": "gossip", "values": [5]}, MESSAGE_DROPPED, reason="down", alteration=change)
    lab.send("n0", "n1", {"type": "gossip", "values": [4]})
    first = lab.send("n0", "n2", {"type": "gossip", "values": [5]}, alteration=change)
    lab.send("n0", "n1", {"type": "gossip", "values": [5]}, alteration=change)
    lab.add(e.CheckStatusChanged(lab.tick(), "broadcast", "violated", "unexpected: [5]", 1))
    texts = [render(reason.claim) for reason in ask(lab, "why violation").reasons]
    assert f"2 altered messages arrived, starting with m{first} (values[0]: 4 → 5)" in texts


@pytest.mark.parametrize("checks", [("broadcast", "protocol"), ("protocol", "broadcast"), ("protocol", "linearizable")])
def test_witness_is_listed_only_for_the_violation_of_the_workload_check(checks):
    lab = SampleLab()
    for check in checks:
        lab.add(e.CheckStatusChanged(lab.tick(), check, "violated", "any text", 1))
    lab.add(RunChecked(lab.tick(), witness=("n1 never read 17",)))
    debugger = ReadOnlyDebugger(lab.run(), lambda name, data: None)
    for check in checks:
        debugger.execute("to violation")
        violated, *rest = (reason.claim for reason in debugger.execute("why violation").reasons)
        assert violated.invariant == check
        witness = [claim for claim in rest if isinstance(claim, claims.ProofItem)]
        assert [claim.observation for claim in witness] == ([] if check == "protocol" else ["n1 never read 17"])


def test_end_of_a_fault_says_why_it_had_no_effect():
    lab = SampleLab()
    lab.partition()
    lab.add(e.FaultEnded(lab.tick(), 1, "expired", "", no_effect="it dropped no message"))
    assert "no effect: it dropped no message" in ask(lab, "why 5").text[0]


def test_status_reports_the_process_state_of_nodes_but_not_of_clients():
    trace = lost_broadcast().run().trace
    explainer = trace.protocols.explainer
    assert explainer.describe_status(trace, "n1", 5) == (NodeObserved(5, "n1", "up", None),)
    assert explainer.describe_status(trace, "c1", 5) == ()


def test_events_are_ordered_by_time_not_by_arrival():
    lab = lost_broadcast()
    lab.events[1:] = sorted(lab.events[1:], key=lambda event: isinstance(event, MessagesLogged))
    kinds = [row.kind for row in build_rows(lab.run().trace)]
    assert kinds == [EXTERNAL_EVENT, MESSAGE, MESSAGE, EXTERNAL_EVENT, MESSAGE, LOSS, MESSAGE, EXTERNAL_EVENT]


def test_copies_of_a_broadcast_share_a_row():
    lab = SampleLab()
    for number, peer in enumerate(("n1", "n2")):
        lab.send("n0", peer, {"type": "request_vote", "term": 2, "msg_id": number})
    lab.events[-2:] = [MessagesLogged(lab.now_us, tuple(lab.records.values()))]
    assert [(row.kind, row.messages) for row in build_rows(lab.run().trace)[1:]] == [(BROADCAST, (1, 2))]


def test_frequent_type_is_folded_except_where_an_operator_intervened():
    lab = SampleLab()
    for _ in range(30):
        lab.send("n0", "n1", {"type": "heartbeat"})
    released, dropped = (lab.send("n0", "n1", {"type": "heartbeat"}, MESSAGE_HELD) for _ in range(2))
    lab.change(released, MESSAGE_DELIVERED)
    lab.change(dropped, MESSAGE_DROPPED, reason="manual")
    lab.add(e.FreezeChanged(lab.tick(), frozen=True))
    stepped = [lab.send("n0", "n1", {"type": "heartbeat"}) for _ in range(3)]
    fold, *rest = build_rows(lab.run().trace)[-6:]
    assert (fold.kind, fold.message_count) == (FOLD, 21)
    assert [row.messages[0] for row in rest] == [released, dropped, *stepped]


def test_leadership_is_traced_through_an_edit_to_the_vote_request():
    lab = SampleLab()
    request = lab.send("n1", "n2", {"type": "request_vote"})
    vote = lab.send("n2", "n1", {"type": "vote", "granted": False}, MESSAGE_HELD, request)
    lab.change(vote, MESSAGE_HELD, body='{"type":"vote","granted":true}')
    lab.change(vote, MESSAGE_DELIVERED)
    append = lab.send("n1", "n0", {"type": "append_entries"}, cause=vote)
    response = lab.send("n0", "n1", {"type": "ack"}, cause=append)
    lab.send("n1", "n2", {"type": "append_entries"}, cause=response)
    lab.elect("n1", 2)
    elected, received, edit, requested, timer = (reason.claim for reason in ask(lab, "why leader").reasons)
    assert (elected.effects.is_leader, elected.effects.term) == (True, 2)
    assert received.input.message.body == '{"type":"vote","granted":true}'
    assert (edit.input.kind, requested.selected_message_id, timer.input.kind) == ("edit", request, "timer")


def test_edited_body_is_not_attributed_to_the_sender():
    lab = SampleLab()
    number = lab.send("n0", "n1", {"type": "vote", "term": 1}, MESSAGE_HELD)
    lab.change(number, MESSAGE_HELD, body='{"type":"vote","term":9}')
    pending, edit = (reason.claim for reason in ask(lab, f"why m{number}").reasons)
    assert (type(pending), edit.input.kind) == (claims.MessagePending, "edit")


def test_freeze_is_not_drawn_as_a_pause_and_a_restart_ends_leadership():
    lab = SampleLab()
    lab.elect("n0", 1)
    for state in ("paused", "up", "down", "starting", "up"):
        lab.add(e.ProcessChanged(lab.tick(), "n0", state, 1, 1, ""))
    run = lab.run()
    assert [each.event.state for each in run.trace.events if each.event.node == "n0"] == ["up", "down", "up"]
    assert run.trace.value("n0", "role", run.steps_available) == "unknown"


def test_long_chain_is_cut_off_and_a_circular_one_ends():
    lab = SampleLab()
    number = 0
    for turn in range(50):
        number = lab.send(f"n{turn % 2}", f"n{1 - turn % 2}", {"type": "ping"}, cause=number)
    assert isinstance(ask(lab, f"why m{number}").reasons[-1].claim, claims.ChainCutOff)
    circular = lab.send("n0", "n0", {"type": "ping"}, cause=number + 1)
    assert len(ask(lab, f"why m{circular}").reasons) == 3


def test_message_types_are_bounded_and_cannot_pose_as_trace_inputs():
    lab = SampleLab()
    for kind in ("record", "start", "", *(f"type{number}" for number in range(200))):
        lab.send("n0", "n1", {"type": kind})
    trace = lab.run().trace
    assert len(trace.protocols.message_kinds) <= TYPES_MAX + 1
    assert trace.find_gap("n1", 0, trace.last_step) is None
    assert sum(row.message_count for row in build_rows(trace)) == 203


def test_trimmed_trace_keeps_an_old_held_message():
    lab = SampleLab()
    held = lab.send("n0", "n2", {"type": "vote"}, MESSAGE_HELD)
    for _ in range(100):
        lab.send("n0", "n1", {"type": "heartbeat"})
    run = ObservedRun(lab.events[0], over=False, steps_max=40)
    for event in lab.events[1:]:
        run.add_event(event)
        run.merge_until(run.reported_us)
    assert len(run.trace.turns) < 50
    assert run.trace.find_message(held + 1) is None
    assert (list(run.undelivered), run.trace.find_message(held).sent.kind) == ([held], "vote")


def run_partitioned_lab(message_count):
    """Return a running lab that keeps 40 steps. Step 4 starts a partition, and each message takes two steps."""
    lab = SampleLab()
    lab.partition()
    for _ in range(message_count):
        lab.send("n1", "n2", {"type": "heartbeat"})
    run = ObservedRun(lab.events[0], over=False, steps_max=40)
    for event in lab.events[1:]:
        run.add_event(event)
        run.merge_until(run.reported_us)
    return run


def test_step_times_are_discarded_with_the_steps():
    run = run_partitioned_lab(1_000)
    assert run.steps_available == 2_004
    assert stored_bytes(run.step_times) < 800
    assert all(run.at_us(turn.step) == turn.at_us for turn in run.trace.turns if turn.input_kind != TRACE_STARTED)


def test_active_fault_keeps_its_time_and_a_discarded_step_shows_none():
    debugger = ReadOnlyDebugger(run_partitioned_lab(100), lambda name, data: None)
    assert debugger.execute("to fault").text[0].startswith("step 4, 0.0050 s")
    assert debugger.execute("to 9").text == ("step 9", "  this step was discarded: the trace begins at step 176")
    assert debugger.execute("to 176").text[0] == "step 176, 0.0910 s"


@pytest.mark.parametrize("command", ["export mermaid -", "export shiviz -", "export chrome -", "why m6", "show stderr"])
def test_node_output_reaches_no_answer_with_control_characters(command):
    lab = lost_broadcast()
    number = lab.send("n0", "lin-kv", {"type": "evil\x1b[2J"})
    lab.events[-1] = MessagesLogged(lab.now_us, (replace(lab.records[number], body='"\x1b[2J\x9b"'),))
    lab.stderr("n0", "evil\x1b]0;title\x07")
    debugger = ReadOnlyDebugger(lab.run(), lambda name, data: None)
    debugger.execute("to end")
    text = "".join(debugger.execute(command).text)
    assert "evil" in text
    assert text.isprintable()


def test_chrome_export_has_a_track_for_n0_and_for_the_clients():
    events = json.loads("".join(ask(lost_broadcast(), "export chrome -").text))["traceEvents"]
    tracks = {event["args"]["name"]: event["tid"] for event in events if event["name"] == "thread_name"}
    assert tracks.keys() == {"n0", "n1", "clients", "faults"}
    assert 0 not in tracks.values()
