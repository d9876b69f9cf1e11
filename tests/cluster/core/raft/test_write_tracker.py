"""Holding back messages until the writes that they depend on are durable."""

from cluster.core.raft.messages import HardState, TimeoutNow
from cluster.core.raft.write_tracker import HELD_MESSAGES_MAX, WriteTracker

HARD = HardState(2, "n1")


def box(durable: int = 5) -> WriteTracker:
    return WriteTracker(HardState(), durable)


def test_nothing_waits_while_nothing_is_being_written() -> None:
    assert box().blocking_write_token(5) == 0


def test_message_waits_for_hard_state_and_acknowledged_entries() -> None:
    mailbox = box()
    hard = mailbox.submit(HARD, last_index=5, now=0)
    entries = mailbox.submit(None, last_index=8, now=0)
    later = mailbox.submit(None, last_index=9, now=0)
    assert mailbox.blocking_write_token(0) == hard
    assert mailbox.blocking_write_token(5) == hard
    assert mailbox.blocking_write_token(7) == entries
    assert mailbox.blocking_write_token(9) == later
    assert mailbox.submitted_hard_state == HARD


def test_token_acknowledges_all_earlier_writes() -> None:
    mailbox = box()
    for covers in (6, 7, 8):
        mailbox.submit(None, covers, now=covers)
    mailbox.hold(2, "n2", TimeoutNow(1))
    mailbox.hold(3, "n2", TimeoutNow(2))
    mailbox.hold(1, "n3", TimeoutNow(3))
    assert [(held.to, held.message.term) for held in mailbox.complete(2)] == [("n2", 1), ("n3", 3)]
    assert mailbox.durable_index == 7
    assert mailbox.oldest_submission_us() == 8
    assert [held.message.term for held in mailbox.complete(3)] == [2]
    assert mailbox.oldest_submission_us() is None


def test_truncation_reduces_coverage_of_writes_in_flight() -> None:
    mailbox = box()
    old = mailbox.submit(None, last_index=9, now=0)
    mailbox.record_truncation(4)
    new = mailbox.submit(None, last_index=6, now=0)
    assert mailbox.durable_index == 3
    mailbox.complete(old)
    assert mailbox.durable_index == 3
    mailbox.complete(new)
    assert mailbox.durable_index == 6


def test_hung_disk_reports_a_stall_and_bounds_held_messages() -> None:
    mailbox = box()
    mailbox.submit(None, 6, now=100)
    mailbox.submit(None, 7, now=500)
    assert not mailbox.is_stalled(699, 600)
    assert mailbox.is_stalled(700, 600)
    for term in range(HELD_MESSAGES_MAX + 10):
        mailbox.hold(1, "n2", TimeoutNow(term))
    assert len(mailbox.complete(1)) == HELD_MESSAGES_MAX
