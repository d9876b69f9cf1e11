"""Failpoints: named places in the code under test where a process pauses, kills or delays itself.

For example, a payment worker can have a failpoint just before it charges an order. Each pass through that place is a
hit. Hits do nothing until the runner, the process that orchestrates the run, sends an `Arm` message. The message names
an action and the hit that triggers it, such as "pause at the 10th hit".

With `Arm.block_earlier_hits`, the tasks that make the first nine hits wait at the failpoint for the 10th. One pause
then affects all ten tasks.

Invariants:
- A signal (SIGSTOP, SIGKILL) is raised synchronously at the failpoint. No `except`, `finally` or other task runs first,
  so the fault happens at exactly that line, even on a slow machine.
- The action "delay" blocks only the task that hit the failpoint.
- An unarmed failpoint costs one dictionary lookup.
"""

import asyncio
import signal
from collections.abc import Callable, Mapping
from typing import Any

from scenarios.process_messages import Arm

NO_FIELDS: Mapping[str, Any] = frozendict()  # the default for a hit that has no fields
# The longest time that `Arm.block_earlier_hits` makes a task wait. A timeout is traced as `failpoint.gave_up`.
HOLD_MAX_S = 20.0
_SIGNAL_BY_ACTION = {"pause": signal.SIGSTOP, "kill": signal.SIGKILL, "term": signal.SIGTERM}
# Reports an action to the runner. The first argument is the index of the fault that armed the failpoint. If the `Arm`
# message selects hits by a field, such as the order ID, the second argument is that field's value. Otherwise it is "".
NotifyRunner = Callable[[int, str], None]


class Failpoints:
    """The armed failpoints of one process.

    Args:
        trace: Writes an event to the process's trace.
        notify_runner: Called just before an action, to report it to the runner.
        raise_signal: Raises a signal. Tests replace it.
    """

    def __init__(
        self,
        trace: Callable[[str], None],
        notify_runner: NotifyRunner,
        raise_signal: Callable[[signal.Signals], None] = signal.raise_signal,
    ) -> None:
        self._armed: dict[str, list[_ArmedFailpoint]] = {}
        self._trace = trace
        self._notify_runner = notify_runner
        self._raise_signal = raise_signal

    def arm(self, request: Arm) -> None:
        """Arm a failpoint. If it is armed several times, each `Arm` request counts its hits separately."""
        armed = _ArmedFailpoint(request, self._trace, self._notify_runner, self._raise_signal)
        self._armed.setdefault(request.failpoint, []).append(armed)

    async def hit(self, name: str, fields: Mapping[str, Any] = NO_FIELDS) -> None:
        """Record a hit of the failpoint `name`, and perform any action that is due.

        `fields` describes the hit, such as `{"order": "o1"}`, so that an `Arm` message can select particular hits.
        """
        for armed in self._armed.get(name, ()):
            await armed.hit(fields)


class _ArmedFailpoint:
    """One `Arm` request, and the hits that it has counted so far."""

    def __init__(
        self,
        request: Arm,
        trace: Callable[[str], None],
        notify_runner: NotifyRunner,
        raise_signal: Callable[[signal.Signals], None],
    ) -> None:
        self._request = request
        self._trace = trace
        self._notify_runner = notify_runner
        self._raise_signal = raise_signal
        self._hit_count = 0
        self._hits_left = dict(request.hits_left_by_value)
        self._action_performed = asyncio.Event()

    async def hit(self, fields: Mapping[str, Any]) -> None:
        """Count a hit if the request selects it. Perform the action if it is due, or wait if earlier hits block."""
        value = ""
        if self._request.match_field:
            value = str(fields.get(self._request.match_field))
            if not self._hits_left.get(value):
                return
            self._hits_left[value] -= 1
        self._hit_count += 1
        hits_until_action = self._request.nth - self._hit_count
        if hits_until_action > 0 and (
            self._request.block_earlier_hits is True or hits_until_action <= self._request.block_earlier_hits
        ):
            await self._wait_for_action()
        elif self._hit_count == self._request.nth or self._request.match_field:
            await self._perform_action(value)

    async def _perform_action(self, field_value: str) -> None:
        self._notify_runner(self._request.fault_index, field_value)
        if self._request.action == "delay":
            await asyncio.sleep(self._request.delay_ms / 1_000)
        else:
            # The signal goes to the current thread, so the kernel stops it before it executes another instruction.
            self._raise_signal(_SIGNAL_BY_ACTION[self._request.action])
        self._action_performed.set()

    async def _wait_for_action(self) -> None:
        try:
            async with asyncio.timeout(HOLD_MAX_S):
                await self._action_performed.wait()
        except TimeoutError:
            self._trace("failpoint.gave_up")
