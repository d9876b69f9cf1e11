"""A leader request is retried on the current leader until it succeeds, or times out with a reason."""

import asyncio
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from cluster.clock.monotonic import now_us
from cluster.commands import parse
from cluster.core.raft.membership import Membership
from cluster.core.types import SECOND
from cluster.lab.supervisor import leader_requests
from cluster.lab.supervisor.leader_requests import LeaderRequests
from cluster.telemetry.control import NodeResponse
from cluster.telemetry.events import MembershipReported
from cluster.telemetry.leader_request import is_change_applied
from tests.cluster.lab.supervisor.fakes import FakeLab, fake_lab

DONE = NodeResponse(1, "", False)
THREE, FOUR = Membership(("n1", "n2", "n3")), Membership(("n1", "n2", "n3"), (), ("n4",), ("n1", "n2", "n3", "n4"))


class FakeNodes:
    """Nodes that respond from a list and record requests in `asked`. A callable response may emit events first."""

    def __init__(self, *answers: NodeResponse | Callable[[], NodeResponse | None] | None) -> None:
        self.answers = list(answers)
        self.asked: list[tuple[str, str, str]] = []

    async def request(self, node: str, verb: str, argument: str, within_s: float) -> NodeResponse | None:
        self.asked.append((node, verb, argument))
        answer = self.answers.pop(0)
        return answer() if callable(answer) else answer


@pytest.fixture
async def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, virtual_time: None) -> AsyncIterator[FakeLab]:
    monkeypatch.setattr(leader_requests, "RETRY_INTERVAL_US", 100)
    async with fake_lab(tmp_path) as lab:
        group(lab, THREE, 1)
        yield lab


def group(lab: FakeLab, membership: Membership, index: int, *, term: int = 1, committed: bool = True) -> NodeResponse:
    """Emit a membership event from the leader."""
    lab.event_hub.emit(MembershipReported("n1", now_us(), index, term, membership, committed))
    return DONE


def over(
    lab: FakeLab, *answers: NodeResponse | Callable[[], NodeResponse | None] | None
) -> tuple[LeaderRequests, FakeNodes]:
    collector = FakeNodes(*answers)
    return LeaderRequests(lab.event_hub, collector), collector  # type: ignore[arg-type]


async def outcome(lead: LeaderRequests, text: str) -> str:
    return (await lead.execute(parse(text))).outcome


async def test_temporary_rejection_is_retried_and_a_permanent_one_is_not(lab: FakeLab) -> None:
    lead, nodes = over(lab, None, NodeResponse(1, "a change is under way", True), lambda: group(lab, FOUR, 2))
    assert await outcome(lead, "add n4") == "done"
    assert nodes.asked == [("n1", "add", "n4")] * 3
    lead, _ = over(lab, NodeResponse(1, "needs at least one voter", False))
    assert await outcome(lead, "remove n1,n2,n3,n4") == "rejected"


async def test_change_that_already_holds_is_needless_and_not_sent(lab: FakeLab) -> None:
    lead, nodes = over(lab)
    assert [await outcome(lead, text) for text in ("add n1", "remove n4")] == ["needless"] * 2
    assert not nodes.asked


async def test_change_lost_with_its_leader_is_sent_to_the_next(lab: FakeLab) -> None:
    def forgotten() -> NodeResponse:
        group(lab, FOUR, 2, committed=False)
        asyncio.get_running_loop().call_soon(lambda: (lab.leads("n2", 2), group(lab, THREE, 1, term=2)))
        return DONE

    lead, nodes = over(lab, forgotten, lambda: group(lab, FOUR, 4, term=2))
    assert await outcome(lead, "add n4") == "done"
    assert [node for node, _, _ in nodes.asked] == ["n1", "n2"]


async def test_change_known_to_the_next_leader_is_not_resent(lab: FakeLab) -> None:
    def unanswered() -> None:
        group(lab, FOUR, 2, committed=False)
        lab.leads("n2", 2)
        group(lab, FOUR, 2, term=2)

    lead, nodes = over(lab, unanswered)
    assert await outcome(lead, "add n4") == "done"
    assert len(nodes.asked) == 1


async def test_changes_are_applied_in_request_order(lab: FakeLab) -> None:
    five = Membership(("n1", "n2", "n3", "n4", "n5"))
    lead, nodes = over(
        lab, NodeResponse(1, "a change is under way", True), lambda: group(lab, FOUR, 2), lambda: group(lab, five, 3)
    )
    await asyncio.gather(outcome(lead, "add n4"), outcome(lead, "add n5"))
    assert [argument for _, _, argument in nodes.asked] == ["n4", "n4", "n5"]


async def test_timeout_fails_the_request(lab: FakeLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leader_requests, "COMMAND_TIMEOUT_US", SECOND // 50)
    for answer in (None, NodeResponse(1, "handing over to n2", True), lambda: group(lab, FOUR, 2, committed=False)):
        lead, _ = over(lab, *[answer] * 10_000)
        assert await outcome(lead, "add n4") == "failed"
    lab.order("pause n1")
    assert await outcome(over(lab)[0], "transfer n2") == "failed"


async def test_accepted_transfer_is_sent_once_and_fails_unless_its_target_leads(
    lab: FakeLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leader_requests, "COMMAND_TIMEOUT_US", SECOND // 5)
    lead, nodes = over(lab, DONE)
    assert await outcome(lead, "transfer n2") == "failed"
    assert nodes.asked == [("n1", "transfer", "n2")]


async def test_transfer_is_done_when_its_target_leads(lab: FakeLab) -> None:
    lead, nodes = over(lab, lambda: lab.leads("n2", 2))
    assert await outcome(lead, "transfer n2") == "done"
    assert nodes.asked == [("n1", "transfer", "n2")]


@pytest.mark.parametrize(
    ("text", "done", "not_done"),
    [
        ("add n4", FOUR, THREE),
        ("add n4 learner", Membership(("n1",), (), ("n4",)), FOUR),
        ("remove n4", THREE, FOUR),
        ("replace n3 n4", Membership(("n1", "n2", "n3"), (), ("n4",), ("n1", "n2", "n4")), FOUR),
    ],
)
def test_change_completion_condition(text: str, done: Membership, not_done: Membership) -> None:
    assert is_change_applied(parse(text), done)
    assert not is_change_applied(parse(text), not_done)
