"""The limiter of incident 19: who shares cells shares their counts, and a window ends for all."""

from __future__ import annotations

import msgspec

from scenarios.aggregation.cms_collateral.edge import LIMIT, level
from scenarios.aggregation.cms_collateral.play import workload
from scenarios.aggregation.cms_collateral.sketched import Settings, SketchedWindows
from scenarios.kit.limiter import Limit
from scenarios.kit.sketch.count_min import CountMin, Shape

ONE_CELL = Settings(Shape(1, 1), conservative=False, exact=False)
WIDE = Settings(Shape(2_048, 4), conservative=False, exact=False)


def contract(user: str) -> int | None:
    return 5 if user == "partner" else None


async def passed(limiter: SketchedWindows, user: str, count: int, now_ms: float = 1.0) -> int:
    return sum([await limiter.admit(user, now_ms) for _ in range(count)])


async def test_who_shares_a_cell_is_refused_for_what_another_one_asked() -> None:
    narrow = SketchedWindows(Limit(3, 100.0), contract, lambda: ONE_CELL)
    assert await passed(narrow, "partner", 4) == 4
    assert await passed(narrow, "visitor", 1) == 0
    wide = SketchedWindows(Limit(3, 100.0), contract, lambda: WIDE)
    assert await passed(wide, "partner", 9) == 5
    assert await passed(wide, "visitor", 9) == 3


async def test_a_partner_who_is_counted_exactly_is_in_nobodys_cell() -> None:
    exact = SketchedWindows(Limit(3, 100.0), contract, lambda: msgspec.structs.replace(ONE_CELL, exact=True))
    assert await passed(exact, "partner", 9) == 5
    assert await passed(exact, "visitor", 9) == 3


async def test_a_window_begins_with_the_first_request_and_ends_for_all() -> None:
    limiter = SketchedWindows(Limit(3, 100.0), contract, lambda: ONE_CELL)
    assert await passed(limiter, "ann", 3, 50.0) == 3
    assert await passed(limiter, "bob", 1, 149.0) == 0
    assert await passed(limiter, "bob", 4, 150.0) == 3


async def test_another_size_begins_empty_and_the_window_goes_on() -> None:
    settings = [ONE_CELL]
    limiter = SketchedWindows(Limit(3, 100.0), contract, lambda: settings[-1])
    await passed(limiter, "ann", 9, 50.0)
    settings.append(WIDE)
    assert await passed(limiter, "bob", 3, 140.0) == 3
    assert limiter.sketch.shape == WIDE.shape
    assert await passed(limiter, "bob", 1, 149.0) == 0
    assert await passed(limiter, "bob", 1, 150.0) == 1


def test_levels_tell_nothing_from_little_and_the_limit_from_what_is_above_it() -> None:
    assert [level(count) for count in (0, 1, LIMIT // 2, LIMIT, LIMIT + 1, 10 * LIMIT)] == [
        "0",
        "1",
        "4",
        "8",
        "9",
        "9",
    ]


def refused(shape: Shape, *, with_partners: bool = True) -> int:
    """Visitors of the workload who are refused when all others have come before them."""
    sketch, callers = CountMin(shape), workload(None)
    for caller in callers:
        if caller["kind"] != "partner" or with_partners:
            for _ in range(caller["requests"]):
                sketch.add(caller["ip"])
    return sum(sketch.estimate(caller["ip"]) > LIMIT for caller in callers if caller["kind"] == "visitor")


def test_the_addresses_meet_as_often_as_chance_expects() -> None:
    """Nothing is chosen so that more would be refused: half of 512 cells in two rows are above the limit, or a quarter of all visitors less
    those who come before it is full."""
    assert 150 <= refused(Shape(256, 2)) <= 350
    assert refused(Shape(256, 4)) < 60
    assert refused(Shape(2_048, 4)) == 0
