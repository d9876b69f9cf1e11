"""Acknowledged writes are tracked per slot, counted, and compared with a scan."""

import pytest

from cluster.lab.workload.client import AcknowledgedWrites


def _promised(**slots: int) -> AcknowledgedWrites:
    promises = AcknowledgedWrites()
    for slot, number in slots.items():
        promises.acknowledge(slot, number)
    return promises


def test_latest_ack_per_slot_is_kept_and_all_are_counted() -> None:
    promises = _promised(a=1, b=2)
    promises.acknowledge("a", 9)
    assert promises.total == 3
    assert promises.compare([("a", "9"), ("b", "2")]).lost_slots == 0
    assert promises.compare([("a", "1"), ("b", "2")]).lost_slots == 1


@pytest.mark.parametrize(
    ("items", "lost"),
    [
        ([("a", "5"), ("b", "7")], 0),
        ([("a", "6"), ("b", "7")], 0),  # a later write that was never acknowledged
        ([("a", "4"), ("b", "7")], 1),
        ([("a", "5")], 1),
        ([], 2),
        ([("a", "somebody else's"), ("b", "7")], 1),
        ([("a", "²"), ("b", "7")], 1),
        ([("a", ""), ("b", "-7")], 2),
        ([("a", "5"), ("b", "7"), ("c", "1")], 0),
    ],
)
def test_missing_or_older_value_is_lost(items: list[tuple[str, str]], lost: int) -> None:
    count = _promised(a=5, b=7).compare(items)
    assert (count.acked_slots, count.lost_slots) == (2, lost)
    assert len(count.examples) == lost


def test_writes_acked_during_a_scan_are_not_checked() -> None:
    promises = _promised(a=5)
    before = promises.snapshot()
    promises.acknowledge("a", 6)
    promises.acknowledge("b", 7)
    assert before.compare([("a", "5")]).lost_slots == 0
    assert (before.total, promises.total) == (1, 3)


@pytest.mark.parametrize("number", [5, 4])
def test_non_increasing_number_is_a_client_bug(number: int) -> None:
    with pytest.raises(AssertionError, match="one writer"):
        _promised(a=5).acknowledge("a", number)
