"""`OVERTIME`: lets a simulated run go on after a check's `within` has run out, to tell late work from lost work."""

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final

from cluster.check.violation import OK, UNKNOWN
from cluster.core.types import SECOND
from cluster.failure_story.diagnosis import LateResult
from cluster.user_systems.servers.check_attempts import Attempt

# Each attempt starts a process, so there are few, at round times that can serve as `within`. They end at an hour,
# which is the longest usual visibility timeout of a job queue.
_ATTEMPT_TIMES_S: Final = (5, 10, 20, 30, *(60 * each for each in (1, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60)))


@dataclass
class Overtime:
    """Repeats `check` after all verdicts. `result` is the latest one, so the run can be stopped at any time."""

    check: str
    result: LateResult | None = None

    async def run(self, attempt_check: Callable[[], Awaitable[Attempt]], began_s: float) -> None:
        """`began_s` is the loop's time at the first attempt after the work."""
        now_s = asyncio.get_running_loop().time
        for after_s in _ATTEMPT_TIMES_S:
            if began_s + after_s <= now_s():
                continue
            await asyncio.sleep(began_s + after_s - now_s())
            attempt = await attempt_check()
            if attempt.state == UNKNOWN:
                continue
            line_count = attempt.output.findings.line_count if attempt.output else 0
            self.result = LateResult(after_s * SECOND, attempt.evidence, line_count)
            if attempt.state == OK:
                return


# It is no part of a setup, so that no repro can store the longer run.
OVERTIME: Final[ContextVar[Overtime | None]] = ContextVar("overtime", default=None)
