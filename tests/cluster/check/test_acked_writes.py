"""Detection of lost acknowledged writes."""

from cluster.check.acked_writes import EXAMPLES_MAX, DurabilityResult, check_acked_writes


def test_no_loss_when_all_writes_are_present() -> None:
    assert check_acked_writes({"a": 3, "b": 0}, {"a": 3, "b": 0}) == DurabilityResult(2, 0, ())


def test_older_or_absent_value_is_lost() -> None:
    count = check_acked_writes({"a": 3, "b": 7, "c": 1, "d": 0}, {"a": 2, "b": None, "c": 1})
    assert (count.acked_slots, count.lost_slots) == (4, 3)
    assert count.examples == (
        "a: 3 was acknowledged, found 2",
        "b: 7 was acknowledged, found nothing",
        "d: 0 was acknowledged, found nothing",
    )


def test_newer_unacked_value_is_not_a_loss() -> None:
    assert check_acked_writes({"a": 3}, {"a": 4}).lost_slots == 0


def test_unacked_write_is_not_reported_lost() -> None:
    assert check_acked_writes({}, {"a": 9, "b": None}) == DurabilityResult(0, 0, ())


def test_examples_are_truncated_but_the_count_is_complete() -> None:
    count = check_acked_writes({f"s{number}": 1 for number in range(100)}, {})
    assert (count.lost_slots, len(count.examples)) == (100, EXAMPLES_MAX)
