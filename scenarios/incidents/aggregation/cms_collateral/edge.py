"""The CDN edge of the cms-collateral incident: a gateway that rate-limits each IP address. Runs as the process `edge`.

The edge counts requests in a Count-Min sketch, a table in which each client maps to one counter per row. The lowest of
those counters is the client's estimated count. Clients share counters, so the estimate can be too high, by up to the
sketch's *error bound*.

Broken variant: the sketch is only 256x2. An ordinary visitor who sends 20 requests inherits the counts of heavy
clients, such as partners with a higher quota, and is rejected.

Fixed variant: the sketch is 2048x4, partners have exact counters, and an alarm fires if the error bound is too high.

Process args:
    service: The process to which admitted requests are forwarded.
    period_ms: The length of a rate-limit window.
    look_ms: The interval between trace events that describe the sketch.
    visitor: The IP address whose counters are highlighted in the dashboard's heat map of the sketch.

Settings:
    sketch: The sketch's width (counters per row) and depth (rows), as in "256x2".
    update: "conservative" increments only the lowest of a client's counters.
    allowlist: "exact" gives partners exact counters.
    overflow_monitor: "on" enables the alarm.
"""

import asyncio

from scenarios.incidents.aggregation.cms_collateral.callers import PARTNER_IP_PREFIX
from scenarios.incidents.aggregation.cms_collateral.sketch_limiter import LimiterSettings, SketchLimiter
from scenarios.kit import gateway
from scenarios.kit.limiter import Limit
from scenarios.kit.process import Process
from scenarios.kit.sketch.count_min import CountMin, Shape, positions

REQUESTS_PER_WINDOW_MAX = 100  # per IP address
PARTNER_QUOTA = 1_000  # a partner's quota per window
ERROR_BOUND_ALARM_THRESHOLD = 80  # above this error bound, a visitor with 20 requests could exceed the limit
MAX_HEAT_LEVEL = 9  # highest heat map level


async def main(process: Process) -> None:
    args = process.args

    def current_settings() -> LimiterSettings:
        width, _, depth = process.setting("sketch").partition("x")
        return LimiterSettings(
            Shape(int(width), int(depth)),
            process.setting("update") == "conservative",
            process.setting("allowlist") == "exact",
        )

    limiter = SketchLimiter(
        Limit(REQUESTS_PER_WINDOW_MAX, args["period_ms"]),
        lambda ip: PARTNER_QUOTA if ip.startswith(PARTNER_IP_PREFIX) else None,
        current_settings,
    )

    async def monitor_sketch() -> None:
        alarmed = False
        while True:
            sketch = limiter.sketch
            _trace_sketch_rows(process, sketch, args["visitor"])
            _record_visitor_counters(process, limiter, args["visitor"])
            process.trace(
                "sketch.level", total=sketch.total, fill=round(sketch.fill, 3), error=round(sketch.error_bound, 1)
            )
            if (
                process.setting("overflow_monitor") == "on"
                and sketch.error_bound > ERROR_BOUND_ALARM_THRESHOLD
                and not alarmed
            ):
                alarmed = True
                process.trace("sketch.alarm", total=sketch.total, error=round(sketch.error_bound, 1))
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(monitor_sketch())
    await gateway.run(process, lambda: limiter)


def _trace_sketch_rows(process: Process, sketch: CountMin, visitor_ip: str) -> None:
    """Emit one trace event per sketch row, from which the dashboard draws its heat map."""
    for number, (row, visitor_column) in enumerate(
        zip(sketch.rows, positions(visitor_ip, sketch.shape), strict=True), 1
    ):
        cells = {"levels": "".join(map(heat_level, row)), "marked": [visitor_column]}
        # `stands_at` is the value of the highlighted visitor's counter in this row.
        process.trace("sketch.row", row=f"row {number}", user=visitor_ip, stands_at=row[visitor_column], cells=cells)


def _record_visitor_counters(process: Process, limiter: SketchLimiter, visitor_ip: str) -> None:
    """Record for the picture how much of each of the visitor's counters comes from other clients."""
    sketch = limiter.sketch
    own = limiter.true_counts[visitor_ip]
    counters = []
    for row, column in zip(sketch.rows, positions(visitor_ip, sketch.shape), strict=True):
        counters.append({"count": row[column], "others": row[column] - own})
    process.record_for_picture(
        "visitor.counted", own=own, counters=counters, clients=len(limiter.true_counts), width=sketch.shape.width
    )


def heat_level(count: int) -> str:
    """Map a counter to a heat map level: 0 if unused, 1 to 8 up to the limit, and 9 above it."""
    if count > REQUESTS_PER_WINDOW_MAX:
        return str(MAX_HEAT_LEVEL)
    return str(-(-count * (MAX_HEAT_LEVEL - 1) // REQUESTS_PER_WINDOW_MAX))
