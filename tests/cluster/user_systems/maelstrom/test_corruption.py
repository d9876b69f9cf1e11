"""The `corrupt` fault alters exactly one value between nodes, and never protocol fields or client traffic."""

import json
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands import parse
from cluster.commands.dialect import LAB, USER_NODE_LAB, incident_dialect, server_dialect
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.faults.fault_table import FaultTable
from cluster.telemetry.event_types.messages import Alteration
from cluster.user_systems.maelstrom.corruption import corrupt
from cluster.user_systems.maelstrom.message_log import MessageLog
from cluster.user_systems.protocol.message import parse_line
from cluster.user_systems.protocol.outbox import Clock
from tests.cluster.user_systems.maelstrom.harness import Harness

HEADER = {"type": "gossip", "msg_id": 4, "in_reply_to": 6}
SCALARS = st.none() | st.booleans() | st.integers() | st.floats(-1e9, 1e9) | st.text()
VALUES = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=8)


def line_of(body_text):
    return parse_line(1, "n0", b'{"src": "n0", "dest": "n1", "body": %b}' % body_text.encode()).line


def differences(before, after):
    assert type(before) is type(after)
    if isinstance(before, dict):
        assert [*before] == [*after]
        return differences([*before.values()], [*after.values()])
    if isinstance(before, list):
        return sum(differences(*pair) for pair in zip(before, after, strict=True))
    return before != after


@given(VALUES, st.booleans(), st.integers())
def test_exactly_one_value_changes_and_keeps_its_type(value, ensure_ascii, seed):
    line = line_of(json.dumps({**HEADER, "value": value, "last": 1}, ensure_ascii=ensure_ascii))
    altered, _ = corrupt(line, random.Random(seed))
    before, after = json.loads(line), json.loads(altered)
    assert differences(before, after) == 1
    assert differences(before["body"], after["body"]) == 1
    assert after["body"].items() >= HEADER.items()


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ('"term": 10', ("term", "10", "11")),
        ('"a": [null, {"type": true}]', ("a[1].type", "true", "false")),
        ('"a": [[], {}, "", -7.50]', ("a[3]", "-7.50", "-6.50")),
        (r'"a\":": "\n\u00e9f\\"', ('a":', r'"\n\u00e9f\\"', r'"\n\u00e9e\\"')),
        ('"tiny": 5e-324, "huge": 10000000000000000000000.0', None),
        ('"z": "Z"', ("z", '"Z"', '"Y"')),
        (r'"\u0074ype": "vote", "empty": "", "nothing": null', None),
    ],
)
def test_alteration_names_the_value(fields, expected):
    line = line_of('{"msg_id": 1, %s}' % fields)  # noqa: UP031 - braces
    result = corrupt(line, random.Random(1))
    if expected is None:
        assert result is None
    else:
        assert result == (line.replace(expected[1].encode(), expected[2].encode()), Alteration(*expected))


def send_numbers(seed, chance):
    lab = Harness(seed=seed)
    lab.set_faults(("n0", "n1"), corrupt=chance)
    for _ in range(200):
        lab.write("n0", "n1", {"type": "gossip", "value": 4})
    return lab


def test_seed_selects_the_messages_and_each_is_counted_and_logged():
    lab = send_numbers(1, 0.25)
    values = [body["value"] for body in lab.bodies("n1")]
    assert 30 < values.count(5) == 200 - values.count(4) < 70
    assert lab.bodies("n1") == send_numbers(1, 0.25).bodies("n1") != send_numbers(2, 0.25).bodies("n1")
    assert lab.engine.network.links["n0", "n1"].effects == {"corrupt": values.count(5)}
    assert lab.engine.network.inboxes["n1"].queued_bytes == 0
    lab.run(SECOND)
    records = [record for record in lab.records().values() if record.type == "gossip"]
    assert [json.loads(record.body)["value"] for record in records] == values
    assert [record.alteration for record in records] == [
        Alteration("value", "4", "5") if v == 5 else None for v in values
    ]


@pytest.mark.parametrize(
    "message",
    [
        {"src": "c1", "dest": "n1", "body": {"type": "write", "value": 4}},
        {"src": "lin-kv", "dest": "n1", "body": {"type": "read_ok", "value": 4}},
        {"src": "n0", "dest": "n1", "body": {"type": "gossip_ok", "in_reply_to": 4}},
        {"src": "n0", "dest": "n1", "body": {"type": "error", "code": 0, "text": "timeout"}},
    ],
    ids=["forwarded client request", "forwarded service response", "no payload", "error"],
)
def test_message_is_neither_altered_nor_counted(message):
    lab = Harness()
    lab.set_faults(("n0", "n1"), corrupt=1.0)
    lab.write_lines("n0", json.dumps(message).encode())
    assert lab.bodies("n1") == [message["body"]]
    assert not lab.engine.network.links["n0", "n1"].effects


def test_overlapping_faults_combine_and_cover_only_links_between_nodes():
    table = FaultTable()
    roster = Roster(nodes=("n0", "n1"), voters=("n0", "n1"))
    for text in ("corrupt all 50%", "corrupt n0>n1 50% for 3s"):
        table.add(parse(text, USER_NODE_LAB).resolved(roster), roster, text, "you", 0)
    assert {(link.source, link.target): link.corrupt for link in table.plan().links} == {
        ("n0", "n1"): 0.75,
        ("n1", "n0"): 0.5,
    }


@pytest.mark.parametrize(
    ("dialect", "error"),
    [
        (LAB, "'corrupt' is supported only by message nodes"),
        (incident_dialect(("n1",), {}), "'corrupt' is supported only by message nodes"),
        (
            server_dialect({"db": ("n1",)}),
            "'corrupt' acts on single messages, which faultline cannot see between servers",
        ),
    ],
)
def test_other_labs_reject_the_command(dialect, error):
    with pytest.raises(UsageError, match=error):
        parse("corrupt n1 5%", dialect)


@pytest.mark.parametrize("secret", ["Zq7madeUp", "Zq7madeUp" * 20])
@pytest.mark.parametrize("seed", range(3))
def test_record_of_a_corrupted_secret_shows_no_part_of_it(secret, seed):
    line, alteration = corrupt(line_of(json.dumps({**HEADER, "login": secret})), random.Random(seed))
    message = parse_line(1, "n0", line)
    message.alteration = alteration
    log = MessageLog(Clock())
    log.secrets = [secret]
    log.add(message)
    (record,) = log.take_changes()[0].records
    assert json.loads(record.body)["login"] == "***"
    assert "made" not in repr(record)
