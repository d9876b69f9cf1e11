"""The transactional outbox and the inventory service's deduplication."""

from contextlib import closing
from pathlib import Path

import pytest

from scenarios.incidents.suppression.outbox_double_publish.outbox import Outbox
from scenarios.incidents.suppression.outbox_double_publish.stockkeeper import Stock

BODY = {"customer": "customer-1", "sku": "sku-7", "units": 1}


def test_repeated_order_has_one_event(tmp_path: Path) -> None:
    with closing(Outbox(tmp_path / "db")) as outbox:
        assert outbox.place("order-1", BODY, "e1").line == {"order": "order-1", "event": "e1", **BODY}
        again = outbox.place("order-1", BODY, "e2")
        assert (again.kind, again.line["event"], again.row) == ("known", "e1", 0)
        assert [(row.event, row.body) for row in outbox.unpublished_rows(5)] == [("e1", BODY)]


def test_batch_is_the_oldest_unmarked_rows_even_after_a_restart(tmp_path: Path) -> None:
    with closing(Outbox(tmp_path / "db")) as outbox:
        for number in range(7):
            outbox.place(f"order-{number}", BODY, f"e{number}")
        outbox.mark_published(outbox.unpublished_rows(2))
        first = outbox.unpublished_rows(3)
    with closing(Outbox(tmp_path / "db")) as outbox:
        assert outbox.unpublished_rows(3) == first
        assert [row.event for row in first] == ["e2", "e3", "e4"]
        outbox.mark_published(first)
        assert [row.event for row in outbox.unpublished_rows(3)] == ["e5", "e6"]


@pytest.mark.parametrize(
    ("dedup", "options", "remaining"),
    [
        (False, {}, [9, 8, 7]),
        (True, {}, [9, None, 8]),
        (True, {"dedups_by_payload": True}, [9, None, None]),
        (True, {"dedups_in_memory": True}, [9, None, 8]),
    ],
)
def test_deduplication_key_determines_what_is_a_duplicate(
    tmp_path: Path, dedup: bool, options: dict[str, bool], remaining: list[int | None]
) -> None:
    """Deliver an event, its duplicate, and a different order with the same payload."""
    with closing(Stock(tmp_path / "db", 10, **options)) as stock:
        assert [_apply_event(stock, event, dedup=dedup) for event in ("e1", "e1", "e2")] == remaining


@pytest.mark.parametrize(("in_memory", "remaining"), [(False, None), (True, 8)])
def test_deduplication_state_after_a_restart(tmp_path: Path, in_memory: bool, remaining: int | None) -> None:
    with closing(Stock(tmp_path / "db", 10, dedups_in_memory=in_memory)) as stock:
        _apply_event(stock, "e1", dedup=True)
    with closing(Stock(tmp_path / "db", 10, dedups_in_memory=in_memory)) as stock:
        assert _apply_event(stock, "e1", dedup=True) == remaining


def test_enabling_deduplication_recognizes_earlier_events(tmp_path: Path) -> None:
    with closing(Stock(tmp_path / "db", 10)) as stock:
        assert _apply_event(stock, "e1", dedup=False) == 9
        assert _apply_event(stock, "e1", dedup=True) is None


def _apply_event(stock: Stock, event: str, *, dedup: bool) -> int | None:
    """Apply an event and return the remaining stock, or None if the event was dropped."""
    entry = stock.apply_event(event, BODY, "m-1", dedup=dedup)
    assert (entry.kind == "dropped") == (entry.row == 0)
    return entry.line.get("stock")
