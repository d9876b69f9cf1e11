"""A drill's metrics match what the trainee sees, and do not reveal the answer."""

import asyncio
import re
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest
from msgspec.structs import replace
from prometheus_client import generate_latest

from scenarios.drill.engine.session import DrillSession
from scenarios.drill.launch.factory import create_session, load_drill_spec, plan_drill
from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.actions import DrillAction, Verb, visible_processes
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth, InjectedFault
from scenarios.drill.model.plan import LAB, Plan
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.trainee.observations import (
    ERRORS,
    LATENCY,
    TRAFFIC,
    BatchObservation,
    ObservedProcess,
    Signal,
)
from scenarios.drill.trainee.observer import RunObserver
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec
from scenarios.watch.messages import RecordLines
from tests.programs import needs
from tests.scenarios.drill.fakes import FakeSession
from tests.tui.metrics.scraping import decreased_counters, parse, promtool_problems, render
from tui.metrics import drill as metrics
from tui.metrics.server import SourceCollector

pytestmark = pytest.mark.exhaustive

SEED = 918_273_645
each_drill = pytest.mark.parametrize("slug", [*SEEDED_SLUGS, LAB])
SPEC = load_drill_spec("stale-lock-holder", SEED)
PLAN = plan_drill(SPEC, SEED, 2)


def list_failpoints(spec: IncidentSpec) -> list[str]:
    triggers = (fault.on for fault in spec.faults if fault.on.startswith("failpoint:"))
    return [trigger.removeprefix("failpoint:").partition("@")[0] for trigger in triggers]


def list_secrets(spec: IncidentSpec, plan: Plan, session: DrillSession) -> Iterator[str]:
    if spec.slug != LAB:
        yield spec.slug
    yield from (spec.scenario.title, plan.root_cause, plan.root_cause_id, spec.drill.key_evidence, spec.drill.trigger)
    yield from (str(plan.seed), *(str(batch.seed) for batch in plan.batches if batch.seed > 99_999))
    yield from (*spec.drill.hints, *list_failpoints(spec), *(remark.text for remark in session.remarks))
    for batch in session.batches:
        yield from (batch.run_dir, *(fault.text for fault in batch.truth.faults))


def find_leaks(text: str, spec: IncidentSpec, plan: Plan, session: DrillSession) -> list[str]:
    """Return the secrets that occur in an exposition as whole words, whatever their case and punctuation."""

    def normalize(phrase: str) -> str:
        return f" {' '.join(re.findall('[a-z0-9]+', phrase.lower()))} "

    values = " ".join(f"{value:.0f}" for value in parse(text).values())  # the text has large numbers as 9.1e+08
    exposed = normalize(f"{text} {values}")
    return [secret for secret in list_secrets(spec, plan, session) if secret and normalize(secret) in exposed]


def observe_every_source(spec: IncidentSpec) -> BatchObservation:
    """Observe a run in which each process logs an event, every failpoint and every trace of fault injection."""
    observer = RunObserver(spec)
    events = ["work.done", "raft.plan", "clock.skewed", *list_failpoints(spec)]
    for process in (*visible_processes(spec), "link-proxy"):
        observer.add_records(RecordLines("supervisor.jsonl", 1, ({"process": process, "event": "started"},)))
        lines = tuple({"mono_ns": 5, "event": event} for event in events)
        observer.add_records(RecordLines(f"trace/{process}.jsonl", 1, lines))
    return observer.snapshot()


def build_session(spec: IncidentSpec, plan: Plan, *, is_affected: bool) -> FakeSession:
    """Build a session with one clean batch. Everything that `is_affected` changes is hidden from the trainee."""
    session = FakeSession(spec, plan)
    truth = GroundTruth({"trace/w1": (1,)}, ("w1",), 0, (InjectedFault(1.0, "w1 paused for 2.5 s"),))
    result = BatchResult(1, is_affected, 0.0, 5.0, "PASS", 0, {}, f"/runs/{spec.slug}")
    session.journal.add_batch(replace(result, truth=truth) if is_affected else result, observe_every_source(spec))
    if is_affected:
        session.add_remark("inject", "crash w2")
        session.add_remark("note", "slow start")
    return session


@each_drill
def test_metrics_do_not_depend_on_what_is_hidden_from_the_trainee(slug: str) -> None:
    spec = load_drill_spec(slug, SEED)
    plan = plan_drill(spec, SEED, 2)
    session = build_session(spec, plan, is_affected=True)
    text = render(metrics.sample_drill(session, spec.drill))
    other_spec = load_drill_spec(slug, 1)
    other = build_session(other_spec, plan_drill(other_spec, 1, 2), is_affected=False)
    assert text == render(metrics.sample_drill(other, other_spec.drill))
    assert not find_leaks(text, spec, plan, session)
    events = {key[1:] for key in parse(text) if key[0] == metrics.EVENTS.name}
    assert events == {("work done", process) for process in visible_processes(spec)}


@pytest.mark.parametrize(
    "sample",
    [
        metrics.SEVERITY.sample(SEED),
        metrics.BUSINESS.sample(1, "Stale_Lock_Holder"),
        metrics.BUSINESS.sample(1, PLAN.root_cause_id),
        metrics.EVENTS.sample(1, "w1", "w1 paused for 2.5 s"),
    ],
    ids=["seed", "name", "root cause", "fault"],
)
def test_leak_check_catches_a_planted_leak(sample: metrics.Sample) -> None:
    assert find_leaks(render([sample]), SPEC, PLAN, build_session(SPEC, PLAN, is_affected=True))


def add_batch(session: FakeSession, violations: int, *, is_overloaded: bool = False) -> None:
    number = len(session.batches) + 1
    verdict = "FAIL" if violations else "PASS"
    truth = GroundTruth(impact=2 * violations)
    observation = BatchObservation(
        processes=(ObservedProcess("w1", False, 123, 1, 2.5),),
        counts={"payd charged": 10, "n1 disk latency ms": 1_500, "clients p99 latency ms": 9},
        signals=(
            Signal(TRAFFIC, "/s", 45),
            Signal(ERRORS, "%", 12),
            Signal(LATENCY, " ms", 350),
            Signal("paid", "", 7),
        ),
    )
    result = BatchResult(number, True, 0, 1, verdict, violations, {}, "", host_overloaded=is_overloaded, truth=truth)
    session.journal.add_batch(result, observation)


def build_active_session() -> FakeSession:
    session = FakeSession(SPEC, PLAN)
    add_batch(session, 0)
    add_batch(session, 3)
    add_batch(session, 50, is_overloaded=True)
    session.journal.page(AlertFired("DuplicateCharges", 0.0, 1, ""))
    for verb, argument in ((Verb.ACKNOWLEDGE, ""), (Verb.SEVERITY, "2"), (Verb.MITIGATE, "fencing=on")):
        session.perform(DrillAction(verb, argument))
    return session


def test_values_are_the_consoles_in_base_units() -> None:
    series = parse(render(metrics.sample_drill(build_active_session(), SPEC.drill)))
    assert {(name.removeprefix("faultline_drill_"), *labels): value for (name, *labels), value in series.items()} == {
        ("acknowledged",): 1,
        ("alert_firing", "DuplicateCharges"): 1,
        ("batch_running",): 0,
        ("batches_total", "clean"): 1,
        ("batches_total", "impacted"): 1,
        ("batches_total", "unscored"): 1,
        ("business_metric", "paid"): 7,
        ("changes_total", "release"): 0,
        ("changes_total", "responder"): 1,
        ("customer_impact_total",): 6,
        ("disk_latency_seconds", "n1"): 1.5,
        ("error_ratio",): 0.12,
        ("events_total", "charged", "payd"): 30,
        ("latency_p99_seconds",): 0.35,
        ("log_gap_seconds", "w1"): 2.5,
        ("paused",): 0,
        ("process_up", "w1"): 0,
        ("requests_per_second",): 45,
        ("severity",): 2,
    }


@needs("promtool")
def test_promtool_accepts_the_metrics() -> None:
    assert not promtool_problems(render(metrics.sample_drill(build_active_session(), SPEC.drill)))


async def test_counters_continue_when_the_drill_is_repeated() -> None:
    collector = SourceCollector()
    for _ in range(2):
        session = FakeSession(SPEC, PLAN)
        async with metrics.export_drill(collector.set_source, SPEC.drill, session):
            add_batch(session, 3)
    assert parse(generate_latest(collector).decode())[metrics.EVENTS.name, "charged", "payd"] == 20


@needs("promtool")
@pytest.mark.slow
@pytest.mark.processes
@each_drill
async def test_real_drill_exports_only_what_the_trainee_can_see(slug: str, tmp_path: Path) -> None:
    spec = load_drill_spec(slug, SEED)
    plan = plan_drill(spec, SEED, 3)
    affected = replace(next(batch for batch in plan.batches if batch.affected), number=2)
    plan = replace(plan, batches=(plan.batches[0], affected))
    session = create_session(spec, plan, (), tmp_path, 1.0, {}, lambda text: None)
    prompt = TextPrompt(session, spec, plan)
    collector = SourceCollector()
    scrapes = [""]
    async with metrics.export_drill(collector.set_source, spec.drill, session):
        drill = asyncio.create_task(session.run())
        while not (await asyncio.wait([drill], timeout=1))[0]:
            scrapes.append(generate_latest(collector).decode())
        await drill
    scrapes.append(generate_latest(collector).decode())

    for before, after in pairwise(scrapes):
        assert not find_leaks(after, spec, plan, session)
        assert not decreased_counters(parse(before), parse(after))
    assert not promtool_problems(scrapes[-1])
    series = parse(scrapes[-1])
    assert any(key[0] == metrics.EVENTS.name for key in series)
    for name, *labels in series:
        if name not in (metrics.BATCHES.name, metrics.CHANGES.name):  # their label values are constants
            for label in labels:
                assert any(
                    label in line for query in (f"metrics {label}", "ps", "alerts") for line in prompt.execute(query)
                )
