"""The edge of a content network: a gateway whose limiter is a sketch, and somebody who looks at the sketch, or not.

Args: `service`, `period_ms` (a window of the limit), `look_ms` (how often it tells of its sketch), `visitor` (whose cells it marks).
Toggles: `sketch`, `update`, `allowlist`, `overflow_monitor`.
"""

from __future__ import annotations

import asyncio

from scenarios.aggregation.cms_collateral.callers import PARTNERS
from scenarios.aggregation.cms_collateral.sketched import Settings, SketchedWindows
from scenarios.kit import gateway
from scenarios.kit.limiter import Limit
from scenarios.kit.process import Process
from scenarios.kit.sketch.count_min import CountMin, Shape, positions

LIMIT = 100  # requests of one address in a window
CONTRACT = 1_000  # of a partner
ALARM_AT = 80  # who asks for twenty pages must not come to a hundred
LEVELS = 9


async def main(process: Process) -> None:
    args = process.args

    def settings() -> Settings:
        width, _, depth = process.toggle("sketch").partition("x")
        return Settings(
            Shape(int(width), int(depth)),
            process.toggle("update") == "conservative",
            process.toggle("allowlist") == "exact",
        )

    limiter = SketchedWindows(
        Limit(LIMIT, args["period_ms"]), lambda ip: CONTRACT if ip.startswith(PARTNERS) else None, settings
    )

    async def look() -> None:
        alarmed = False
        while True:
            sketch = limiter.sketch
            _tell_rows(process, sketch, args["visitor"])
            process.trace(
                "sketch.level", total=sketch.total, fill=round(sketch.fill, 3), error=round(sketch.error_bound, 1)
            )
            if process.toggle("overflow_monitor") == "on" and sketch.error_bound > ALARM_AT and not alarmed:
                alarmed = True
                process.trace("sketch.alarm", total=sketch.total, error=round(sketch.error_bound, 1))
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(look())
    await gateway.run(process, lambda: limiter)


def _tell_rows(process: Process, sketch: CountMin, visitor: str) -> None:
    for number, (row, marked) in enumerate(zip(sketch.rows, positions(visitor, sketch.shape), strict=True), 1):
        cells = {"levels": "".join(map(level, row)), "marked": [marked]}
        process.trace("sketch.row", row=f"row {number}", stands_at=row[marked], cells=cells)


def level(count: int) -> str:
    """0: nobody was counted there; 1 to 8: up to the limit; 9: whoever has only such cells is refused."""
    if count > LIMIT:
        return str(LEVELS)
    return str(-(-count * (LEVELS - 1) // LIMIT))
