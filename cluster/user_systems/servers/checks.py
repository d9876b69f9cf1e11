"""`ApplicationChecks`: runs the `[check.NAME]` commands of a server file, in real and in virtual time.

A check runs once before the drivers start, where a failure is an error in the file, and again after the faults have
ended and the drivers have stopped. Only that last run can give a verdict.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.check.violation import OK
from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND
from cluster.server_file.model import Check
from cluster.telemetry.events import CheckStatusChanged
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.protocol.control import ProblemKind, RouterSpec
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.proxy.links import LinkCounters
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.servers.check_attempts import Attempt, attempt_check, find_decline
from cluster.user_systems.servers.overtime import OVERTIME

_DRAIN_S = 1.0  # for the servers to finish the drivers' last requests
# Each attempt starts a process, which costs the simulator far more than waiting does, so the interval doubles.
_FIRST_RETRY_S = 0.5
_RETRY_MAX_S = 10.0


class ApplicationChecks:
    """`list_links` returns the traffic counters so far. `tally` counts only between the two runs of the checks."""

    def __init__(
        self,
        spec: RouterSpec,
        clock: LiveClock,
        outbox: Outbox,
        list_links: Callable[[], Sequence[LinkCounters]],
        tally: WorkTally,
    ) -> None:
        self._spec = spec
        self._clock = clock
        self._outbox = outbox
        self._list_links = list_links
        self._tally = tally
        self._sent_before_work = Counter[str]()

    def _count_sent(self) -> Counter[str]:
        counts = Counter[str]()
        for link in self._list_links():
            counts[link.source] += link.reads if link.target in (CLIENT, *self._spec.nodes) else 0
        return counts

    def _warn_of_unused_servers(self) -> None:
        """A check of a database that the application has never reached passes all too easily."""
        sent = self._count_sent() - self._sent_before_work
        for server in self._spec.servers:
            if server.proxied and not sent[server.node]:
                text = f"{server.name} served no request during the work; check that programs connect to its proxy port"
                self._outbox.report_problem("", f"unused {server.name}", text, ProblemKind.WARNING)

    async def run_first(self) -> None:
        """Report the first check that fails as an error in the file."""
        for check in self._spec.checks:
            attempt = await self._run_until_true(check) if check.runs_first else Attempt(OK)
            if attempt.state != OK:
                evidence = attempt.describe_error()
                text = (
                    f"{check.table} failed before the work began: {evidence}; a check must print nothing and exit "
                    "with 0, so correct it, or set precheck = false if it can pass only after the work"
                )
                self._outbox.report_problem("", check.name, text, ProblemKind.MISCONFIGURED)
                return
            self._outbox.emit(CheckStatusChanged(self._clock.machine_us, check.name, OK, "", checked_count=0))
        self._sent_before_work = self._count_sent()
        self._tally.is_counting = True

    async def run_last(self) -> None:
        if not self._spec.checks:
            return
        await asyncio.sleep(_DRAIN_S)
        self._tally.is_counting = False
        self._warn_of_unused_servers()
        began_s = {}
        # The checks that wait come first, so that the others also see what the application does while it catches up.
        for check in sorted(self._spec.checks, key=lambda each: not each.within_us):
            began_s[check.name] = asyncio.get_running_loop().time()
            state, evidence, output = await self._run_until_true(check)
            self._clock.update()
            at_us = self._clock.machine_us
            self._outbox.emit(CheckStatusChanged(at_us, check.name, state, evidence, checked_count=1, output=output))
        if overtime := OVERTIME.get():
            [check] = [each for each in self._spec.checks if each.name == overtime.check]
            await overtime.run(partial(self._run, check), began_s[check.name])

    async def _run_until_true(self, check: Check) -> Attempt:
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        deadline_s = began_s + check.within_us / SECOND
        interval_s = _FIRST_RETRY_S
        history = []
        while True:
            is_last = now_s() >= deadline_s
            attempt = await self._run(check)
            if attempt.output:
                history.append((now_s() - began_s, attempt.output))
            if attempt.state == OK or is_last:
                break
            await asyncio.sleep(max(0, min(interval_s, deadline_s - now_s())))
            interval_s = min(2 * interval_s, _RETRY_MAX_S)
        if attempt.output is None:
            return attempt
        return attempt._replace(output=replace(attempt.output, decline=find_decline(history)))

    async def _run(self, check: Check) -> Attempt:
        return await attempt_check(check, self._spec.options.init_timeout_us / SECOND)
