"""Tests the cluster that the trainee leaves behind: the health checks, the stored orders, and the failover test.

Invariant: the failover test reads into a ledger of its own, so that its losses never count as the trainee's.
"""

import asyncio
import re
import shlex
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from pathlib import Path

from cluster.lab.session.commander import LabCommander
from cluster.telemetry.queries.roster import find_running_leader
from cluster.text.escaping import escape_line
from cluster.text.phrases import format_count
from scenarios.drill.model.server_outcome import Damage, FailoverResult
from scenarios.drill.servers.loading.causes_file import INVENTED_ORDERS, FailoverTable, HealthCheck
from scenarios.drill.servers.orders.application import Application
from scenarios.drill.servers.orders.ledger import Ledger
from scenarios.drill.servers.shell.shells import TIMED_OUT, ScriptResult

HEALTH_PATIENCE_S = 15.0  # a replica that the trainee has just rebuilt may still be catching up
HEALTH_TIMEOUT_S = 30.0
FAILOVER_TIMEOUT_S = 30.0
_CLEANUP_S = 1.0  # to kill a script that has timed out
_RETRY_PAUSE_S = 2.0
_WRITE_PAUSE_S = 0.2
_LOSS_EXIT_CODE = 40  # the score at which it caps; no common tool fails with it by itself
_TEST_WRITES_MAX = 5  # a responder may try a few writes by hand, under unused numbers such as order-1
# A retry may store order-1234 again as order-1234-2. Other keys, such as a responder's test write, are not orders.
_STORED_ORDER = re.compile(r'"?(?P<key>order-(?P<number>\d{1,99})(-\d+)?)"?([\s|]+"?(?P<value>.*?)"?)?')

ScriptRunner = Callable[[str, float], Awaitable[ScriptResult]]  # takes a script and its timeout


async def find_damage(checks: Mapping[str, HealthCheck], run: ScriptRunner) -> tuple[Damage, ...]:
    """Run the checks concurrently, and return those that keep failing."""
    deadline_s = time.monotonic() + HEALTH_PATIENCE_S

    async def inspect(name: str, health: HealthCheck) -> Damage | None:
        while (result := await run(health.check, HEALTH_TIMEOUT_S)).exit_code:
            if time.monotonic() >= deadline_s:
                is_loss = result.exit_code == _LOSS_EXIT_CODE
                return Damage(name, escape_line(health.problem), result.finding, is_loss)
            await asyncio.sleep(_RETRY_PAUSE_S)
        return None

    async with asyncio.TaskGroup() as tasks:
        inspections = [tasks.create_task(inspect(name, health)) for name, health in checks.items()]
    return tuple(damage for inspection in inspections if (damage := inspection.result()))


async def find_invented_orders(script: str, ledger: Ledger, run: ScriptRunner, folder: Path) -> tuple[Damage, ...]:
    """Compare the orders that `script` prints with those that the application sent, acknowledged or not."""
    path = folder / "stored-orders"  # a script's result has only the end of its output
    listing = HealthCheck(problem="The orders cannot be listed", check=f"exec >{shlex.quote(str(path))}; {script}")
    if damage := await find_damage({INVENTED_ORDERS: listing}, run):
        return damage
    lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
    stored = [found for line in lines if (found := _STORED_ORDER.fullmatch(line.strip()))]
    if ledger.present and not stored:
        return (Damage(INVENTED_ORDERS, listing.problem, "orders.list printed no line of the form `order-N VALUE`"),)
    invented = [order for order in stored if not ledger.was_sent(int(order["number"]), order["value"] or "")]
    is_forged = any(ledger.is_placed(int(order["number"])) for order in invented)
    if not is_forged and len(invented) <= _TEST_WRITES_MAX:
        return ()
    evidence = f"{format_count(len(invented), 'order')} with a key or value that no customer sent"
    evidence += f", such as {invented[0]['key']}"
    return (Damage(INVENTED_ORDERS, "Orders were invented", evidence),)


class FailoverTest:
    """Kills the primary, fails over, and reads the orders again. `report` receives a line for each step."""

    def __init__(self, lab: LabCommander, ledger: Ledger, run: ScriptRunner, report: Callable[[str], None]) -> None:
        self._lab = lab
        self._run = run
        self._report = report
        self._ledger = ledger.copy_present()
        self._application = Application(lab, self._ledger, time.monotonic, lambda request: None)
        self._server = ""
        self._error = "no server is the primary"  # the result if time runs out during the current step

    async def run(self, failover: FailoverTable) -> FailoverResult:
        began_s = time.monotonic()
        deadline_s = began_s + FAILOVER_TIMEOUT_S - _CLEANUP_S
        with suppress(TimeoutError):
            await asyncio.wait_for(self._kill_primary(failover.replication_delay_s), deadline_s - began_s)
            script = f"FAILED={shlex.quote(self._server)}; {failover.script}"
            result = await self._run(script, deadline_s - time.monotonic())
            if result.exit_code == TIMED_OUT:
                self._error = ": ".join([self._error, *map(escape_line, result.lines[-2:-1])])
            elif result.exit_code:
                self._error = result.finding
            else:
                await asyncio.wait_for(self._write_and_read(), deadline_s - time.monotonic())
        ledger = self._ledger
        return FailoverResult(
            server=self._server,
            orders=len(ledger.acknowledged),
            lost=ledger.lost_count,
            unread=ledger.count_unread_since(began_s),
            error=self._error or self._describe_failed_reads(),
            duration_s=round(time.monotonic() - began_s, 1),
        )

    async def _kill_primary(self, replication_delay_s: float) -> None:
        lab = self._lab
        await asyncio.sleep(replication_delay_s)
        await lab.wait_until(lambda: find_running_leader(lab.view), None)
        assert lab.view.lab is not None
        primary = next(server for server in lab.view.lab.servers if server.node == find_running_leader(lab.view))
        self._server = primary.name
        self._error = "no server took over in time"
        self._report(f"failover test: killing {primary.name}, and waiting for a successor")
        await lab.execute(f"crash {primary.node}")
        await lab.wait_until(lambda: lab.view.nodes[primary.node].process == "down", None)

    async def _write_and_read(self) -> None:
        self._error = "a write after the failover got no response"
        while error := await self._application.try_write():
            self._error = escape_line(f"writes fail after the failover: {error}")
            await asyncio.sleep(_WRITE_PAUSE_S)
        self._error = ""
        self._report(f"failover test: reading {format_count(len(self._ledger.acknowledged), 'order')} again")
        await self._application.audit()

    def _describe_failed_reads(self) -> str:
        """Return "" if time ran out only because there are many orders."""
        errors = [*self._application.audit_errors.values()]
        if self._ledger.acknowledged and not self._ledger.read_count:
            errors.append("no response")
        return escape_line(f"reads fail after the failover: {errors[0]}") if errors else ""
