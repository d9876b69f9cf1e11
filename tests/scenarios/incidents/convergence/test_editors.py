"""Operational transformation with and without a server. Each test controls the order of edits and deliveries."""

from itertools import permutations, product

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from scenarios.incidents.convergence.ot_divergence.client import ClientPolicy, OtClient
from scenarios.incidents.convergence.ot_divergence.operation import Operation
from scenarios.incidents.convergence.ot_divergence.operation_log import OperationLog, Submission
from scenarios.incidents.convergence.ot_divergence.peers import Peer, PeerEdit
from tests.scenarios.incidents.convergence.test_operation import operations

pytestmark = pytest.mark.exhaustive

NAMES = ("alice", "bob", "carol")
CORRECT_POLICY = ClientPolicy()
TEXT = "one two"


class EditingSystem:
    """A server and its editors. `sent` holds undelivered submissions, and the server's log undelivered entries."""

    def __init__(self, text: str = TEXT, policy: ClientPolicy = CORRECT_POLICY) -> None:
        self.policy = policy
        self.log = OperationLog(text)
        self.clients = {name: OtClient(name, text) for name in NAMES}
        self.sent: dict[str, Submission] = {}

    def write(self, name: str, operation: Operation) -> None:
        self.clients[name].edit(operation, self.policy)
        self._send(name)

    def _send(self, name: str) -> None:
        if (submission := self.clients[name].take_submission()) is not None:
            assert name not in self.sent, "one at a time"
            self.sent[name] = submission

    def deliver_to_server(self, name: str) -> None:
        if name in self.sent:
            assert self.log.append(self.sent.pop(name)) is not None

    def deliver_to_client(self, name: str) -> None:
        client = self.clients[name]
        for entry in self.log.entries[client.revision : client.revision + 1]:
            client.receive(entry, self.policy)
            self._send(name)

    def settle(self) -> dict[str, str]:
        """Deliver all pending messages and return every participant's text."""
        while self.sent or any(client.revision < self.log.revision for client in self.clients.values()):
            for name in NAMES:
                self.deliver_to_server(name)
                self.deliver_to_client(name)
        return {"server": self.log.text, **{name: client.text for name, client in self.clients.items()}}


def run_random_steps(data: st.DataObject, policy: ClientPolicy = CORRECT_POLICY) -> EditingSystem:
    """Run an arbitrary sequence of edits and deliveries."""
    system = EditingSystem(data.draw(st.text("abcdef", max_size=6)), policy)
    for _ in range(data.draw(st.integers(0, 12))):
        name, action = (
            data.draw(st.sampled_from(NAMES)),
            data.draw(st.sampled_from(["write", "deliver_to_server", "deliver_to_client"])),
        )
        if action == "write" and (policy.has_local_echo or not system.clients[name].has_unacked_edits):
            system.write(name, data.draw(operations(system.clients[name].text)))
        elif action != "write":
            getattr(system, action)(name)
    return system


@given(st.data(), st.booleans())
def test_texts_converge_under_any_edits_and_delivery_order(data: st.DataObject, has_local_echo: bool) -> None:
    system = run_random_steps(data, ClientPolicy(has_local_echo=has_local_echo))
    assert len({*system.settle().values()}) == 1
    assert not any(client.unacked_keystroke_count for client in system.clients.values())


def run_with_one_pending_edit(policy: ClientPolicy) -> dict[str, str]:
    """In "abc", alice prepends X and receives bob's deletion of the last letter before her own acknowledgment."""
    system = EditingSystem("abc", policy)
    system.write("bob", (2, -1))
    system.write("alice", ("X",))
    system.deliver_to_server("bob")
    return system.settle()


def test_untransformed_operation_is_offset_by_the_pending_edits() -> None:
    assert run_with_one_pending_edit(CORRECT_POLICY) == {"server": "Xab", "alice": "Xab", "bob": "Xab", "carol": "Xab"}
    assert run_with_one_pending_edit(ClientPolicy(transforms_remote_ops=False)) == {
        "server": "Xab",
        "alice": "Xac",
        "bob": "Xab",
        "carol": "Xab",
    }
    assert (
        run_with_one_pending_edit(ClientPolicy(transforms_remote_ops=False, has_local_echo=False))["alice"] == "Xab"
    )  # nothing was pending in her text


@pytest.mark.parametrize("transforms_remote_ops", [False, True])
def test_edit_without_local_echo_keeps_its_base_revision(transforms_remote_ops: bool) -> None:
    """This holds even if a remote operation arrives before the edit is sent."""
    system = EditingSystem("abc", ClientPolicy(transforms_remote_ops=transforms_remote_ops, has_local_echo=False))
    system.write("bob", ("XY",))
    system.deliver_to_server("bob")
    system.clients["alice"].edit((2, -1), system.policy)
    system.deliver_to_client("alice")
    assert {*system.settle().values()} == {"XYab"}


def run_inserts_at_start(policy: ClientPolicy) -> dict[str, str]:
    system = EditingSystem("", policy)
    system.write("alice", ("A",))
    system.write("bob", ("B",))
    return system.settle()


def test_naive_tie_break_diverges_from_the_server() -> None:
    assert {*run_inserts_at_start(CORRECT_POLICY).values()} == {"AB"}
    assert run_inserts_at_start(ClientPolicy(uses_server_tie_break=False)) == {
        "server": "AB",
        "alice": "AB",
        "bob": "BA",
        "carol": "AB",
    }


# A fixed sequence of examples, independent of the test tier. The search stops at the first failure.
@settings(phases=[Phase.generate], database=None, derandomize=True, max_examples=500)
@given(data=st.data())
def check_convergence(policy: ClientPolicy, data: st.DataObject) -> None:
    assert len({*run_random_steps(data, policy).settle().values()}) == 1


@pytest.mark.parametrize(
    "policy",
    [ClientPolicy(transforms_remote_ops=False), ClientPolicy(uses_server_tie_break=False)],
    ids=["pending ignored", "own first"],
)
def test_convergence_property_catches_each_injected_bug(policy: ClientPolicy) -> None:
    with pytest.raises(AssertionError):
        check_convergence(policy)


def test_duplicate_submission_is_applied_once() -> None:
    log, submission = OperationLog("ab"), Submission("alice", 1, 0, ("X",), 1)
    assert log.append(submission) is not None
    assert log.append(submission) is None
    assert (log.text, log.revision, log.last_sequence_of("alice")) == ("Xab", 1, 1)


def test_edits_are_composed_while_an_operation_is_in_flight() -> None:
    client = OtClient("alice", "ab")
    for word in ("x", "y", "z"):
        client.edit((len(client.text) - 2, word), CORRECT_POLICY)
        sent = client.take_submission()
        assert (sent is None) == (word != "x")
    assert client.unacked_keystroke_count == 3
    log = OperationLog("ab")
    log.append(Submission("alice", 1, 0, ("x",), 1))
    client.receive(log.entries[0], CORRECT_POLICY)
    assert client.take_submission() == Submission("alice", 2, 1, (1, "yz"), 2)


def test_final_submission_announces_that_the_editor_left() -> None:
    client = OtClient("alice", "")
    client.edit(("x",), CORRECT_POLICY)
    client.finish_typing()
    assert client.take_submission() == Submission("alice", 1, 0, ("x",), 1, is_final=True)


# Peer-to-peer editing


def deliver_to_peers(peers: list[Peer], requests: list[PeerEdit], orders: tuple[tuple[int, ...], ...]) -> list[str]:
    """Deliver the other peers' requests to each peer in its own order."""
    for peer, order in zip(peers, orders, strict=True):
        for number in order:
            peer.receive(requests[number])
    return [peer.text for peer in peers]


@given(st.data())
def test_two_editors_need_no_server(data: st.DataObject) -> None:
    peers, lines = [Peer(site, 2, "abc") for site in range(2)], ([], [])
    for _ in range(data.draw(st.integers(0, 12))):
        site = data.draw(st.integers(0, 1))
        if data.draw(st.booleans()):
            lines[site].append(peers[site].edit(data.draw(operations(peers[site].text))))
        elif lines[1 - site]:
            peers[site].receive(lines[1 - site].pop(0))
    for site, line in enumerate(lines):
        for request in line:
            peers[1 - site].receive(request)
    assert peers[0].text == peers[1].text


AROUND_A = ((1, "X"), (-1,), ("Z",))  # in "abc": insert after "a", delete "a", insert before "a"


def test_three_peers_editing_around_one_letter_diverge() -> None:
    """TP2 does not hold, so they diverge in any delivery order, unless both receive the third edit first."""
    others = [[*permutations({0, 1, 2} - {site})] for site in range(3)]
    texts_by_order = {}
    for orders in product(*others):
        peers = [Peer(site, 3, "abc") for site in range(3)]
        texts_by_order[orders] = deliver_to_peers(
            peers, [peer.edit(operation) for peer, operation in zip(peers, AROUND_A, strict=True)], orders
        )
    assert texts_by_order[(1, 2), (0, 2), (0, 1)] == ["XZbc", "XZbc", "ZXbc"]
    assert {orders[:2] for orders, texts in texts_by_order.items() if len({*texts}) == 1} == {((2, 1), (2, 0))}


def test_same_three_edits_converge_with_a_server() -> None:
    for order in permutations(NAMES):
        system = EditingSystem("abc")
        for name, operation in zip(NAMES, AROUND_A, strict=True):
            system.write(name, operation)
        for name in order:
            system.deliver_to_server(name)
        assert len({*system.settle().values()}) == 1


def test_request_waits_for_its_causal_dependencies() -> None:
    alice, bob, carol = (Peer(site, 3, "") for site in range(3))
    first = alice.edit(("a",))
    bob.receive(first)
    second = bob.edit((1, "b"))
    assert carol.receive(second) == []
    assert carol.text == ""
    assert carol.receive(first) == [(first, ("a",)), (second, (1, "b"))]
    assert carol.text == "ab"
