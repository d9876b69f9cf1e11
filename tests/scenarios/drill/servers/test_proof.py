"""Which behaviors of a cause and its repair `validate` accepts, with scripted servers."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from scenarios.drill.engine.action_records import ActionRecord
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.server_outcome import DataLoss, ServerOutcome
from scenarios.drill.scoring.ground_truth import GroundTruth
from scenarios.drill.servers import proof
from scenarios.drill.servers.causes_file import ServerCause
from scenarios.drill.servers.shells import ScriptResult
from scenarios.drill.trainee.actions import DrillAction, Verb
from scenarios.drill.trainee.observations import BatchObservation, ObservedLine
from scenarios.records.outcome import AlertFired


class ScriptedDriver:
    """`batches` has one character per batch: `.` is clean, and `x` has failures."""

    def __init__(self, batches=".xxxx..", check_exit=1, repair_exit=0, evidence_file="trace/db", **outcome):
        self.batches = iter(batches)
        self.check_exit = check_exit
        self.repair_exit = repair_exit
        self.truth = GroundTruth({evidence_file: (1,)})
        self.outcome = ServerOutcome(
            source="db", repair=("fix",), wrong_repair=("wipe",), **{"is_cause_gone": True} | outcome
        )
        self.commands = []

    def attach(self, _drill, _batch_s, journal):
        self.journal = journal
        return self

    def start(self):
        return nullcontext()

    async def run_batch(self, batch):
        verdict = "PASS" if next(self.batches) == "." else "FAIL"
        if batch.affected and not self.journal.alerts:
            assert self.journal.batches, "the baseline comes before the injection"
            self.journal.page(AlertFired("HighErrorRate", 0, 5, ""))
        return BatchResult(batch.number, batch.affected, 0, 4, verdict, 0, {}, "", truth=self.truth)

    def observe(self):
        return BatchObservation(lines=(ObservedLine(0, "trace/app", "timeout", level="ERROR"),))

    async def check_cause(self):
        return ScriptResult(self.check_exit, [])

    def submit_command(self, command):
        self.commands.append(command)
        self.journal.add_action(ActionRecord(0, DrillAction(Verb.SHELL, command), exit_code=self.repair_exit))

    async def wait_for_commands(self):
        pass

    def finish(self):
        pass

    async def conclude(self):
        pass


@pytest.fixture
def prove(monkeypatch):
    async def run(driver, **options):
        monkeypatch.setattr(proof, "ServerDriver", driver.attach)
        cause = ServerCause(diagnosis="", inject="", check="", repair=(), evidence="OOM")
        return await proof.prove_cause(SimpleNamespace(cause=cause), lambda _: None, **options)

    return run


@pytest.mark.parametrize("batches", [".xxxx..", "x.xxxx..", ".xxxxx.x.."])
async def test_working_repair_is_accepted(prove, batches):
    driver = ScriptedDriver(batches)
    assert await prove(driver) == (True, "HighErrorRate paged; the repair works")
    assert driver.commands == ["fix"]


@pytest.mark.parametrize(
    ("behavior", "reason"),
    [
        ({"batches": "xx"}, "requests fail before the injection: timeout"),
        ({"batches": ".xxx."}, "recovered without a repair"),
        ({"check_exit": 0}, "check succeeds while the cause is present"),
        ({"evidence_file": "trace/app"}, "evidence matches no line"),
        ({"repair_exit": 1}, "repair failed"),
        ({"batches": "." + "x" * 30}, "did not recover"),
        ({"losses": (DataLoss(2, 0, 1),)}, "missed 2 acknowledged writes"),
        ({"unverified": 3}, "could not read 3 acknowledged writes"),
        ({"is_cause_gone": False}, "check still fails"),
    ],
)
async def test_flawed_cause_or_repair_is_rejected(prove, behavior, reason):
    is_proven, text = await prove(ScriptedDriver(**behavior))
    assert not is_proven
    assert reason in text


@pytest.mark.parametrize(("losses", "reason"), [((), "without any harm"), ((DataLoss(1, 0, 1),), "missed 1")])
async def test_wrong_repair_must_do_harm(prove, losses, reason):
    driver = ScriptedDriver(losses=losses)
    is_proven, text = await prove(driver, uses_wrong_repair=True)
    assert (is_proven, driver.commands) == (bool(losses), ["wipe"])
    assert reason in text
