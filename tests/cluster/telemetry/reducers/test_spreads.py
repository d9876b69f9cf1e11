"""The spread of a broadcast value includes only what the logged messages show."""

import pytest

from cluster.telemetry.event_types.messages import MESSAGE_DROPPED, MessagesLogged
from tests.cluster.debugger.user_systems.sample_lab import SampleLab


def broadcast(*values):
    lab = SampleLab()
    for value in values:
        lab.send("c1", "n0", {"type": "broadcast", "message": value})
    return lab


def senders(lab, value):
    return {node: receipt.sender for node, receipt in lab.view.traffic.spreads.by_value[value].items()}


@pytest.mark.parametrize(
    "fields", [{"message": 2}, {"new_values": [2, 2]}, {"batch": [1, 2]}, {"items": [{"id": 9, "value": 2}]}]
)
def test_first_delivered_message_with_the_value_counts(fields):
    lab = broadcast(1, 2)
    lab.send("n0", "n2", {"type": "gossip", **fields}, MESSAGE_DROPPED)
    lab.send("n0", "n1", {"type": "gossip", **fields})
    lab.send("n1", "n2", {"type": "gossip", **fields})
    lab.send("n0", "n2", {"type": "gossip", **fields})
    assert senders(lab, 2) == {"n0": "c1", "n1": "n0", "n2": "n1"}


@pytest.mark.parametrize(
    "fields", [{"msg_id": 2}, {"term": 2}, {"interval": 2}, {"values": "Ag=="}, {"message": 2.5}, {"clock": [2, 0, 0]}]
)
def test_number_that_matches_by_accident_does_not_count(fields):
    lab = broadcast(1, 2)
    lab.send("n0", "n1", {"type": "gossip", **fields})
    assert senders(lab, 2) == {"n0": "c1"}


def test_list_that_once_held_other_numbers_stays_ignored():
    lab = broadcast(0, 1, 2)
    lab.send("n0", "n1", {"type": "gossip", "clock": [1, 0, 0]})
    lab.send("n0", "n1", {"type": "gossip", "clock": [2, 1, 0]})
    assert senders(lab, 2) == {"n0": "c1"}


@pytest.mark.parametrize("is_truncated", [True, False])
def test_receipt_after_an_unreadable_message_may_be_late(is_truncated):
    lab = broadcast(1)
    lab.send("n0", "n2", {"type": "gossip", "values": [1]})
    if is_truncated:
        number = lab.send("n0", "n1", {"type": "gossip"}, MESSAGE_DROPPED)
        lab.change(number, "delivered", body='{"type":"gossip","values":[0,')
    else:
        lab.add(MessagesLogged(lab.tick(), (), skipped=1))
    lab.send("n2", "n1", {"type": "gossip", "values": [1]})
    spread = lab.view.traffic.spreads.by_value[1]
    assert [node for node, receipt in spread.items() if receipt.may_be_late] == ["n1"]
