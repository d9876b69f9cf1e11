"""Routing, faults, backpressure and protocol errors between nodes."""

import json

import pytest

from cluster.core.types import MS, SECOND
from cluster.faults.plan import CHANCE_FIELDS
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MESSAGE_DROPPED
from cluster.user_systems.maelstrom.network import INBOX_MESSAGES_MAX, STALL_TIMEOUT_US
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.message import LineSplitter
from tests.cluster.user_systems.maelstrom.harness import Harness

PING = json.dumps({"src": "n0", "dest": "n1", "body": {"type": "ping"}}).encode()


@pytest.mark.parametrize(
    ("line", "delivered", "warning"),
    [
        (
            b' {"body": {"x": 1.50, "type": "\xc3\xa9 a"}, "dest": "n1", "src": "n0"}\r',
            b'{"id":7,"body":{"x":1.50,"type":"\xc3\xa9 a"},"dest":"n1","src":"n0"}',
            "",
        ),
        (
            b'{ "id":99,  "body":{"x": 1.50},"dest":"n1","src":"n0"}',
            b'{"id":7,"body":{"x":1.50},"dest":"n1","src":"n0"}',
            "",
        ),
        (
            b'{"src":"n0","dest":"n1","body":{"type":5,"msg_id":"a"}}',
            b'{"id":7,"src":"n0","dest":"n1","body":{"type":5,"msg_id":"a"}}',
            "",
        ),
        (b'{"src":"n0","dest":"n1","body":[1,2]}', b'{"src":"n0","dest":"n1","body":[1,2],"id":7}', "not an object"),
        (b'{"src":"n0","dest":"n1","body":{},"hop":1}', b'{"src":"n0","dest":"n1","body":{},"hop":1,"id":7}', '"hop"'),
    ],
)
def test_message_is_delivered_with_its_id_and_its_values_unchanged(line, delivered, warning):
    lab = Harness()
    lab.write_lines("n0", line)
    assert lab.received["n1"] == [delivered]
    assert [(each.kind, warning in each.text) for each in lab.problems] == [(ProblemKind.WARNING, True)] * bool(warning)


def test_every_message_to_a_node_has_a_distinct_id():
    lab = Harness()
    lab.command("put a 1")
    lab.write("n0", "lin-tso", {"type": "ts"})
    lab.write_lines("n0", PING)
    ids = [json.loads(line)["id"] for lines in lab.received.values() for line in lines]
    assert len(set(ids)) == 3


def test_responses_to_one_msg_id_are_matched_by_their_sender():
    lab = Harness()
    for peer in ("n1", "n2"):
        lab.write("n0", peer, {"type": "vote", "msg_id": 5})
    for peer in ("n1", "n2"):
        lab.write(peer, "n0", {"type": "vote_ok", "in_reply_to": 5})
    records = lab.records()
    responses = [record for record in records.values() if record.type.endswith("_ok")]
    assert [records[record.cause].dest for record in responses] == ["n0", "n1", "n2", "n1", "n2"]


def test_partition_applies_to_the_sender_and_not_to_src():
    lab = Harness()
    lab.set_faults(("n0", "n1"), cut=True)
    lab.write("n0", "n1", {"type": "forwarded"}, src="c1")
    lab.write("n2", "n1", {"type": "forged"}, src="n0")
    assert lab.bodies("n1") == [{"type": "forged"}]
    assert lab.engine.count_traffic().drops_by_fault == {7: 1}


def test_partition_drops_a_message_in_flight():
    lab = Harness(latency_us=100 * MS)
    lab.write_lines("n0", PING)
    lab.set_faults(("n0", "n1"), cut=True)
    lab.run(SECOND)
    (record,) = [record for record in lab.records().values() if record.type == "ping"]
    assert (record.state, record.reason, record.fault) == (MESSAGE_DROPPED, "partition", 7)


def test_constant_latency_keeps_order():
    lab = Harness(latency_us=100 * MS)
    for number in range(5):
        lab.write("n0", "n1", {"n": number})
    lab.run(90 * MS)
    assert not lab.received["n1"]
    lab.run(10 * MS)
    assert lab.bodies("n1") == [{"n": number} for number in range(5)]


def test_throttled_link_delivers_at_its_byte_rate():
    lab = Harness()
    size_bytes = len('{"id":10,"src":"n0","dest":"n1","body":{"type":"ping"}}\n')
    lab.set_faults(("n0", "n1"), bytes_per_s=10 * size_bytes)
    lab.write_lines("n0", *[PING] * 20)
    lab.run(SECOND)
    assert len(lab.received["n1"]) == 10


@pytest.mark.parametrize("duplicate", [0.0, 1.0])
def test_throttled_link_drops_what_would_wait_longer_than_five_seconds(duplicate):
    lab = Harness()
    lab.write_lines("n0", *[PING] * 10)  # the remaining IDs have two digits
    lab.received["n1"].clear()
    lab.set_faults(
        ("n0", "n1"),
        bytes_per_s=2 * len(b'{"id":10,"src":"n0","dest":"n1","body":{"type":"ping"}}\n'),
        duplicate=duplicate,
    )
    lab.write_lines("n0", *[PING] * 20)
    lab.run(30 * SECOND)
    assert len(lab.received["n1"]) == 10
    dropped = [record.reason for record in lab.records().values() if record.state == MESSAGE_DROPPED]
    assert dropped == ["throttle"] * (30 if duplicate else 10)
    assert lab.engine.network.inboxes["n1"].queued == 0


@pytest.mark.parametrize(("verb", "field"), CHANCE_FIELDS.items())
def test_link_counts_the_effects_of_a_fault_with_a_probability(verb, field):
    lab = Harness()
    lab.set_faults(("n0", "n1"), **{field: 1.0})
    for number in range(3):
        lab.write("n0", "n1", {"type": "ping", "number": number})
    assert lab.engine.network.links["n0", "n1"].effects == {verb: 3}


def test_duplicating_link_delivers_two_copies():
    lab = Harness()
    lab.set_faults(("n0", "n1"), duplicate=1.0)
    lab.write_lines("n0", PING)
    assert lab.bodies("n1") == [{"type": "ping"}] * 2
    assert lab.engine.network.inboxes["n1"].queued == 0


def test_full_queue_throttles_the_sender_until_the_receiver_reads():
    lab = Harness()
    lab.not_reading.add("n1")
    lab.write_lines("n0", *[PING] * (INBOX_MESSAGES_MAX + 1))
    lab.run(10 * MS)
    assert list(lab.engine.network.throttled) == ["n0"]
    assert [(problem.node, problem.kind) for problem in lab.problems] == [("n0", ProblemKind.WARNING)]
    lab.not_reading.clear()
    lab.settle()
    assert not lab.engine.network.throttled
    assert len(lab.received["n1"]) == INBOX_MESSAGES_MAX + 1


def test_stalled_receiver_loses_messages_instead_of_blocking_the_sender():
    lab = Harness()
    lab.not_reading.add("n1")
    lab.write_lines("n0", *[PING] * (INBOX_MESSAGES_MAX + 1))
    lab.run(STALL_TIMEOUT_US + 20 * MS)
    lab.write_lines("n0", PING)
    assert not lab.engine.network.throttled
    assert lab.engine.count_traffic().dropped == 1


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (b"got vote", 'invalid JSON on stdout: "got vote"; log to stderr'),
        (b"{", "one line"),
        (b"[1]", "JSON object"),
        (b'{"src":"n0","body":{}}', 'no "dest"'),
        (b'{"src":0,"dest":"n1","body":{}}', '"src" must be a string'),
        (b'{"src":"n0","dest":"n1","body":{"x":"\xff"}}', "UTF-8"),
        (b'{"src":"n0","dest":"n1","body":' + b"[" * 100_000, "invalid JSON"),
        (b'{"src":"n0","dest":"c999","body":{}}', "unknown dest c999"),
        (b'{"src":"x","dest":"lin-kv","body":{"type":"read","key":1}}', "unknown src"),
        (b'{"src":"","dest":"n2","body":{}}', 'unknown src ""'),
        (None, "4 MiB"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_bad_output_is_a_violation_and_routing_continues(line, cause):
    lab = Harness()
    lab.write_lines("n0", line, PING)
    (problem,) = lab.problems
    assert (problem.node, problem.kind) == ("n0", ProblemKind.VIOLATION)
    assert cause in problem.text
    assert lab.bodies("n1") == [{"type": "ping"}]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (b'{"src":"n0","dest":"lin-kv","body":{}}', 'no "type"'),
        (b'{"src":"n0","dest":"c0","body":{"type":"init_ok"}}', "no request pending"),
        (b'{"src":"n0","dest":"lin-kv","body":{"type":"read","key":' + b"[" * 101 + b"]" * 101 + b"}}", "nested"),
        (b" \r", "blank line"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_ignored_output_is_a_warning(line, cause):
    lab = Harness()
    lab.write_lines("n0", line)
    assert [(problem.kind, cause in problem.text) for problem in lab.problems] == [(ProblemKind.WARNING, True)]


def test_repeated_problem_is_reported_once_per_second_with_a_count():
    lab = Harness()
    lab.write_lines("n0", *[b"noise"] * 100)
    lab.run(2 * SECOND)
    assert [problem.suppressed for problem in lab.problems] == [0, 98]


def test_request_to_an_unknown_node_gets_error_1():
    lab = Harness()
    lab.write("n0", "n9", {"type": "ping", "msg_id": 4})
    (body,) = lab.bodies("n0")
    assert (body["type"], body["code"], body["in_reply_to"]) == ("error", 1, 4)


def test_cause_is_the_request_the_preceding_input_or_a_timer():
    lab = Harness()
    lab.run(SECOND)
    lab.write("n0", "n1", {"type": "ask", "msg_id": 1})
    lab.write("n1", "n2", {"type": "relay"})
    lab.run(SECOND)
    lab.write("n1", "n0", {"type": "answer", "in_reply_to": 1})
    records = {record.type: record for record in lab.records().values()}
    ask = records["ask"]
    assert (ask.cause_kind, ask.state) == ("timer", MESSAGE_DELIVERED)
    assert (records["relay"].cause_kind, records["relay"].cause) == ("input", ask.id)
    assert (records["answer"].cause_kind, records["answer"].cause) == ("request", ask.id)


def test_splitter_joins_pieces_and_discards_a_long_line_whole():
    splitter = LineSplitter(bytes_max=8)
    pieces = [b"ab", b"c\nd\n1234", b"56789", b"012", b"3\nok\n", b"12345", b"6789\n"]
    assert [line for piece in pieces for line in splitter.feed(piece)] == [b"abc", b"d", None, b"ok", None]
