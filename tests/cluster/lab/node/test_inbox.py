"""The queue of inputs for a node's next step, and its limits."""

import pytest

from cluster.core.effects import ClientBatch, FromClient, FromPeer, OperatorCommand
from cluster.core.kv.ops import Get
from cluster.core.raft.messages import TimeoutNow
from cluster.core.raft.ready import Persisted
from cluster.lab.node import inbox as inbox_module
from cluster.lab.node.inbox import Inbox


@pytest.fixture
def inbox() -> Inbox:
    return Inbox(wake=lambda: None)


def test_step_takes_disk_completions_first_and_requests_as_one_batch(inbox: Inbox) -> None:
    inbox.add_client_requests([FromClient(1, Get("a"))])
    inbox.add_peer_messages("n2", [TimeoutNow(1)])
    inbox.add_client_requests([FromClient(2, Get("b"))])
    inbox.add_operator_command("transfer", "n2")
    inbox.mark_durable(4)
    inbox.mark_durable(7)
    disk, order, peer, clients = inbox.take()
    assert disk == Persisted(7)
    assert order == OperatorCommand("transfer", "n2")
    assert peer == FromPeer("n2", TimeoutNow(1))
    assert isinstance(clients, ClientBatch)
    assert [each.token for each in clients.requests] == [1, 2]
    assert len(inbox) == 0
    assert inbox.take() == []


def test_every_input_wakes_the_driver(inbox: Inbox) -> None:
    woken: list[int] = []
    inbox = Inbox(wake=lambda: woken.append(1))
    inbox.add_client_requests([FromClient(1, Get("a"))])
    inbox.add_peer_messages("n2", [TimeoutNow(1)])
    inbox.add_operator_command("rumour", "x")
    inbox.mark_durable(1)
    assert len(woken) == 4


def test_limits_are_enforced_and_drops_counted(inbox: Inbox, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("MESSAGES_MAX", "CLIENT_REQUESTS_MAX", "CONTROL_INPUTS_MAX"):
        monkeypatch.setattr(inbox_module, name, 2)
    for number in range(3):
        inbox.add_peer_messages("n2", [TimeoutNow(number)])
        inbox.add_operator_command("rumour", str(number))
        assert inbox.free_request_slots == max(0, 2 - number)
        if inbox.free_request_slots:
            inbox.add_client_requests([FromClient(number, Get("a"))])
        else:
            inbox.count_rejection()
    assert inbox.overflowed == 3
    assert inbox.received == 3
    assert len(inbox) == 6


def test_flood_is_split_over_several_steps(inbox: Inbox) -> None:
    for number in range(inbox_module.BATCH_INPUTS_MAX + 1):
        inbox.add_peer_messages("n2", [TimeoutNow(number)])
    assert len(inbox.take()) == inbox_module.BATCH_INPUTS_MAX
    assert len(inbox.take()) == 1
