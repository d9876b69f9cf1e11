"""`ApplicationChecks`: runs the `[check.NAME]` commands of a server file, in real and in virtual time.

A check runs once before the drivers start, where a failure is an error in the file, and again after the faults have
ended and the drivers have stopped. Only that last run can give a verdict. Work can be late without being lost, so a
check that fails then is repeated: for its `within`, or else for the rest of the time to recover.
"""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.check.violation import OK, VIOLATED
from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND, Micros
from cluster.server_file.model import Check
from cluster.telemetry.applications.work import select_telling
from cluster.telemetry.event_types.traffic import PHASE_FINISHING, PhaseChanged
from cluster.telemetry.events import CheckStatusChanged
from cluster.user_systems.application.evidence import describe_unused_servers
from cluster.user_systems.application.habits import Roles
from cluster.user_systems.application.recovery import WAIT_MAX_US, choose_time_to_recover_us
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
_RETRY_SHARE = 0.25  # of a wait that the user has not asked for, since most such checks never pass
# Late work needs someone to do it. Without a worker, that takes a timer in a server, and few of those are slower.
_QUIET_MAX_US: Micros = 60 * SECOND


class ApplicationChecks:
    """`list_links` returns the traffic counters so far. `tally` counts nothing before the work, or during a check."""

    def __init__(
        self,
        spec: RouterSpec,
        clock: LiveClock,
        outbox: Outbox,
        list_links: Callable[[], Sequence[LinkCounters]],
        tally: WorkTally,
        slow_monitors: Callable[[], None],
    ) -> None:
        self._spec = spec
        self._clock = clock
        self._outbox = outbox
        self._list_links = list_links
        self._tally = tally
        self._slow_monitors = slow_monitors

    def _count_traffic(self) -> Counter[str]:
        """Count both directions, because a collector of logs serves its callers without ever responding."""
        counts = Counter[str]()
        for link in self._list_links():
            if link.target in (CLIENT, *self._spec.nodes):
                counts[link.source] += link.reads
                counts[link.target] += link.reads
        return counts

    def _report_unused_servers(self) -> None:
        servers = self._spec.servers
        crashed = self._tally.faults.durability_targets  # a check can read what a setup step has stored there
        has_workload = bool(self._spec.options.workload)
        tested = [each.group for each in servers if each.node in crashed or (has_workload and each.client)]
        work = self._tally.summarize(self._clock.machine_us)
        tested += [kind.target for kind in select_telling(work.kinds) if not kind.is_work]  # a test may only ping
        for table, text in describe_unused_servers(servers, work, tested).items():
            self._outbox.report_problem("", table, text, ProblemKind.UNUSED)

    async def run_first(self) -> None:
        """Report the first check that fails as an error in the file."""
        for check in self._spec.checks:
            attempt = await self._run_until_true(check, check.within_us) if check.runs_first else Attempt(OK)
            if attempt.state != OK:
                evidence = attempt.describe_error()
                text = (
                    f"{check.table} failed before the work began: {evidence}; a check must print nothing and exit "
                    "with 0, so correct it, or set precheck = false if it can pass only after the work"
                )
                self._outbox.report_problem("", check.name, text, ProblemKind.MISCONFIGURED)
                return
            self._outbox.emit(CheckStatusChanged(self._clock.machine_us, check.name, OK, "", checked_count=0))
        self._tally.is_counting = True

    async def run_last(self) -> None:
        if not self._spec.checks:
            return
        await asyncio.sleep(_DRAIN_S)
        self._tally.is_counting = False
        self._report_unused_servers()
        began_s = {}
        # The checks that wait come first, so that the others also see what the application does while it catches up.
        for check in (each for each in self._spec.checks if each.within_us):
            began_s[check.name] = asyncio.get_running_loop().time()
            self._publish(check, await self._run_until_true(check, check.within_us))
        others = [each for each in self._spec.checks if not each.within_us]
        began_s |= dict.fromkeys((check.name for check in others), asyncio.get_running_loop().time())
        await self._run_others(others)
        if overtime := OVERTIME.get():
            [check] = [each for each in self._spec.checks if each.name == overtime.check]
            await overtime.run(partial(self._run, check), began_s[check.name])
        self._tally.is_counting = True  # a silent worker may yet be restarted

    async def _run_others(self, checks: Sequence[Check]) -> None:
        """Run the checks that have no `within`, or one of 0 s."""
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        patience_us = self._choose_patience_us()
        passed: list[Check] = []
        stale: list[Check] = []  # those that passed before a wait, during which a retry can have done harm
        for check in checks:
            attempt = await self._run(check)
            wait_us = 0 if check.has_within else patience_us - round((now_s() - began_s) * SECOND)
            if attempt.state == VIOLATED and wait_us > 0:
                attempt = await self._await_late_work(check, attempt, wait_us)
                stale = list(passed)
            if attempt.state == OK:
                passed.append(check)
            self._publish(check, attempt)
        for check in stale:
            if (attempt := await self._run(check)).state != OK:
                self._publish(check, attempt)

    def _choose_patience_us(self) -> Micros:
        """Return what is left of the time to recover."""
        options = self._spec.options
        if not options.observes_recovery:
            return 0
        faults = self._tally.faults
        self._clock.update()
        waited_us = self._clock.machine_us - faults.healed_us if faults.has_begun else 0
        return min(choose_time_to_recover_us(options, faults.longest_us), WAIT_MAX_US) - waited_us

    async def _await_late_work(self, check: Check, failure: Attempt, wait_us: Micros) -> Attempt:
        reason = f"waiting up to {wait_us / SECOND:.0f} s for the check {check.name} to pass"
        self._clock.update()
        began_us = self._clock.machine_us
        self._outbox.emit(PhaseChanged(began_us, PHASE_FINISHING, f'{reason} (within = "0s" would fail it at once)'))
        self._slow_monitors()
        attempt = await self._run_until_true(check, wait_us, failure, ends_if_quiet=self._may_end_if_quiet())
        self._clock.update()
        self._outbox.emit(PhaseChanged(self._clock.machine_us, PHASE_FINISHING))
        if attempt.state != OK:
            return attempt
        delay_s = math.ceil((self._clock.machine_us - began_us) / SECOND)
        return Attempt(OK, f"it failed at first, and passed {delay_s} s later")

    def _may_end_if_quiet(self) -> bool:
        """A worker can wait in silence for a job that its queue will deliver again."""
        work = self._tally.summarize(self._clock.machine_us)
        callers = {kind.caller for kind in work.kinds}
        has_worker = not Roles(self._spec.servers, work).workers.isdisjoint(callers)
        return not has_worker and not self._spec.options.time_to_recover_us

    def _publish(self, check: Check, attempt: Attempt) -> None:
        self._clock.update()
        state, evidence, output = attempt
        at_us = self._clock.machine_us
        self._outbox.emit(CheckStatusChanged(at_us, check.name, state, evidence, checked_count=1, output=output))

    async def _run_until_true(
        self, check: Check, wait_us: Micros, first: Attempt | None = None, *, ends_if_quiet: bool = False
    ) -> Attempt:
        """With `ends_if_quiet`, give up early once the programs have long had no traffic between the attempts."""
        now_s = asyncio.get_running_loop().time
        began_s = now_s()
        limit_s = began_s + wait_us / SECOND
        quiet_s = _QUIET_MAX_US / SECOND if ends_if_quiet else math.inf
        deadline_s = min(limit_s, began_s + quiet_s)
        interval_s = _FIRST_RETRY_S
        interval_max_s = _RETRY_MAX_S if check.has_within else max(_RETRY_MAX_S, _RETRY_SHARE * wait_us / SECOND)
        history = []
        while True:
            # A rounding error must not count as time, because a sleep that short would not advance a virtual clock.
            is_last = round((deadline_s - now_s()) * SECOND) <= 0
            attempt = first or await self._run(check)
            first = None
            if attempt.output:
                history.append((now_s() - began_s, attempt.output))
            if attempt.state == OK or is_last:
                break
            sent = self._count_traffic()
            await asyncio.sleep(max(0, min(interval_s, deadline_s - now_s())))
            if self._count_traffic() != sent:
                deadline_s = min(limit_s, now_s() + quiet_s)
            interval_s = min(2 * interval_s, interval_max_s)
        if attempt.output is None:
            return attempt
        wait_us -= round((limit_s - deadline_s) * SECOND)
        output = replace(attempt.output, within_us=wait_us, has_within=check.has_within, decline=find_decline(history))
        return attempt._replace(output=output)

    async def _run(self, check: Check) -> Attempt:
        return await attempt_check(check, self._spec.options.init_timeout_us / SECOND)
