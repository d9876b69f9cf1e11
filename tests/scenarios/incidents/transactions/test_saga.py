"""The saga state machine, the saga log and the bookings store."""

from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.backends.etcd.interface import Kv
from scenarios.backends.etcd.raft_client import RaftKv
from scenarios.incidents.transactions.saga_no_compensation.bookings import Bookings
from scenarios.incidents.transactions.saga_no_compensation.saga import (
    FINAL_PHASES,
    Plan,
    Saga,
    Step,
    abandon,
    confirm_action,
    next_action,
    reject_step,
)
from scenarios.incidents.transactions.saga_no_compensation.saga_log import SagaConflict, SagaLog
from tests.scenarios.backends.etcd.group import Running

PLAN = (Step("flight", "undo_flight"), Step("mail"), Step("room", "undo_room"), Step("car"))


def run_saga(plan: Plan, refused: str = "") -> tuple[list[str], Saga]:
    """Run a saga and return its actions in order, and how it ends."""
    saga, actions = Saga("s", {}), []
    while (action := next_action(plan, saga)) is not None:
        actions.append(action)
        saga = reject_step(plan, saga) if action == refused else confirm_action(plan, saga)
    return actions, saga


def test_saga_is_done_after_all_steps() -> None:
    assert run_saga(PLAN)[0] == ["flight", "mail", "room", "car"]
    assert run_saga(PLAN)[1].phase == "done"


@pytest.mark.parametrize(
    ("refused", "actions"),
    [
        ("flight", ["flight"]),
        ("mail", ["flight", "mail", "undo_flight"]),
        ("room", ["flight", "mail", "room", "undo_flight"]),  # an email has no compensation
        ("car", ["flight", "mail", "room", "car", "undo_room", "undo_flight"]),
    ],
)
def test_completed_steps_are_compensated_in_reverse_order(refused: str, actions: list[str]) -> None:
    performed, saga = run_saga(PLAN, refused)
    assert performed == actions
    assert saga.phase == "undone"
    assert saga.version == len(actions)


def test_plan_without_compensations_ends_immediately() -> None:
    assert run_saga((Step("flight"), Step("room")), "room") == (
        ["flight", "room"],
        Saga("s", {}, completed_steps=0, phase="undone", version=2),
    )


def test_abandoned_saga_is_stuck() -> None:
    saga = abandon(reject_step(PLAN, confirm_action(PLAN, Saga("s", {}))))
    assert (saga.phase, next_action(PLAN, saga)) == ("stuck", None)


@given(undoes=st.lists(st.booleans(), min_size=1, max_size=6), refused=st.integers(0, 6))
def test_exactly_the_completed_steps_are_compensated_once(undoes: list[bool], refused: int) -> None:
    plan = tuple(Step(f"s{i}", f"u{i}" if undo else "") for i, undo in enumerate(undoes))
    actions, saga = run_saga(plan, f"s{refused}")
    completed = min(refused, len(plan))
    assert [action for action in actions if action[0] == "s"] == [f"s{i}" for i in range(min(refused + 1, len(plan)))]
    assert [action for action in actions if action[0] == "u"] == (
        [] if refused >= len(plan) else [f"u{i}" for i in reversed(range(completed)) if undoes[i]]
    )
    assert saga.phase in FINAL_PHASES


# Saga log


@pytest.fixture
async def kv(tmp_path: Path) -> AsyncIterator[Kv]:
    running = Running(tmp_path)
    await running.open()
    kv = RaftKv(running.group.urls, "tester", Random(7), timeout_ms=20_000)
    yield kv
    await kv.close()
    running.close()


@pytest.mark.exhaustive
@pytest.mark.processes
async def test_log_accepts_one_writer_per_version_and_lists_unfinished_sagas(kv: Kv) -> None:
    log = SagaLog(kv, "run:")
    first, second = Saga("b1", {"id": "b1"}), Saga("b2", {"id": "b2"})
    assert await log.begin(first)
    assert await log.begin(second)
    assert not await log.begin(first)  # a duplicate request
    forward = confirm_action(PLAN, first)
    await log.write(forward)
    with pytest.raises(SagaConflict):
        await log.write(reject_step(PLAN, first))  # a writer with a stale state
    assert await log.unfinished() == [forward, second]
    await log.write(abandon(second))
    assert await log.unfinished() == [forward]
    assert await SagaLog(kv, "another run:").unfinished() == []


# Bookings


def _book(service: Bookings, booking: str, *, once: bool = True) -> tuple[str, bool]:
    entry, has_place = service.book(booking, once=once)
    return entry.kind, has_place


def test_capacity_is_enforced_and_repeats_get_the_same_outcome(tmp_path: Path) -> None:
    with closing(Bookings(tmp_path / "db", 1)) as hotel:
        assert _book(hotel, "b1") == ("booked", True)
        assert _book(hotel, "b2") == ("refused", False)
        assert _book(hotel, "b1") == ("repeated", True)
        assert _book(hotel, "b2") == ("repeated", False)
        assert (hotel.cancel("b1").kind, hotel.cancel("b1").kind) == ("cancelled", "repeated")
        assert _book(hotel, "b1") == ("repeated", False)  # a cancelled booking stays cancelled
        assert (hotel.booked_count(), hotel.rejected_count()) == (0, 1)


def test_without_idempotency_each_request_books_again(tmp_path: Path) -> None:
    with closing(Bookings(tmp_path / "db")) as flight:
        assert [_book(flight, "b1", once=False) for _ in range(2)] == [("booked", True)] * 2
        assert flight.booked_count() == 2
        assert flight.cancel("b1").line == {"booking": "b1", "places": [1, 2]}
        assert flight.booked_count() == 0


def test_place_is_exclusive_until_cancelled(tmp_path: Path) -> None:
    with closing(Bookings(tmp_path / "db")) as flight:
        assert [flight.book(name, once=True)[0].line["place"] for name in ("b1", "b2", "b3")] == [1, 2, 3]
        flight.cancel("b2")
        assert [flight.book(name, once=True)[0].line["place"] for name in ("b4", "b5")] == [2, 4]
