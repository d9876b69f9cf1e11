"""Operational transformation with and without a server. Each test controls the order of edits and deliveries."""

from __future__ import annotations

from itertools import permutations, product

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from scenarios.convergence.ot_divergence.client import Client, Policy
from scenarios.convergence.ot_divergence.operation import Operation
from scenarios.convergence.ot_divergence.order import OperationLog, Submission
from scenarios.convergence.ot_divergence.peers import Peer, Request
from tests.scenarios.convergence.test_operation import operations

NAMES = ("alice", "bob", "carol")
RIGHT = Policy()
TEXT = "one two"


class Office:
    """A server and its editors. `sent` holds undelivered submissions, and the server's log undelivered entries."""

    def __init__(self, text: str = TEXT, policy: Policy = RIGHT) -> None:
        self.policy = policy
        self.order = OperationLog(text)
        self.clients = {name: Client(name, text) for name in NAMES}
        self.sent: dict[str, Submission] = {}

    def write(self, name: str, operation: Operation) -> None:
        self.clients[name].edit(operation, self.policy)
        self._send(name)

    def _send(self, name: str) -> None:
        if (submission := self.clients[name].submit()) is not None:
            assert name not in self.sent, "one at a time"
            self.sent[name] = submission

    def arrive(self, name: str) -> None:
        if name in self.sent:
            assert self.order.append(self.sent.pop(name)) is not None

    def hear(self, name: str) -> None:
        client = self.clients[name]
        for entry in self.order.entries[client.revision : client.revision + 1]:
            client.receive(entry, self.policy)
            self._send(name)

    def settle(self) -> dict[str, str]:
        """Deliver all pending messages and return every participant's text."""
        while self.sent or any(client.revision < self.order.revision for client in self.clients.values()):
            for name in NAMES:
                self.arrive(name)
                self.hear(name)
        return {"server": self.order.text, **{name: client.text for name, client in self.clients.items()}}


def played(data: st.DataObject, policy: Policy = RIGHT) -> Office:
    """Run an arbitrary sequence of edits and deliveries."""
    office = Office(data.draw(st.text("abcdef", max_size=6)), policy)
    for _ in range(data.draw(st.integers(0, 12))):
        name, what = data.draw(st.sampled_from(NAMES)), data.draw(st.sampled_from(["write", "arrive", "hear"]))
        if what == "write" and (policy.echoes or not office.clients[name].is_busy):
            office.write(name, data.draw(operations(office.clients[name].text)))
        elif what != "write":
            getattr(office, what)(name)
    return office


@given(st.data(), st.booleans())
def test_texts_converge_under_any_edits_and_delivery_order(data: st.DataObject, echoes: bool) -> None:
    office = played(data, Policy(echoes=echoes))
    assert len({*office.settle().values()}) == 1
    assert not any(client.pending for client in office.clients.values())


def one_pending(policy: Policy) -> dict[str, str]:
    """In "abc", alice prepends X and receives bob's deletion of the last letter before her own acknowledgment."""
    office = Office("abc", policy)
    office.write("bob", (2, -1))
    office.write("alice", ("X",))
    office.arrive("bob")
    return office.settle()


def test_untransformed_operation_is_offset_by_the_pending_edits() -> None:
    assert one_pending(RIGHT) == {"server": "Xab", "alice": "Xab", "bob": "Xab", "carol": "Xab"}
    assert one_pending(Policy(transforms=False)) == {"server": "Xab", "alice": "Xac", "bob": "Xab", "carol": "Xab"}
    assert one_pending(Policy(transforms=False, echoes=False))["alice"] == "Xab"  # nothing was pending in her text


@pytest.mark.parametrize("transforms", [False, True])
def test_edit_without_local_echo_keeps_its_base_revision(transforms: bool) -> None:
    """This holds even if a remote operation arrives before the edit is sent."""
    office = Office("abc", Policy(transforms=transforms, echoes=False))
    office.write("bob", ("XY",))
    office.arrive("bob")
    office.clients["alice"].edit((2, -1), office.policy)
    office.hear("alice")
    assert {*office.settle().values()} == {"XYab"}


def both_in_front(policy: Policy) -> dict[str, str]:
    office = Office("", policy)
    office.write("alice", ("A",))
    office.write("bob", ("B",))
    return office.settle()


def test_naive_tie_break_diverges_from_the_server() -> None:
    assert {*both_in_front(RIGHT).values()} == {"AB"}
    assert both_in_front(Policy(breaks_ties=False)) == {"server": "AB", "alice": "AB", "bob": "BA", "carol": "AB"}


@settings(phases=[Phase.generate], database=None)
@given(data=st.data())
def all_have_one_text(policy: Policy, data: st.DataObject) -> None:
    assert len({*played(data, policy).settle().values()}) == 1


@pytest.mark.parametrize(
    "policy", [Policy(transforms=False), Policy(breaks_ties=False)], ids=["pending ignored", "own first"]
)
def test_convergence_property_catches_each_injected_bug(policy: Policy) -> None:
    with pytest.raises(AssertionError):
        all_have_one_text(policy)


def test_duplicate_submission_is_applied_once() -> None:
    order, submission = OperationLog("ab"), Submission("alice", 1, 0, ("X",), 1)
    assert order.append(submission) is not None
    assert order.append(submission) is None
    assert (order.text, order.revision, order.number_of("alice")) == ("Xab", 1, 1)


def test_edits_are_composed_while_an_operation_is_in_flight() -> None:
    client = Client("alice", "ab")
    for word in ("x", "y", "z"):
        client.edit((len(client.text) - 2, word), RIGHT)
        sent = client.submit()
        assert (sent is None) == (word != "x")
    assert client.pending == 3
    order = OperationLog("ab")
    order.append(Submission("alice", 1, 0, ("x",), 1))
    client.receive(order.entries[0], RIGHT)
    assert client.submit() == Submission("alice", 2, 1, (1, "yz"), 2)


def test_final_submission_announces_that_the_editor_left() -> None:
    client = Client("alice", "")
    client.edit(("x",), RIGHT)
    client.leave()
    assert client.submit() == Submission("alice", 1, 0, ("x",), 1, last=True)


# Peer-to-peer editing


def spread(peers: list[Peer], requests: list[Request], orders: tuple[tuple[int, ...], ...]) -> list[str]:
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
    found = {}
    for orders in product(*others):
        peers = [Peer(site, 3, "abc") for site in range(3)]
        found[orders] = spread(peers, [peer.edit(one) for peer, one in zip(peers, AROUND_A, strict=True)], orders)
    assert found[(1, 2), (0, 2), (0, 1)] == ["XZbc", "XZbc", "ZXbc"]
    assert {orders[:2] for orders, texts in found.items() if len({*texts}) == 1} == {((2, 1), (2, 0))}


def test_same_three_edits_converge_with_a_server() -> None:
    for order in permutations(NAMES):
        office = Office("abc")
        for name, operation in zip(NAMES, AROUND_A, strict=True):
            office.write(name, operation)
        for name in order:
            office.arrive(name)
        assert len({*office.settle().values()}) == 1


def test_request_waits_for_its_causal_dependencies() -> None:
    alice, bob, carol = (Peer(site, 3, "") for site in range(3))
    first = alice.edit(("a",))
    bob.receive(first)
    second = bob.edit((1, "b"))
    assert carol.receive(second) == []
    assert carol.text == ""
    assert carol.receive(first) == [(first, ("a",)), (second, (1, "b"))]
    assert carol.text == "ab"
