"""A leader's progress tracking from follower responses, including late ones."""

from cluster.core.raft.progress import PROBE, REPLICATE, Progress


def replicating(next_index: int = 11, match: int = 10, inflight_max: int = 2) -> Progress:
    progress = Progress(next_index, inflight_max, 0)
    progress.record_accepted(match)
    progress.record_response(1, 0)
    return progress


def test_a_probe_is_sent_once_and_an_answer_opens_the_pipeline() -> None:
    progress = Progress(11, 2, now=0)
    assert progress.state == PROBE
    assert progress.may_send()
    progress.record_sent(12)
    assert not progress.may_send()
    assert progress.next_index == 11  # a probe does not advance the match index
    assert progress.record_accepted(12)
    assert (progress.state, progress.match_index, progress.next_index) == (REPLICATE, 12, 13)


def test_the_window_bounds_unanswered_messages() -> None:
    progress = replicating()
    progress.record_sent(11)
    progress.record_sent(12)
    assert not progress.may_send()
    assert not progress.record_accepted(10)
    assert not progress.may_send()
    assert progress.record_accepted(11)
    assert progress.may_send()
    assert progress.next_index == 13


def test_late_acknowledgement_never_lowers_progress() -> None:
    progress = replicating(match=10)
    assert not progress.record_accepted(4)
    assert (progress.match_index, progress.next_index) == (10, 11)


def test_rejection_while_replicating_returns_to_probe() -> None:
    progress = replicating()
    progress.record_sent(15)
    assert progress.record_rejected(prev_index=15, next_probe_index=12, seq=2)
    assert (progress.state, progress.next_index) == (PROBE, 12)
    assert progress.may_send()


def test_probe_ignores_rejections_of_earlier_requests() -> None:
    progress = Progress(11, 2, now=0)
    assert not progress.record_rejected(prev_index=7, next_probe_index=3, seq=1)
    assert progress.next_index == 11
    assert progress.record_rejected(prev_index=10, next_probe_index=5, seq=1)
    assert progress.next_index == 5
    # A hint beyond the rejected index would cause a loop.
    assert progress.record_rejected(prev_index=4, next_probe_index=9, seq=1)
    assert progress.next_index == 4


def test_late_rejection_of_a_matched_index_is_ignored() -> None:
    progress = replicating(match=10)
    assert not progress.record_rejected(prev_index=8, next_probe_index=2, seq=1)
    assert (progress.match_index, progress.next_index) == (10, 11)


def test_new_rejection_of_a_matched_index_means_a_wiped_disk() -> None:
    progress = replicating(match=10)
    assert progress.record_rejected(prev_index=10, next_probe_index=1, seq=5)
    assert (progress.match_index, progress.next_index, progress.state) == (0, 1, PROBE)
