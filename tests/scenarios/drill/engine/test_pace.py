"""When the batches of a drill start and end at the responsive pace, and what its countdowns say, in virtual time."""

import asyncio
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from scenarios.catalog import load_incident
from scenarios.drill.engine import journal as journal_module
from scenarios.drill.engine import script_player
from scenarios.drill.engine import session as session_module
from scenarios.drill.engine.console import Console
from scenarios.drill.engine.driver import APPLIES_NEXT_BATCH, DeferredEffect
from scenarios.drill.engine.host_load import LoadSamples
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import Rubric
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.servers.virtual_time import pass_virtual_time, run_in_virtual_time

pytestmark = pytest.mark.exhaustive

SPEC = load_incident("stale-lock-holder").spec
SEED = next(seed for seed in range(99) if plan_drill(SPEC, seed, 2).baseline_batches == 2)
INTERVAL_S = 20
WORKLOAD_S = 4  # of an incident's batch
FIX = DrillAction(Verb.MITIGATE, "fencing=on")
RESOLVE = DrillAction(Verb.RESOLVE)


@pytest.fixture(autouse=True)
def _virtual_clock(monkeypatch):
    clock = SimpleNamespace(monotonic=lambda: asyncio.get_running_loop().time())
    monkeypatch.setattr(journal_module, "time", clock)
    monkeypatch.setattr(session_module, "time", clock)
    monkeypatch.setattr(script_player, "time", clock)
    monkeypatch.setattr(LoadSamples, "collect", lambda *arguments, **options: asyncio.Event().wait())


class Service:
    """A driver. With steady traffic, it fails in the periods `outages`. Otherwise it fails until a setting changes."""

    needs_unmitigated_rerun = False
    start = nullcontext

    def __init__(self, journal, pace, outages, slow_until_s):
        self.journal, self.pace, self.outages, self.slow_until_s = journal, pace, outages, slow_until_s
        self.settings = {"fencing": "off"}

    async def send_requests(self):
        while True:
            await pass_virtual_time(0.125)
            if any(from_s <= self.journal.now_s() <= to_s for from_s, to_s in self.outages):
                self.fail()

    def fail(self):
        if not self.journal.alerts:
            self.journal.page(AlertFired("Errors", 0, 1, ""))
        self.journal.report_failure()

    async def run_batch(self, batch):
        began_s = self.journal.batch_began_monotonic_s = self.journal.now_s()

        def is_clean():
            return self.journal.failed_s < began_s and not (batch.affected and self.journal.now_s() < self.slow_until_s)

        if self.pace.has_steady_traffic:
            await self.pace.wait_for_batch_end(batch, began_s, INTERVAL_S, is_clean)
        else:
            is_broken = batch.affected and self.settings["fencing"] == "off"
            await pass_virtual_time(WORKLOAD_S - 1)
            if is_broken:
                self.fail()
            await pass_virtual_time(1)
        verdict = "PASS" if is_clean() else "FAIL"
        return BatchResult(batch.number, batch.affected, began_s, self.journal.now_s(), verdict, 0, self.settings, "")

    def apply_mitigation(self, change):
        self.settings = {"fencing": "on"}
        return DeferredEffect(APPLIES_NEXT_BATCH)

    def observe(self, is_running=False):
        return BatchObservation(lines=(ObservedLine(0, "trace/w1", "ok", number=1),))

    load_observation = observe

    def finish(self):
        pass

    async def measure_unmitigated_violations(self):
        return 1


def play(actions=(), outages=(), *, batches=8, slow_until_s=0, **pace_options):
    """Run a drill with `actions` as pairs of a time and an action. Steady traffic has `outages`."""

    async def run():
        journal = Journal(lambda text: None)
        steady = {"quiet_s": 3, "short_baseline_batch_s": 3} if outages else {}
        pace = Pace(journal, **{"is_responsive": True, **steady, **pace_options})
        plan = plan_drill(SPEC, SEED, 2, batches)
        service = Service(journal, pace, outages, slow_until_s)
        session = DrillSession(plan, (), 1, journal, service, Console(journal, service, (), plan, pace=pace), Rubric())
        session.interactive = True
        waits, limits_s = {}, {}

        async def watch():
            await pass_virtual_time(0.5)
            while True:
                second = int(session.now_s)
                waits[second] = session.wait and session.wait.describe()
                limits_s[second] = session.now_s + session.time_left_s
                await pass_virtual_time(1)

        for at_s, action in actions:
            asyncio.get_running_loop().call_later(at_s, session.perform, action)
        tasks = [asyncio.create_task(work) for work in (service.send_requests(), watch())]
        log = await session.run()
        for task in tasks:
            task.cancel()
        periods = [f"{round(each.began_s)}-{round(each.ended_s)}{'' if each.clean else '!'}" for each in log.batches]
        return SimpleNamespace(
            periods=periods, ended_s=round(session.now_s), waits=waits, limits_s=limits_s, session=session
        )

    return run_in_virtual_time(run())


@pytest.mark.parametrize(
    ("outages", "options", "periods"),
    [
        pytest.param([(7, 30)], {}, "6-26! 26-33! 33-38 38-43 43-63", id="repair"),
        pytest.param([(7, 10)], {"needs_full_batches": True}, "6-13! 13-33 33-53", id="intermittent cause"),
        pytest.param([(7, 10), (20, 21)], {}, "6-13! 13-18 18-38! 38-43 43-48", id="relapse in a short batch"),
        pytest.param([(7, 10)], {"slow_until_s": 19}, "6-13! 13-33 33-38", id="low throughput"),
        pytest.param([(7, 25)], {}, "6-26! 26-31 31-36", id="repair just before the end of a batch"),
    ],
)
def test_failing_batch_ends_with_its_failures_and_short_ones_confirm_the_recovery(outages, options, periods):
    expected = ["0-3", "3-6", *periods.split()]
    assert play(outages=outages, **options).periods[: len(expected)] == expected


@pytest.mark.parametrize(
    ("actions", "outages", "ended_s"),
    [
        pytest.param([(30, RESOLVE)], [], 30, id="at once"),
        pytest.param([(19, RESOLVE)], [], 23, id="before the confirmation"),
        pytest.param([(29, FIX), (30, RESOLVE)], [], 34, id="after a change"),
        pytest.param([(30, RESOLVE)], [(29, 29)], 53, id="after a failure"),
    ],
)
def test_resolve_waits_only_for_missing_evidence(actions, outages, ended_s):
    drill = play(actions, [(7, 10), *outages], batches=20)
    assert (drill.ended_s, drill.session.was_ended_early) == (ended_s, False)


def test_resolve_keeps_the_running_batch_if_one_of_its_lines_is_pinned():
    pin = DrillAction(Verb.PIN, "6:trace/w1:1")
    assert play([(26, RESOLVE)], [(7, 10)]).periods[-1] == "18-23"
    assert play([(25, pin), (26, RESOLVE)], [(7, 10)]).periods[-1] == "23-28"


def test_incident_skips_the_gap_only_while_a_result_is_awaited():
    drill = play([(35, FIX), (61, RESOLVE)])
    assert (drill.periods, drill.ended_s) == (["0-4", "4-8", "8-12!", "28-32!", "35-39", "39-43"], 61)


def test_fixed_pace_starts_a_batch_at_every_interval():
    drill = play([(50, FIX), (101, RESOLVE)], is_responsive=False)
    assert (drill.periods, drill.ended_s) == (["0-4", "20-24", "40-44!", "60-64", "80-84", "100-104"], 104)


def test_short_batches_do_not_shorten_the_drill():
    drill = play(outages=[(7, 10), (60, 62)], batches=8)
    limit_s = 6 + 6 * INTERVAL_S
    assert {round(drill.limits_s[second]) for second in range(7, 120)} == {limit_s}
    assert limit_s <= drill.ended_s <= limit_s + INTERVAL_S


def test_countdown_is_the_same_for_an_intermittent_cause_until_it_ends():
    short, full = (play(outages=[(7, 10)], needs_full_batches=flag).waits for flag in (False, True))
    assert [short[second] for second in range(7, 23)] == [full[second] for second in range(7, 23)]
    assert (short[12], short[13], short[22], short[24]) == (
        None,
        "confirming recovery: up to 40 s",
        "confirming recovery: up to 31 s",
        None,
    )
    assert full[52] == "confirming recovery: up to 1 s"


def test_incident_counts_down_to_each_result():
    waits = play([(29, FIX)]).waits
    assert [waits[second] for second in (28, 29, 33, 37, 41)] == [
        None,
        "applying the change: about 3 s",
        "measuring the effect: about 3 s",
        "confirming recovery: about 3 s",
        None,
    ]
