"""`why violation` for user-supplied nodes, checked against the raw events of the run."""

import json
import re

import msgspec
import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.user_systems import evidence
from cluster.debugger.user_systems.run import ObservedRun
from cluster.telemetry import events as e
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.migrations import cite_witness
from cluster.user_systems.checking.history_checks import create_history_check
from cluster.user_systems.maelstrom import message_log
from cluster.user_systems.workloads import WORKLOADS
from tests.cluster.debugger.user_systems.sample_lab import SampleLab, lost_broadcast, minority_write
from tests.cluster.debugger.user_systems.verifier import RawRun
from tests.cluster.user_systems.maelstrom.harness import Harness, reply
from tests.cluster.user_systems.router.tiny_node import Node
from tui.cli.lab.export import _event_to_dict


def explain(run, line="why violation"):
    """Return the answer's claims as `--json` prints them."""
    answer = ReadOnlyDebugger(run, lambda name, data: None).execute(line)
    return [json.loads(msgspec.json.encode(reason.claim)) for reason in answer.reasons]


def of_type(claims, name):
    return [claim for claim in claims if claim["type"] == name]


def cited(claims):
    return [(claim["role"], claim["message"]["id"]) for claim in of_type(claims, "message_cited")]


def verify(lab, line="why violation"):
    run = lab.run()
    claims = explain(run, line)
    events = json.loads(msgspec.json.encode([_event_to_dict(event) for event in lab.events]))
    return claims, RawRun(events, run.at_us).verify(claims)


def run_workload(workload, create_node, rate=100):
    """Run the router and the checker, and return a `SampleLab` with their events."""
    harness = Harness(create_node, workload=workload, latency_us=5 * MS)
    harness.engine.set_rate(rate)
    harness.run(2 * SECOND, MS)
    assert harness.command("finish").is_ok
    harness.run(100 * MS)
    check = create_history_check(harness.options)
    for line in harness.history:
        check.feed(line)
    result = check.finish()
    assert result.status.state == "violated"
    lab = SampleLab()
    lab.now_us = harness.clock.machine_us
    lab.events = [replace(lab.events[0], at_us=0, workload=workload), *harness.of_type(MessagesLogged)]
    lab.add(e.CheckStatusChanged(lab.tick(), check.name, "violated", result.status.evidence, 1))
    lab.add(RunChecked(lab.tick(), witness=result.witness, cited=result.cited))
    return lab


def unreplicated(workload):
    if workload == "echo":
        return lambda: lambda message: reply(message, echo="other")
    return lambda: Node(is_local=True, is_set=workload == "g-set").receive


@pytest.mark.exhaustive
@pytest.mark.parametrize("workload", WORKLOADS)
def test_each_witness_operation_is_listed_with_its_request_and_response(workload):
    lab = run_workload(workload, unreplicated(workload))
    claims, _ = verify(lab)
    rows = of_type(claims, "witnessed")
    assert [row["observation"] for row in rows] == [text.strip() for text in lab.events[-1].witness]
    operations = [row for row in rows if "client" in row]
    assert operations
    assert [row for row in rows if " s, m" in row["observation"]] == operations
    for row in operations:
        assert {("request", row["request"]), ("response", row["response"])} <= set(cited(claims))
        assert f"m{row['request']} and m{row['response']}" in row["observation"]


@pytest.mark.exhaustive
def test_why_cites_no_other_request_of_the_same_step():
    run = run_workload("echo", unreplicated("echo"), rate=1_000).run()
    first, *_, last = next(turn.sent for turn in run.trace.turns if len(turn.sent) > 1)
    text = "\n".join(ReadOnlyDebugger(run, lambda name, data: None).execute(f"why m{last.number}").text)
    assert set(re.findall(r"\bm[0-9]+", text)) == {f"m{last.number}"} != {f"m{first.number}"}


def test_forwarded_request_is_followed_to_the_node_that_executed_it():
    def create_forgetful_node():
        node = Node()
        node.store.write = lambda body: None
        # c1 is the client of n0, whose requests are not forwarded.
        return lambda message: (
            reply(message, type="error", code=11) if message["src"] == "c1" else node.receive(message)
        )

    claims, _ = verify(run_workload("lin-kv", create_forgetful_node))
    requests = [claim["message"] for claim in of_type(claims, "message_cited") if claim["role"] == "request"]
    forwarded = [claim["message"] for claim in of_type(claims, "message_cited") if claim["role"] == "forwarded"]
    assert [each["receiver"] for each in forwarded] == ["n0" for each in requests if each["receiver"] != "n0"] != []


def test_messages_above_the_rate_limit_are_reported_as_missing(monkeypatch):
    monkeypatch.setattr(message_log, "RECORDS_PER_S_MAX", 7)
    lab = run_workload("unique-ids", unreplicated("unique-ids"))
    claims = explain(lab.run())
    logged = [event for event in lab.events if isinstance(event, MessagesLogged)]
    wanted = {number for each in lab.events[-1].cited for number in (each.request_id, each.response_id)}
    unlogged = wanted - {record.id for event in logged for record in event.records}
    missing = {claim["message"]: claim["gap"] for claim in of_type(claims, "message_missing")}
    assert missing == dict.fromkeys(unlogged, "rate-limit") != {}
    (gap,) = of_type(claims, "evidence_missing")
    assert (gap["gap"], gap["count"]) == ("rate-limit", sum(event.skipped for event in logged))


def test_write_is_listed_with_the_traffic_the_losses_and_the_stderr_of_its_node():
    claims, _ = verify(minority_write())
    assert of_type(claims, "node_received")[0]["senders"] == [["n1", 1]]
    assert [claim["losses"]["messages"] for claim in of_type(claims, "node_losses")] == [[2, 3, 4, 5, 6]]
    assert [number for role, number in cited(claims) if role == "carrier"] == [2, 3, 4]
    assert of_type(claims, "carriers_lost")[0]["messages"] == [5, 6]
    assert [(claim["node"], claim["values"]) for claim in of_type(claims, "value_not_received")] == [
        ("n2", ["7", "45"])
    ]
    assert [claim["text"] for claim in of_type(claims, "stderr_written")] == ["committing with 1 vote"]
    assert [claim["count"] for claim in of_type(claims, "fault_dropped")] == [5]  # not the drop after the read


@pytest.mark.parametrize(
    ("first_body", "body", "is_carrier"),
    [
        ('{"entries": [[7, 45]]}', '{"kv": {"7": 45}}', True),
        ('{"entries": [[7, 45]]}', '{"op": {"key": 7, "value": 45}}', True),
        ('{"entries": [[7, 45]]}', '{"index": 45, "entries": [[7, 45]]}', True),
        ('{"entries": [[7, 45]]}', '{"index": 45, "term": 7}', False),
        ('{"k": 7, "v": 45}', '{"k": 7, "v": 45}', True),
    ],
)
def test_message_to_the_reading_node_carries_the_value_unless_its_field_is_unrelated(first_body, body, is_carrier):
    lab = minority_write()
    for record, text in ((lab.records[2], first_body), (lab.records[11], body)):
        index = lab.events.index(MessagesLogged(record.sent_us, (record,)))
        lab.events[index] = MessagesLogged(record.sent_us, (replace(record, body=text),))
    claims, _ = verify(lab)
    assert (("carrier", 11) in cited(claims)) == is_carrier
    assert [claim["doubtful"] for claim in of_type(claims, "value_not_received")] == ([] if is_carrier else [[11]])


@pytest.mark.parametrize("line", ["why", "why {step}"])
def test_step_of_a_violation_is_explained_as_the_violation(line):
    run = minority_write().run()
    debugger = ReadOnlyDebugger(run, lambda name, data: None)
    debugger.execute("to violation")
    assert debugger.execute(line.format(step=debugger.step)).text == debugger.execute("why violation").text


def test_witness_without_message_ids_is_linked_by_client_and_time():
    lab = minority_write()
    linked = explain(lab.run())
    *earlier, result = lab.events
    lab.events[-1] = cite_witness(replace(result, cited=()), earlier)
    assert explain(lab.run()) == linked


def test_witness_is_announced_until_the_final_checks_have_run():
    lab = minority_write()
    lab.events.pop()
    assert [claim["gap"] for claim in of_type(explain(lab.run()), "evidence_missing")] == ["not-checked"]


def test_discarded_messages_and_stderr_lines_are_reported(monkeypatch):
    monkeypatch.setattr(evidence, "STDERR_LINES_MAX", 4)
    lab = minority_write()
    verdict = lab.events[-2:]
    del lab.events[-2:]
    for _ in range(30):
        lab.send("n1", "n2", {"type": "heartbeat"})
    for _ in range(3):
        lab.stderr("n0", "noise")
    lab.add(StderrLogged(lab.tick(), (), skipped=10))
    lab.events += [replace(event, at_us=lab.tick()) for event in verdict]
    run = ObservedRun(lab.events[0], over=False, steps_max=40)
    for event in lab.events[1:]:
        run.add_event(event)
        run.merge_until(event.at_us)
    claims = explain(run)
    missing = {claim["message"]: claim["gap"] for claim in of_type(claims, "message_missing")}
    assert missing == dict.fromkeys((1, 9, 12, 13), "discarded")
    gaps = {claim["gap"]: claim["count"] for claim in of_type(claims, "evidence_missing")}
    assert gaps == {"discarded": run.trace.first_step, "stderr-limit": 12}


def test_protocol_violation_lists_what_the_node_did_before_the_first_report():
    lab = lost_broadcast()
    request = lab.send("c1", "n1", {"type": "read", "msg_id": 19})
    lab.send("n0", "n2", {"type": "gossip"})
    lab.stderr("n1", "KeyError: 'messages'")
    lab.add(e.ProcessChanged(lab.tick(), "n1", "down", 1, 1, "exited with status 1"))
    for count in (7, 8):
        lab.add(e.CheckStatusChanged(lab.tick(), "protocol", "violated", "n1 exited", count, ViolationDetail(("n1",))))
        lab.send("n1", "n0", {"type": "gossip"})
    run = lab.run()
    claims = explain(run, f"why {run.trace.events[-1].step}")
    assert cited(claims) == [("incoming", 2), ("incoming", request)]
    assert [claim["text"] for claim in of_type(claims, "stderr_written")] == ["KeyError: 'messages'"]
    assert [claim["node"] for claim in of_type(claims, "process_state_changed")] == ["n1"]
    assert [claim["invariant"] for claim in of_type(claims, "also_violated")] == ["broadcast"]


def test_two_leaders_are_listed_with_the_last_message_from_each_peer():
    lab = SampleLab()
    lab.elect("n1", 1)
    lab.send("n1", "n0", {"type": "vote", "term": 1})
    votes = []
    for leader in ("n0", "n2"):
        votes.append(lab.send("n1", leader, {"type": "vote", "term": 2}))
        lab.send(leader, "n1", {"type": "append_entries", "term": 2})
        lab.elect(leader, 2)
    lab.add(e.CheckStatusChanged(lab.tick(), "election safety", "violated", "two leaders", 3, ViolationDetail(("n2",))))
    claims, _ = verify(lab)
    assert [claim["node"] for claim in of_type(claims, "handled")] == ["n0", "n2"]
    assert cited(claims) == [("incoming", vote) for vote in votes]


@pytest.mark.parametrize(
    ("pattern", "messages"),
    [("from c1", [1]), ("to C2", [13]), ("from c1,c2 to n2", [12]), ("c2", [12, 13]), ("write_ok c2", [])],
)
def test_pattern_names_a_client(pattern, messages):
    matches = ReadOnlyDebugger(minority_write().run(), lambda name, data: None).execute(f"find {pattern}").matches
    assert [match.message_id for match in matches] == messages


@pytest.mark.parametrize(
    ("payload", "is_also_sent_plainly", "is_reported_missing"),
    [
        ({"term": 3, "leader": "n0", "entries": []}, False, True),
        ({"data": "WzcsIDQ1XQ"}, False, False),
        ({"data": [91, 55, 44]}, False, False),
        ({"entries": [[8, 3]], "op": "write"}, True, True),
        ({"snapshot": "eJyLNtdRMDGNBQAHkAGl"}, True, False),
    ],
)
def test_value_is_not_reported_missing_if_a_body_may_encode_it(payload, is_also_sent_plainly, is_reported_missing):
    lab = SampleLab()
    lab.events[0] = replace(lab.events[0], workload="lin-kv")
    write = lab.send("c1", "n0", {"type": "write", "key": 7, "value": 45, "msg_id": 1})
    if is_also_sent_plainly:
        lab.send("n0", "n1", {"type": "append", "entries": [[7, 45]]})
    lab.send("n0", "n2", {"type": "append_entries_request", **payload})
    acknowledged = lab.send("n0", "c1", {"type": "write_ok", "in_reply_to": 1})
    read = lab.send("c2", "n2", {"type": "read", "key": 7, "msg_id": 1})
    stale = lab.send("n2", "c2", {"type": "read_ok", "value": 3, "in_reply_to": 1})
    lab.add(e.CheckStatusChanged(lab.tick(), "linearizable", "violated", "stale read", 2))
    operations = (CitedOperation(0, "c1", "n0", write, acknowledged), CitedOperation(1, "c2", "n2", read, stale))
    lab.add(RunChecked(lab.tick(), witness=("write", "read"), cited=operations))
    assert bool(of_type(explain(lab.run()), "value_not_received")) is is_reported_missing
