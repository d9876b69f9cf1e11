"""The Count-Min sketch limiter of cms-collateral: collisions, exact counters and windows."""

import msgspec
import pytest

from scenarios.incidents.aggregation.cms_collateral.edge import REQUESTS_PER_WINDOW_MAX, heat_level
from scenarios.incidents.aggregation.cms_collateral.play import workload
from scenarios.incidents.aggregation.cms_collateral.sketch_limiter import LimiterSettings, SketchLimiter
from scenarios.kit.limiter import Limit
from scenarios.kit.sketch.count_min import CountMin, Shape

pytestmark = pytest.mark.exhaustive

ONE_CELL = LimiterSettings(Shape(1, 1), uses_conservative_update=False, counts_allowlist_exactly=False)
WIDE = LimiterSettings(Shape(2_048, 4), uses_conservative_update=False, counts_allowlist_exactly=False)


def quota_of(user: str) -> int | None:
    return 5 if user == "partner" else None


async def count_admitted(limiter: SketchLimiter, user: str, count: int, now_ms: float = 1.0) -> int:
    return sum([await limiter.admit(user, now_ms) for _ in range(count)])


async def test_colliding_client_is_rejected_for_another_clients_requests() -> None:
    narrow = SketchLimiter(Limit(3, 100.0), quota_of, lambda: ONE_CELL)
    assert await count_admitted(narrow, "partner", 4) == 4
    assert await count_admitted(narrow, "visitor", 1) == 0
    wide = SketchLimiter(Limit(3, 100.0), quota_of, lambda: WIDE)
    assert await count_admitted(wide, "partner", 9) == 5
    assert await count_admitted(wide, "visitor", 9) == 3


async def test_exactly_counted_partner_stays_out_of_the_sketch() -> None:
    exact = SketchLimiter(
        Limit(3, 100.0), quota_of, lambda: msgspec.structs.replace(ONE_CELL, counts_allowlist_exactly=True)
    )
    assert await count_admitted(exact, "partner", 9) == 5
    assert await count_admitted(exact, "visitor", 9) == 3


async def test_a_window_begins_with_the_first_request_and_ends_for_all() -> None:
    limiter = SketchLimiter(Limit(3, 100.0), quota_of, lambda: ONE_CELL)
    assert await count_admitted(limiter, "ann", 3, 50.0) == 3
    assert await count_admitted(limiter, "bob", 1, 149.0) == 0
    assert await count_admitted(limiter, "bob", 4, 150.0) == 3


async def test_resizing_resets_the_sketch_but_not_the_window() -> None:
    settings = [ONE_CELL]
    limiter = SketchLimiter(Limit(3, 100.0), quota_of, lambda: settings[-1])
    await count_admitted(limiter, "ann", 9, 50.0)
    settings.append(WIDE)
    assert await count_admitted(limiter, "bob", 3, 140.0) == 3
    assert limiter.sketch.shape == WIDE.shape
    assert await count_admitted(limiter, "bob", 1, 149.0) == 0
    assert await count_admitted(limiter, "bob", 1, 150.0) == 1


def test_heat_levels_distinguish_zero_and_over_limit() -> None:
    assert [
        heat_level(count)
        for count in (
            0,
            1,
            REQUESTS_PER_WINDOW_MAX // 2,
            REQUESTS_PER_WINDOW_MAX,
            REQUESTS_PER_WINDOW_MAX + 1,
            10 * REQUESTS_PER_WINDOW_MAX,
        )
    ] == [
        "0",
        "1",
        "4",
        "8",
        "9",
        "9",
    ]


def count_rejected_visitors(shape: Shape, *, with_partners: bool = True) -> int:
    """Count the visitors that are rejected when all other traffic arrives first."""
    sketch, callers = CountMin(shape), workload(None)
    for caller in callers:
        if caller["kind"] != "partner" or with_partners:
            for _ in range(caller["requests"]):
                sketch.add(caller["ip"])
    return sum(
        sketch.estimate(caller["ip"]) > REQUESTS_PER_WINDOW_MAX for caller in callers if caller["kind"] == "visitor"
    )


def test_collision_rate_matches_chance() -> None:
    """The addresses are not chosen to inflate the number of rejections.

    Half of the 512 counters in two rows exceed the limit, which affects a quarter of the visitors, less those that
    arrive before the sketch fills.
    """
    assert 150 <= count_rejected_visitors(Shape(256, 2)) <= 350
    assert count_rejected_visitors(Shape(256, 4)) < 60
    assert count_rejected_visitors(Shape(2_048, 4)) == 0
