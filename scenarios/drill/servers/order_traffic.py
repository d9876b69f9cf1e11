"""`OrderTraffic`: the customers of faultline's own application, and the checks that know their orders."""

import asyncio
import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from math import inf

from msgspec.structs import replace

from scenarios.drill.model.server_outcome import Damage, Inspection, ServerOutcome
from scenarios.drill.servers.loading.causes_file import INVENTED_ORDERS
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.orders.application import Application
from scenarios.drill.servers.orders.deployment import OrderDeployment
from scenarios.drill.servers.orders.ledger import Ledger
from scenarios.drill.servers.outcome import measurements
from scenarios.drill.servers.outcome.final_steps import FinalSteps
from scenarios.drill.servers.outcome.inspection import FAILOVER_TIMEOUT_S, FailoverTest, find_invented_orders
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.app_command import run_app_command
from scenarios.drill.servers.traffic import Clock, Connection, Request, ShellCommand, Thresholds

AUDIT_PATIENCE_S = 5.0  # the final audit ends after this long without progress
RECOVERED_AUDIT_PATIENCE_S = 20.0  # a stall of the host must not cost a good repair its score


class OrderTraffic:
    """Implements `Traffic`."""

    thresholds = Thresholds()
    alert = ""

    def __init__(self, drill: ServerDrill, clock: Clock) -> None:
        self._drill = drill
        self._clock = clock
        self._ledger = Ledger(has_random_values=drill.file.orders.random_values)
        self._audited_s = inf

    def connect(self, connection: Connection) -> None:
        self._lab = connection.lab
        self._workbench = connection.workbench
        self._drill = connection.workbench.drill
        self._observer = connection.observer
        self._on_request = connection.on_request
        releases = self._drill.file.releases
        self._application = Application(self._lab, self._ledger, self._clock, self._report, releases)
        self._observer.watch(self._application, self._clock)

    def _report(self, request: Request) -> None:
        self._observer.log_order(request)
        self._on_request(request)

    @property
    def deployments(self) -> Mapping[str, OrderDeployment]:
        return {APPLICATION: self._application.deployment}

    def publish_releases(self) -> Sequence[str]:
        return ()  # the application reads its deployment for each request

    @property
    def commands(self) -> Mapping[str, ShellCommand]:
        return {APPLICATION: partial(run_app_command, self._application)}

    @property
    def is_up(self) -> bool:
        return self._application.is_up

    @property
    def has_overdue_request(self) -> bool:
        return self._application.has_overdue_request

    @property
    def lost_count(self) -> int:
        return self._ledger.lost_count

    @property
    def unrestored_count(self) -> int:
        return self._ledger.count_unrestored() if self._drill.cause.loses_writes_s else 0

    async def run(self) -> None:
        await self._application.run(random.Random(self._drill.seed))

    def request_audit(self) -> None:
        self._application.request_audit()

    # ---- the incident

    def begin_injection(self, at_s: float) -> None:
        self._ledger.onset_s = at_s, inf

    def end_injection(self, at_s: float) -> None:
        began_s, _ = self._ledger.onset_s
        if loses_writes_s := self._drill.cause.loses_writes_s:
            self._ledger.doomed_s = began_s - loses_writes_s, at_s
        self.request_audit()  # random reads may take minutes to find a few missing orders

    async def follow_incident(self, paged_s: float, check_cause: Callable[[], Awaitable[shells.ScriptResult]]) -> None:
        """Let the service recover from a cause that destroys orders, and whose check does not ask for them."""
        began_s, _ = self._ledger.onset_s
        self._ledger.onset_s = began_s, paged_s
        if self._drill.cause.needs_all_orders:
            return
        while True:
            await asyncio.sleep(shells.PROBE_INTERVAL_S)
            if self._ledger.awaited and (await check_cause()).exit_code == 0:
                break
        await self._application.audit()
        self._ledger.write_off()  # even after a partial restore, which must not be worse than none

    # ---- the final checks

    async def audit(self, steps: FinalSteps, *, has_recovered: bool) -> None:
        # The audit continues for as long as it makes progress, so it has no limit to count down.
        steps.begin("checking that the cause is gone, and that no acknowledged write was lost")
        self._audited_s = self._clock()
        patience_s = RECOVERED_AUDIT_PATIENCE_S if has_recovered else AUDIT_PATIENCE_S
        progress = -1
        async with asyncio.TaskGroup() as tasks:
            audit = tasks.create_task(self._application.audit())
            while not audit.done() and progress != self._ledger.read_count:
                progress = self._ledger.read_count
                await asyncio.wait([audit], timeout=patience_s)
            audit.cancel()

    @property
    def _unverified_count(self) -> int:
        return self._ledger.count_unread_since(self._audited_s)

    async def inspect(self, inspection: Inspection) -> Inspection:
        names = inspection.checks
        damage = inspection.damage
        if risk := self._application.find_risk():
            damage += (Damage(APPLICATION, "The application was left in an unsafe state", risk),)
        script = self._drill.file.orders.list
        if script and INVENTED_ORDERS not in self._drill.cause.waives and not self._unverified_count:
            names += (INVENTED_ORDERS,)
            bench = self._workbench
            damage += await find_invented_orders(script, self._ledger, bench.run_script, bench.run_dir)
        return Inspection(names, damage)

    async def run_for_trial(self, clock: Clock, on_request: Callable[[Request], None]) -> None:
        await self._application.copy(clock, on_request).run(random.Random(0))

    async def run_last_test(self, inspection: Inspection, steps: FinalSteps, *, is_repaired: bool) -> Inspection:
        """Test a failover. A cause that is still present may be just what makes it fail."""
        failover = self._drill.file.failover
        if failover is None or self._unverified_count:
            return inspection
        steps.begin("testing a failover", FAILOVER_TIMEOUT_S)
        test = FailoverTest(self._lab, self._ledger, self._workbench.run_script, steps.report)
        return replace(inspection, failover=await test.run(failover))

    def complete(self, outcome: ServerOutcome) -> ServerOutcome:
        ledger = self._ledger
        return replace(
            outcome,
            acknowledged=len(ledger.acknowledged),
            unverified=self._unverified_count,
            losses=tuple(measurements.attribute_loss(lost, ledger.doomed_s) for lost in ledger.group_losses()),
        )
