"""The results of a server drill's batches and its final outcome, for scripted requests and without servers."""

import asyncio
from itertools import count
from math import inf
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.plan import Batch
from scenarios.drill.model.server_outcome import DataLoss, Outage, TrialResult
from scenarios.drill.servers import driver, final_checks, order_traffic
from scenarios.drill.servers.comparison.recorder import Report
from scenarios.drill.servers.harms.recorder import HarmRecorder
from scenarios.drill.servers.loading.causes_file import HealthCheck, Trial, read_causes_file
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.orders.application import Request
from scenarios.drill.servers.outcome import inspection
from scenarios.drill.servers.shell.shells import ScriptResult
from tests.scenarios.drill.servers.files import write_drill

BATCH_S = 10


class ScriptedIncident:
    """Begins a second into its batch, and leaves nothing changed."""

    def __init__(self, drill, get_batch_start_s):
        self.drill = drill
        self._get_batch_start_s = get_batch_start_s
        self.injection_s = inf, inf
        self.is_injected = False
        self.removal_s = None
        self.check_exit_code = 0
        self.run_script = AsyncMock(return_value=ScriptResult(0, []))
        self.recorder = SimpleNamespace(compare=AsyncMock(return_value=Report()))
        self.harm_recorder = HarmRecorder({}, self.run_script, Path(), {})

    async def inject(self, has_trainee_acted):
        self.triggered_s = self._get_batch_start_s() + 1
        self.injection_s = self.triggered_s, self.triggered_s + 1
        self.is_injected = True

    async def check_cause(self):
        return ScriptResult(self.check_exit_code, [])

    def excuse_stopped_servers(self):
        pass

    def find_leftovers(self, *, was_disturbed):
        return [], []

    def find_unread_programs(self):
        return set()


class ScriptedDriver(driver.ServerDriver):
    """Has the orders 1 to 3. The final audit finds the first, misses the second, and cannot read the third."""

    def __init__(self, folder, audit=None):
        write_drill(folder)
        file = read_causes_file(str(folder / "shop.causes.toml"), 1)
        cause = replace(file.cause["no_replicas"], alert="Lag")
        no_servers = SimpleNamespace(servers=())
        drill = SimpleNamespace(
            source="shop",
            code="",
            family="",
            own_causes=(),
            file=file,
            cause=cause,
            servers=no_servers,
            list_passwords=tuple,
            baseline=None,
            request_log="app",
            serving=(),
            setup=SimpleNamespace(params={}),
        )
        journal = Journal(print)
        journal.now_s = lambda: self.now_s
        super().__init__(drill, BATCH_S, journal)
        self.now_s = 0
        self._ledger = self._traffic._ledger
        self._lab = SimpleNamespace(view=SimpleNamespace(lab=no_servers, nodes={}))
        self._incident = ScriptedIncident(drill, lambda: self._observer.began_s)
        self._observer = ServerObserver(folder, pytest.fail)
        self._traffic._application = SimpleNamespace(audit=audit or self._audit, is_up=True, find_risk=lambda: "")
        self._tasks = asyncio.get_running_loop()
        for order in (1, 2, 3):
            self._ledger.record_write(order, 1, 2)

    async def _audit(self):
        for order in (1, 2):
            self._ledger.record_read(order, self.now_s, self.now_s, is_present=order == 1)

    async def run_until(self, ended_s, failed_s=(), *, total=100, affected=True):
        """Run a batch of `total` requests, of which one fails at each time in `failed_s`."""
        self.now_s = ended_s
        self._observer.requests += [Request("write", 1, at_s, at_s, "timeout") for at_s in failed_s]
        self._observer.requests += [Request("write", 1, ended_s, ended_s)] * (total - len(failed_s))
        result = await self.run_batch(Batch(len(self._journal.batches) + 1, 0, affected))
        self._journal.batches.append(result)
        return result


@pytest.fixture(autouse=True)
def _skip_waiting(monkeypatch):
    monkeypatch.setattr(driver, "time", SimpleNamespace(monotonic=count(step=BATCH_S).__next__))
    monkeypatch.setattr(driver, "list_detail_candidates", lambda drill: ())


@pytest.mark.parametrize(
    ("failed_s", "total", "verdict", "served"),
    [
        ([], 100, "PASS", 1),
        ([15] * 5, 100, "PASS", 0.95),
        ([15] * 5, 99, "FAIL", 0.949),
        ([15], 1, "FAIL", 0),
        pytest.param([12.9], 100, "FAIL", 0.99, id="end of the outage"),
        pytest.param([13], 100, "PASS", 0.99, id="after the outage"),
        pytest.param([], 0, "ERROR", 1, id="suspended console"),
    ],
)
async def test_batch_after_the_onset_is_checked_against_the_objective(tmp_path, failed_s, total, verdict, served):
    drill = ScriptedDriver(tmp_path)
    await drill.run_until(10, [10])
    result = await drill.run_until(20, failed_s, total=total)
    assert (result.verdict, result.violations, result.served) == (verdict, len(failed_s), served)


@pytest.mark.parametrize(
    ("name", "probes", "verdicts"),
    [
        ("Lag", {11: "behind", 14: "behind"}, ["FAIL", "FAIL"]),
        ("Lag", {11: "behind", 14: "behind", 17: ""}, ["FAIL", "PASS"]),
        pytest.param("Lag", {11: "behind", 14: "", 17: "behind"}, ["PASS", "PASS"], id="not consecutive"),
        pytest.param("Disk", {11: "full", 14: "full"}, ["PASS", "PASS"], id="not the cause's alert"),
    ],
)
async def test_batch_fails_while_the_causes_alert_fires(tmp_path, name, probes, verdicts):
    drill = ScriptedDriver(tmp_path)
    await drill.run_until(10)
    for at_s, finding in probes.items():
        drill._monitor.add_probe(name, at_s, finding)
    assert [(await drill.run_until(ended_s)).verdict for ended_s in (20, 30)] == verdicts
    assert drill.outcome.alert_periods == ((Outage(11, max(probes), 2),) if "FAIL" in verdicts else ())


async def test_single_failure_fails_only_the_onset(tmp_path):
    drill = ScriptedDriver(tmp_path)
    baseline = await drill.run_until(10, [5], affected=False)
    onset = await drill.run_until(20, [15])
    await drill.run_until(21)
    later = await drill.run_until(30, [22])
    assert [batch.verdict for batch in (baseline, onset, later)] == ["PASS", "FAIL", "PASS"]
    assert onset.began_s == 10.001
    assert [fault.after_s for fault in onset.truth.faults] == [1]


@pytest.mark.parametrize(
    ("failed_s", "expected"),
    [([], 0), ([16, 17, 18, 19], 10), pytest.param([19.9] * 3, 30, id="measured over at least a second")],
)
async def test_unmitigated_violations_extend_the_initial_rate_to_a_whole_batch(tmp_path, failed_s, expected):
    drill = ScriptedDriver(tmp_path)
    await drill.run_until(10, [5], affected=False)
    assert await drill.measure_unmitigated_violations() == 0
    await drill.run_until(20, failed_s)
    await drill.run_until(30, [25] * 100)
    assert await drill.measure_unmitigated_violations() == expected


@pytest.mark.parametrize(("affected", "exit_code", "is_gone"), [(True, 0, True), (True, 1, False), (False, 0, None)])
async def test_outcome_has_the_outages_the_audit_and_the_check_of_the_cause(tmp_path, affected, exit_code, is_gone):
    drill = ScriptedDriver(tmp_path)
    drill._incident.check_exit_code = exit_code
    await drill.run_until(10, [9], affected=affected)
    await drill.run_until(20, [11], affected=affected)
    await drill.conclude()
    outcome = drill.outcome
    assert (outcome.acknowledged, outcome.unverified, outcome.is_cause_gone) == (3, 1, is_gone)
    assert outcome.outages == (Outage(9, 11, 2),)
    assert outcome.losses == (DataLoss(1, 1, 20),)


@pytest.mark.parametrize(
    ("loses_writes_s", "restored", "expected"), [(1, [1], 1), (1, [3], 0), (1, [], 0), (0, [1], 0)]
)
async def test_orders_are_unrestored_only_after_a_partial_restore(tmp_path, loses_writes_s, restored, expected):
    drill = ScriptedDriver(tmp_path)
    drill._drill.cause = replace(drill.cause, loses_writes_s=loses_writes_s)
    ledger = drill._ledger
    ledger.onset_s, ledger.doomed_s = (5, 9), (4, 6)
    ledger.record_write(3, 4, 4)
    for order in (1, 2, 3):
        ledger.record_read(order, 7, 7, is_present=False)
    for order in restored:
        ledger.record_read(order, 10, 10, is_present=True)
    ledger.write_off()
    assert drill.unrestored_count == expected


async def test_health_check_that_the_cause_waives_is_no_damage(tmp_path, monkeypatch):
    monkeypatch.setattr(inspection, "HEALTH_PATIENCE_S", 0)
    drill = ScriptedDriver(tmp_path)
    failing = HealthCheck(problem="It fails", check="false")
    drill._drill.file = replace(drill._drill.file, health={"waived": failing, "required": failing})
    drill._drill.cause = replace(drill._drill.cause, waives=("waived",))
    drill._incident.run_script = AsyncMock(return_value=ScriptResult(1, []))
    await drill.run_until(10)
    await drill.conclude()
    assert [damage.check for damage in drill.outcome.inspection.damage] == ["required"]


@pytest.mark.parametrize(
    ("check_exit_code", "inspects", "verdict", "is_gone"),
    [
        (0, True, "passed", True),
        (0, True, "failed", False),
        (0, True, "unknown", None),
        pytest.param(1, True, "passed", False, id="a failed check decides"),
        pytest.param(0, False, "passed", None, id="a skipped trial has not passed"),
    ],
)
async def test_cause_is_gone_only_if_its_check_and_its_trial_pass(
    tmp_path, check_exit_code, inspects, verdict, is_gone
):
    drill = ScriptedDriver(tmp_path)
    drill._drill.cause = replace(drill.cause, trial=Trial(trigger="a stall", script="true"))
    drill._incident.check_exit_code = check_exit_code
    drill._final_checks.run_trial = AsyncMock(return_value=TrialResult(trigger="a stall", verdict=verdict, finding=""))
    await drill.run_until(10)
    await drill.conclude(inspects=inspects)
    assert drill.outcome.is_cause_gone is is_gone


@pytest.mark.parametrize(
    ("during_stall", "outside_stall", "is_overloaded"), [(20, 0, True), (20, 5, True), (20, 6, False), (5, 0, False)]
)
async def test_batch_that_fails_only_through_a_stall_of_the_host_is_not_scored(
    tmp_path, during_stall, outside_stall, is_overloaded
):
    drill = ScriptedDriver(tmp_path)
    await drill.run_until(10, [5])
    drill._host_stalls.append((14, 16))
    result = await drill.run_until(20, [15] * during_stall + [18] * outside_stall)
    assert result.host_overloaded is is_overloaded


async def test_final_audit_ends_when_it_makes_no_progress(tmp_path, monkeypatch):
    monkeypatch.setattr(order_traffic, "AUDIT_PATIENCE_S", 0)
    drill = ScriptedDriver(tmp_path, audit=asyncio.Event().wait)
    await drill.run_until(10)
    await drill.conclude()
    assert (drill.outcome.unverified, drill.outcome.losses) == (3, ())


async def test_batch_counts_from_the_last_one_and_waits_for_its_duration(tmp_path, monkeypatch):
    drill = ScriptedDriver(tmp_path)
    await drill.run_until(10)
    monkeypatch.setattr(driver.time, "monotonic", lambda: 500)
    monkeypatch.setattr(driver, "asyncio", SimpleNamespace(sleep=AsyncMock()))
    await drill.run_until(12.001)
    driver.asyncio.sleep.assert_awaited_once_with(BATCH_S)
    assert drill._journal.batch_began_monotonic_s == 498


async def test_command_is_rejected_before_the_servers_run(tmp_path):
    with pytest.raises(UsageError, match="still starting"):
        ScriptedDriver(tmp_path).restart("cache")


async def test_trial_of_the_final_checks_counts_down(tmp_path, monkeypatch):
    servers = ScriptedDriver(tmp_path)
    servers._drill.cause = replace(servers.cause, trial=Trial(trigger="a restart", script="true"))
    steps = []

    async def run_trial(*_, **__):
        for now_s in (0, 100, 151):
            servers.now_s = now_s
            steps.append(servers.final_step.removeprefix("trying the repair against "))

    monkeypatch.setattr(final_checks, "run_trial", run_trial)
    await servers.run_trial()
    assert steps == ["a restart (up to 150 s)", "a restart (up to 50 s)", "a restart"]
