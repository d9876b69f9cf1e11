"""Which behaviors of a cause and its repair `validate` accepts, with scripted servers."""

import json
import tempfile
from contextlib import nullcontext
from itertools import cycle
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.server_outcome import (
    Damage,
    DataLoss,
    Diagnostic,
    FailoverResult,
    Inspection,
    Leftover,
    ServerOutcome,
    TrialResult,
)
from scenarios.drill.servers import proof
from scenarios.drill.servers.loading.causes_file import ServerCause, Trial
from scenarios.drill.servers.outcome.trial import HOST_OVERLOADED
from scenarios.drill.servers.shell.shells import ScriptResult
from scenarios.drill.trainee.observations import BatchObservation, ObservedLine
from scenarios.records.outcome import AlertFired
from tests.programs import needs
from tests.scenarios.drill.servers.files import CAUSES, write_drill
from tui.cli import run


class ScriptedDriver:
    """`batches` has one character per batch: `.` is clean, `x` has failures, and `?` has them because of the host."""

    def __init__(self, batches=".xxxx..", check_exit=1, repair_exit=0, has_evidence=True, **outcome):
        self.batches = cycle(batches)
        self.check_exit = check_exit
        self.repair_exit = repair_exit
        self.truth = GroundTruth({"trace/app": (1,)}, cause_evidence={"trace/db": (1,)} if has_evidence else {})
        outcome = {"is_cause_gone": True, "inspection": Inspection(), "repair": ("fix",)} | outcome
        self.outcome = ServerOutcome(source="db", wrong_repair=("wipe",), **outcome)
        self.cause = self.outcome
        self.unrestored_count = 0
        self.unrepaired_verdict = "failed"
        self.unrepaired_finding = "it went on"
        self.commands = []

    def attach(self, _drill, _batch_s, journal):
        self.journal = journal
        return self

    def start(self, proves_health=False):
        return nullcontext()

    async def run_batch(self, batch):
        kind = next(self.batches)
        verdict = "PASS" if kind == "." else "FAIL"
        if batch.affected and not self.journal.alerts:
            assert self.journal.batches, "the baseline comes before the injection"
            self.journal.page(AlertFired("HighErrorRate", 0, 5, ""))
        result = BatchResult(batch.number, batch.affected, 0, 4, verdict, 0, {}, "", truth=self.truth)
        return replace(result, host_overloaded=kind == "?")

    def observe(self):
        return BatchObservation(lines=(ObservedLine(0, "trace/app", "timeout", level="ERROR"),))

    async def check_cause(self):
        return ScriptResult(self.check_exit, [])

    async def run_command(self, command):
        self.commands.append(command)
        if command == "look and fix":
            self.check_exit = 0
        if command.startswith("look"):
            return ScriptResult(127 if command == "lookk" else 1, ["disk", "100% full"])
        return ScriptResult(self.repair_exit, ["no such rule"])

    async def run_trial(self, is_repaired):
        return TrialResult(trigger="a stall", verdict=self.unrepaired_verdict, finding=self.unrepaired_finding)

    def finish(self):
        pass

    async def conclude(self, inspects):
        pass


@pytest.fixture
def prove(monkeypatch):
    async def run(driver, **options):
        monkeypatch.setattr(proof, "ServerDriver", driver.attach)
        cause = ServerCause(
            diagnosis="", inject="", check="", repair=(), evidence="OOM", other_repair=driver.outcome.other_repair
        )
        if driver.outcome.trial:
            cause = replace(cause, trial=Trial(trigger="a stall", script="stall"))
        drill = SimpleNamespace(cause=cause, request_log="app", list_passwords=lambda: ["hunter2"])
        return await proof.prove_cause(drill, lambda _: None, **options)

    return run


@pytest.mark.parametrize("batches", [".xxxx..", "x.xxxx..", ".xxxxx.x.."])
async def test_working_repair_is_accepted(prove, batches):
    driver = ScriptedDriver(batches)
    assert await prove(driver) == (True, "HighErrorRate paged; the repair works")
    assert driver.commands == ["fix"]


async def test_both_repairs_are_tried(prove):
    driver = ScriptedDriver(other_repair=("other",))
    assert await prove(driver) == (True, "HighErrorRate paged; both repairs work")
    assert driver.commands == ["fix", "other"]


@pytest.mark.parametrize(
    ("behavior", "reason"),
    [
        ({"batches": "xx"}, "requests fail before the injection: timeout"),
        ({"batches": ".xxx."}, "recovered without a repair"),
        ({"batches": ".x.", "check_exit": 0, "losses": (DataLoss(9, 0, 1, True),)}, "passed with 9 orders missing"),
        ({"batches": ".x.", "losses": (DataLoss(9, 0, 1, True),)}, "9 orders missing; is loses_writes_s too long"),
        ({"check_exit": 0}, "check succeeds while the cause is present"),
        ({"has_evidence": False}, "evidence matches no line"),
        ({"batches": "." + "x" * 30}, "did not recover"),
        ({"losses": (DataLoss(2, 0, 1),)}, "missed 2 acknowledged writes"),
        ({"unverified": 3}, "could not read 3 acknowledged writes"),
        ({"is_cause_gone": False, "cause_finding": "it is on"}, "check still fails: it is on"),
        ({"inspection": Inspection(damage=(Damage("copies", "", "only 1"),))}, "health.copies fails: only 1"),
        ({"inspection": Inspection(failover=FailoverResult(server="db", orders=9, lost=2))}, "2 of 9 orders"),
        ({"leftovers": (Leftover("setting", "pool 8", True),)}, "`relevant` omits its change: pool 8"),
        ({"other_repair": ("other",), "batches": ".xxxx..." + "x" * 30}, "after other_repair, the service did not"),
    ],
)
async def test_flawed_cause_or_repair_is_rejected(prove, behavior, reason):
    is_proven, text = await prove(ScriptedDriver(**behavior))
    assert not is_proven
    assert reason in text


@pytest.mark.parametrize(
    ("command", "expect", "text"),
    [
        ("look", "^100%", "HighErrorRate paged; the repair works"),
        ("look", "empty", "diagnostic `look` printed no match for `empty`: exit 1: 100% full"),
        ("lookk", "full", "diagnostic `lookk` failed: exit 127: 100% full"),
        ("look and fix", "full", "check succeeds after the diagnostics, which must not remove the cause"),
    ],
)
async def test_diagnostic_must_show_what_it_claims(prove, command, expect, text):
    driver = ScriptedDriver(diagnostics=(Diagnostic(command=command, notice="", expect=expect),))
    assert await prove(driver) == (text.endswith("works"), text)
    assert driver.commands[0] == command


@pytest.mark.parametrize(
    ("unrepaired", "repaired", "text"),
    [
        ("failed", "passed", "the repair works"),
        ("passed", "passed", "trial must fail without a repair"),
        ("unknown", "passed", "had no result"),
        ("failed", "failed", "after repair, the trial fails"),
        ("failed", "unknown", "had no result"),
    ],
)
async def test_trial_must_fail_without_the_repair_and_pass_with_it(prove, unrepaired, repaired, text):
    trial = TrialResult(trigger="a stall", verdict=repaired, finding="")
    driver = ScriptedDriver(".xxxx.xxxx..", check_exit=0, trial=trial)
    driver.unrepaired_verdict = unrepaired
    is_proven, result = await prove(driver)
    assert (is_proven, text in result) == (text.endswith("works"), True)


@pytest.mark.parametrize("stage", ["baseline", "recovery", "trial without the repair", "trial with the repair"])
async def test_overloaded_host_gives_no_result(prove, stage):
    driver = ScriptedDriver({"baseline": "?", "recovery": ".xxxxx" + "?" * 30}.get(stage, ".xxxx.xxxx.."))
    if stage.startswith("trial"):
        trial = TrialResult(trigger="a stall", verdict="unknown", finding=HOST_OVERLOADED)
        driver.outcome = replace(driver.outcome, trial=trial)
    if stage == "trial without the repair":
        driver.unrepaired_verdict, driver.unrepaired_finding = "unknown", HOST_OVERLOADED
    is_proven, text = await prove(driver)
    assert (is_proven, text.endswith("had no result: the host was overloaded")) == (None, True)


@needs("redis-server")
@pytest.mark.parametrize(("verdicts", "exit_code"), [([True, None], 3), ([None, False], 2), ([True, True], 0)])
def test_validate_exits_with_3_only_if_no_cause_is_invalid(tmp_path, monkeypatch, verdicts, exit_code):
    monkeypatch.setattr(
        "tui.cli.incident.validate.prove_cause", AsyncMock(side_effect=[(verdict, "text") for verdict in verdicts])
    )
    second = CAUSES[CAUSES.index("[cause") :].replace("no_replicas", "second")
    assert run(["validate", write_drill(tmp_path, CAUSES + second)]) == exit_code


@pytest.mark.processes
@pytest.mark.exhaustive
@needs("redis-server", "redis-cli")
def test_validate_names_a_silent_command_and_keeps_the_logs(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    causes = f'{CAUSES}prepare = """\nredis-cli get order-1 | grep -q 1 && true\n"""'
    assert run(["validate", write_drill(tmp_path, causes), "--json"]) == 2
    [cause] = json.loads(capsys.readouterr().out)["causes"]
    assert cause["result"].endswith("prepare failed: exit 1: `grep -q 1` exited with 1, without output")
    assert "Ready to accept" in Path(cause["logs"], "cache.log").read_text()


async def test_first_failed_command_ends_the_proof(prove):
    driver = ScriptedDriver(repair=("fix", "next"), repair_exit=1)
    assert await prove(driver) == (False, "repair failed at `fix`: exit 1: no such rule")
    assert (driver.commands, len(driver.journal.batches)) == (["fix"], 5)


async def test_failed_command_is_quoted_without_its_password(prove):
    driver = ScriptedDriver(repair=("fix -a hunter2",), repair_exit=1)
    assert await prove(driver) == (False, "repair failed at `fix -a ***`: exit 1: no such rule")


@pytest.mark.parametrize("uses_wrong_repair", [False, True])
async def test_excused_partial_restore_is_valid_as_a_repair_and_as_a_wrong_one(prove, uses_wrong_repair):
    driver = ScriptedDriver(losses=(DataLoss(4, 0, 1, True),))
    driver.unrestored_count = 4
    is_proven, text = await prove(driver, uses_wrong_repair=uses_wrong_repair)
    assert (is_proven, "4 orders stayed missing" in text) == (True, uses_wrong_repair)


@pytest.mark.parametrize(("exit_code", "is_proven"), [(1, True), (127, False)])
async def test_wrong_repair_may_fail_but_its_commands_must_exist(prove, exit_code, is_proven):
    driver = ScriptedDriver("." + "x" * 30, repair_exit=exit_code)
    assert (await prove(driver, uses_wrong_repair=True))[0] is is_proven


@pytest.mark.parametrize(("losses", "reason"), [((), "without any harm"), ((DataLoss(1, 0, 1),), "missed 1")])
async def test_wrong_repair_must_do_harm(prove, losses, reason):
    driver = ScriptedDriver(losses=losses)
    is_proven, text = await prove(driver, uses_wrong_repair=True)
    assert (is_proven, driver.commands) == (bool(losses), ["wipe"])
    assert reason in text
