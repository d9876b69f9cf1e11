"""`Incident`: injects the cause of a server drill, waits for its page, and finds what has changed since."""

import asyncio
import random
from collections.abc import Callable, Coroutine
from contextlib import ExitStack, suppress
from math import inf
from typing import Any

from cluster.core.errors import EnvironmentFailed
from cluster.text.escaping import escape_line
from scenarios.drill.engine.journal import Journal
from scenarios.drill.servers.changes import CHANGE_GAP_S, plan_changes
from scenarios.drill.servers.comparison.recorder import StateRecorder, list_scripts
from scenarios.drill.servers.comparison.wording import Wording
from scenarios.drill.servers.harms.recorder import HarmRecorder
from scenarios.drill.servers.loading.causes_file import CausesFile, HealthCheck
from scenarios.drill.servers.outcome import measurements
from scenarios.drill.servers.outcome.inspection import find_damage
from scenarios.drill.servers.outcome.leftovers import Changes, LeftoverFinder
from scenarios.drill.servers.shared_files import find_file_owners
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.operations import Operations
from scenarios.drill.servers.traffic import Connection, Traffic
from scenarios.drill.trainee.shell_effects import Effect, classify

PAGE_TIMEOUT_S = 60
LOG_DELAY_S = 0.5  # a server may log the injection's last command a moment after responding to it
_SETTLING_S = 1.0  # a change such as pg_reload_conf() takes effect a moment after its command has ended
_ORDERS_TABLE = "orders"


Spawn = Callable[[Coroutine[Any, Any, None]], object]


class Incident:
    """The cause in a running lab.

    Args:
        spawn: Runs a coroutine until the drill's last batch has ended.
        log_change: Adds an entry to the change log that the trainee sees.

    Attributes:
        injection_s: When the injection began and ended; infinite until then.
        triggered_s: Later than the injection's start if an innocent release comes first.
        removal_s: See `ServerOutcome.cause_removal_s`.
    """

    def __init__(
        self,
        connection: Connection,
        journal: Journal,
        traffic: Traffic,
        operations: Operations,
        spawn: Spawn,
        log_change: Callable[[str], None],
        *,
        is_hidden: bool = False,
    ) -> None:
        self._lab = connection.lab
        self._workbench = bench = connection.workbench
        self._observer = connection.observer
        self._monitor = connection.monitor
        self._journal = journal
        self._traffic = traffic
        self._operations = operations
        self._spawn = spawn
        self._log_change = log_change
        self.drill = bench.drill
        self.run_script = bench.run_script
        compared = CausesFile() if is_hidden else self.drill.file  # a hidden lab has no debrief
        self.recorder = StateRecorder(compared, bench.run_script, bench.run_dir, bench.passwords)
        self.harm_recorder = HarmRecorder(
            self.drill.file.listing,
            bench.run_script,
            bench.run_dir,
            nodes={port.port: server.node for server in self._lab.view.servers for port in server.ports},
            skipped_table=_ORDERS_TABLE if self.drill.baseline is None else "",
        )
        if self.drill.baseline is not None:
            self._lab.listeners.append(self.harm_recorder.handle_event)
        self.clean_text = Wording(bench.passwords).clean
        self._file_owners: set[str] = set()
        self.injection_s = (inf, inf)
        self.triggered_s = inf
        self.removal_s: tuple[float, float] | None = None
        self._is_check_due = asyncio.Event()
        self._is_hidden = is_hidden
        self._surviving_servers: set[str] = set()  # those that the injection left running, and that are still needed

    @property
    def is_injected(self) -> bool:
        return self.injection_s[1] < inf

    async def prove_health(self) -> None:
        """Raise `EnvironmentFailed` if a health check, a probe or a listing fails on the new cluster."""
        file = self.drill.file
        checks = {f"health.{name}": health for name, health in file.health.items()}
        checks |= {f"alert.{name}": HealthCheck(problem="", check=alert.probe) for name, alert in file.alert.items()}
        checks |= {key: HealthCheck(problem="", check=script) for key, script in list_scripts(file).items()}
        for damage in await find_damage(checks, self.run_script):
            raise EnvironmentFailed(f"{damage.check} fails before the incident: {damage.evidence}")

    async def prepare(self) -> None:
        if self.drill.cause.prepare:
            await self._run_hidden("prepare", self.drill.cause.prepare)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.recorder.record_start())
            tasks.create_task(self.harm_recorder.record_start())

    async def inject(self, has_trainee_acted: Callable[[], bool]) -> None:
        """Return once the cause has paged, or raise `EnvironmentFailed`."""
        cause = self.drill.cause
        began_s = self.triggered_s = self._journal.now_s()
        self.injection_s = began_s, inf
        self._traffic.begin_injection(began_s)
        self._leftover_finder = LeftoverFinder(self._lab, self._traffic.deployments.values(), self.drill)
        self._file_owners = self.find_unread_programs()  # now, because the trainee may delete the files
        await self._run_hidden("inject", cause.inject)
        self._leftover_finder.excuse_stopped_servers()
        self._operations.wiped.clear()
        self._spawn(self.recorder.record_injection(has_trainee_acted, self.harm_recorder.record_injection))
        self.injection_s = began_s, self._journal.now_s()
        self._traffic.end_injection(self.injection_s[1])
        self._surviving_servers = {server.node for server in self.drill.servers.servers}
        self.excuse_stopped_servers()
        if cause.alert:
            self._start_probe(cause.alert)
        await self._wait_for_page(cause.alert)
        self._spawn(self._traffic.follow_incident(self._journal.now_s(), self.check_cause))
        if self.drill.baseline is not None and not self._is_hidden and classify(cause.check) != Effect.CHANGE:
            self._spawn(self._date_removal())
        for name in self.drill.file.alert:
            if name != cause.alert:  # only now, because a script's times count from the first page
                self._start_probe(name)

    async def _wait_for_page(self, expected: str) -> None:
        def has_paged() -> bool:
            return any(expected in ("", alert.name) for alert in self._journal.alerts)

        try:
            await self._lab.wait_until(has_paged, PAGE_TIMEOUT_S)
        except TimeoutError:
            page = f"{expected} page".strip()
            reason = f"cause.{self.drill.cause_name}.inject caused no {page} within {PAGE_TIMEOUT_S} s"
            raise EnvironmentFailed(reason) from None

    async def check_cause(self) -> shells.ScriptResult:
        return await self.run_script(self.drill.cause.check)

    def request_check(self) -> None:
        self._is_check_due.set()

    async def _date_removal(self) -> None:
        """Check the cause after each change. An application recovers seconds later, perhaps after another command."""
        present_s = None
        while True:
            began_s = self._journal.now_s()
            is_after_change = self._is_check_due.is_set()
            self._is_check_due.clear()
            if (await self.check_cause()).exit_code:
                present_s = began_s
                self.removal_s = None
            elif present_s is not None and self.removal_s is None:
                self.removal_s = present_s, self._journal.now_s()
            with suppress(TimeoutError):
                async with asyncio.timeout(_SETTLING_S if is_after_change else None):
                    await self._is_check_due.wait()

    async def _run_hidden(self, key: str, script: str) -> None:
        """Run a script of the cause. Withhold the log lines that would reveal the script."""
        self._observer.hidden = self.drill.cause.hide
        with ExitStack() as stack:
            for deployment in self._traffic.deployments.values():
                stack.enter_context(deployment.excuse_changes())
            if key == "inject":
                await self._roll_out_changes()
            result = await self.run_script(script)
        if result.exit_code:
            raise EnvironmentFailed(escape_line(f"cause.{self.drill.cause_name}.{key} failed: {result.describe()}"))
        await asyncio.sleep(LOG_DELAY_S)
        self._observer.read_logs(self._lab.view, self._journal.now_s())
        self._observer.hidden = ""

    def _start_probe(self, name: str) -> None:
        def add_result(result: shells.ScriptResult) -> None:
            result = self._workbench.mask(result)
            at_s = self._journal.now_s()
            self._monitor.add_probe(name, at_s, result.finding)
            if result.finding:
                self._observer.add_event(measurements.ALERT_LOG, at_s, "WARN", f"{name}: {result.finding}", name)

        script = self._workbench.add_prelude(self.drill.file.alert[name].probe)
        self._spawn(shells.repeat_script(self._workbench.run_dir, script, add_result))

    # ---- the change log

    async def log_earlier_changes(self, baseline_s: float, *, is_short: bool) -> None:
        """Spread the harmless changes that precede the trigger over the baseline."""
        texts = plan_changes(self.drill).earlier
        rng = random.Random(f"{self.drill.seed}/change times")
        share_s = baseline_s / max(1, len(texts))
        margin = 0.3 if is_short else 0.1  # not at the edges, where two changes would share a time
        for text in texts:
            wait_s = rng.uniform(margin, 1 - margin) * share_s
            await asyncio.sleep(wait_s)
            self._make_harmless_change(text)
            await asyncio.sleep(share_s - wait_s)

    async def _roll_out_changes(self) -> None:
        """Deploy the cause's releases and log its change, one at a time. The remaining harmless changes follow."""
        plan = plan_changes(self.drill)
        releases = {release.change: release for release in self.drill.cause.releases}
        for index, text in enumerate(plan.own):
            await asyncio.sleep(CHANGE_GAP_S if index else 0)
            if text == self.drill.cause.change or not index:
                self.triggered_s = self._journal.now_s()
            self._log_change(text)
            if text in releases:
                self._traffic.deployments[releases[text].program].deploy(releases[text])
        self._spawn(self._log_later_changes(plan.later))
        await self._operations.roll_out()

    async def _log_later_changes(self, texts: list[str]) -> None:
        for text in texts:
            await asyncio.sleep(CHANGE_GAP_S)
            self._make_harmless_change(text)

    def _make_harmless_change(self, text: str) -> None:
        for release in self.drill.file.other_releases:
            if release.change != text:
                continue
            deployment = self._traffic.deployments[release.program]
            if deployment.running != deployment.releases[-1]:
                return  # it would undo the responder's rollback
            with deployment.excuse_changes():
                deployment.deploy(release)
        self._log_change(text)

    # ---- what has changed since the injection

    def _list_stopped_servers(self) -> set[str]:
        nodes = self._lab.view.nodes
        return {each.node for each in self.drill.serving if nodes[each.node].process != "up"}

    @property
    def has_trainee_stopped_a_server(self) -> bool:
        # A server that the cause killed may die of it again, so it counts only if a command stopped it.
        return bool(self._list_stopped_servers() & (self._surviving_servers | self._operations.stopped))

    def excuse_stopped_servers(self) -> None:
        """Do not blame later failures on the servers that are down now."""
        self._surviving_servers -= self._list_stopped_servers()
        self._operations.stopped.clear()

    def find_unread_programs(self) -> set[str]:
        """Return the programs of a team's own application that have, or had, files which no inventory covers."""
        if self.drill.baseline is None:
            return set()
        file = self.drill.servers
        covered = {server.name for server in file.servers if server.node in self.harm_recorder.covered_nodes}
        owners = self._file_owners | find_file_owners(self._lab.view, file, self._workbench.run_dir)
        return owners - covered - set(self.drill.file.jobs)

    def find_leftovers(self, *, was_disturbed: bool) -> Changes:
        """Return the changes to the application and to the servers' roles. `recorder` finds the others."""
        return self._leftover_finder.find(self._operations.wiped, was_disturbed=was_disturbed)
