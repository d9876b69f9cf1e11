"""Matching replies to waiting clients, for any overlap of proposed and applied batches."""

from hypothesis import given
from hypothesis import strategies as st

from cluster.core.kv.ops import Reply
from cluster.core.proposals import OVERWRITTEN_REPLY, PendingProposals


def reply(index: int) -> Reply:
    return Reply("ok", None, index)


def test_fully_applied_batch_gets_replies_in_order() -> None:
    proposals = PendingProposals()
    proposals.add(4, (70, 71))
    assert list(proposals.resolve(4, [reply(4), reply(5)])) == [(70, reply(4)), (71, reply(5))]
    assert len(proposals) == 0


def test_entries_without_waiting_clients_are_ignored() -> None:
    proposals = PendingProposals()
    proposals.add(4, (70,))
    assert list(proposals.resolve(2, [reply(2), reply(3)])) == []
    assert len(proposals) == 1


def test_overwritten_proposal_is_reported_as_skipped() -> None:
    proposals = PendingProposals()
    proposals.add(4, (70, 71))
    assert list(proposals.resolve(5, [reply(5)])) == [(70, OVERWRITTEN_REPLY), (71, reply(5))]


def test_lost_leadership_returns_all_waiting_clients() -> None:
    proposals = PendingProposals()
    proposals.add(4, (70, 71))
    proposals.add(9, (72,))
    assert proposals.abandon_all() == [70, 71, 72]
    assert len(proposals) == 0


@given(runs=st.lists(st.integers(1, 5), max_size=6), cuts=st.lists(st.integers(1, 7), min_size=12, max_size=12))
def test_each_token_gets_the_reply_of_its_entry_for_any_batching(runs: list[int], cuts: list[int]) -> None:
    proposals, first_index = PendingProposals(), 1
    for run in runs:
        proposals.add(first_index, tuple(100 + index for index in range(first_index, first_index + run)))
        first_index += run
    heard, at = [], 1
    for cut in cuts:
        heard += proposals.resolve(at, [reply(index) for index in range(at, at + cut)])
        at += cut
        assert len(heard) + len(proposals) == first_index - 1
    assert heard == [(100 + index, reply(index)) for index in range(1, min(first_index, at))]
