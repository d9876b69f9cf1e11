"""The queries of a drill's text prompt, on synthetic records of a batch."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import plan_incident_drill
from scenarios.drill.prompt.completion import USAGES
from scenarios.drill.prompt.queries import format_changes
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.trainee.observations import BatchObservation, Change
from scenarios.drill.trainee.observer import observe_run
from scenarios.records.outcome import AlertFired
from scenarios.spec.drill import Component, ServiceOverview
from scenarios.spec.evidence import DetailQuestion
from scenarios.spec.model import IncidentSpec
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.run_dirs import write_lines
from tests.scenarios.synthetic_runs import run_dir

SERVICE = ServiceOverview(
    name="Billing",
    components=(
        Component(name="worker", processes=("w1", "w2"), role="charges orders", calls=("lock-store",)),
        Component(name="lock-store", processes=("kv1",)),
    ),
)
SHIPPED = load_incident("stale-lock-holder").spec
CARD = replace(SHIPPED, drill=replace(SHIPPED.drill, service=SERVICE, detail=DetailQuestion(question="Which worker?")))
PLAN = plan_incident_drill(CARD, load_specs(), 7, 2)
S = 1_000_000_000


@pytest.fixture
def batch(tmp_path: Path) -> BatchObservation:
    """Build a batch in which w1 is paused from 2 s to 5 s and charges afterwards."""
    supervisor = [
        {"event": event, "process": "w1", "mono_ns": at_s * S, "pid": pid}
        for event, at_s, pid in (("started", 0, 77), ("stopped", 2, None), ("continued", 5, None), ("exited", 8, 77))
    ]
    root = run_dir(
        tmp_path / "run",
        "stale-lock-holder",
        "broken",
        {},
        [],
        supervisor=supervisor,
        history_w1=[
            {"type": "invoke", "index": 1, "f": "charge", "time": 5 * S, "value": {"order": "order-1", "cents": 5}}
        ],
        ledger_payd=[{"kind": "charged", "order": "order-2", "mono_ns": 4 * S}],
        trace_payd=[
            {"event": "raft.plan", "version": 1, "mono_ns": 4 * S},
            {"event": "clock.skewed", "skew_ms": 9, "mono_ns": 4 * S},
        ],
    )
    write_lines(root / "phases.jsonl", [{"phase": "running", "mono_ns": S}, {"phase": "ending", "mono_ns": 7 * S}])
    return observe_run(root, CARD)


def prompt_after(*batches: BatchObservation, spec: IncidentSpec = CARD) -> tuple[TextPrompt, FakeSession]:
    session = FakeSession(spec, PLAN)
    prompt = TextPrompt(session, spec, PLAN)
    for number, batch in enumerate(batches, 1):
        result = BatchResult(number, False, batch.setup_s, batch.setup_s + 5, "PASS", 0, {}, "/nowhere")
        session.journal.add_batch(result, batch)
    return prompt, session


def look(text: str, *batches: BatchObservation) -> list[str]:
    """Run a query, and return its output with single spaces and without the progress line."""
    prompt, session = prompt_after(*batches)
    return [" ".join(line.split()) for line in prompt.execute(text) if line.strip() != session.progress]


def test_records_show_drill_time_even_before_the_workload_starts(tmp_path: Path) -> None:
    """Record timestamps count from the machine's boot."""
    root = run_dir(
        tmp_path / "run",
        CARD.slug,
        "broken",
        {},
        [],
        ledger_payd=[{"kind": "charged", "mono_ns": 29_539 * S, "decided_ns": 9}],
    )
    for phases in ([], [{"phase": "servers", "mono_ns": 29_538 * S}]):
        write_lines(root / "phases.jsonl", phases)
        seen = replace(observe_run(root, CARD), setup_s=60.0)
        assert (seen.began_ns, seen.lines[0].text) == (0, "charged")
        assert look("log payd", seen)[0].split()[1] == ("1:01.00" if phases else "1:00.00")


def test_difference_between_long_texts_is_always_shown(tmp_path: Path) -> None:
    texts = ["log of sunday evening, written by alice for " + name for name in ("bob", "eve", "bob " * 80)]
    root = run_dir(
        tmp_path / "run",
        CARD.slug,
        "broken",
        {},
        [],
        ledger_payd=[{"kind": "charged", "text": text, "mono_ns": place * S} for place, text in enumerate(texts)],
    )
    shown = [line.text for line in observe_run(root, CARD).lines]
    assert [shown[0][-7:], shown[1][-7:], shown[2][-1]] == ["for bob", "for eve", "…"]


def test_paused_process_is_listed_without_output(batch: BatchObservation) -> None:
    assert look("ps", batch) == ["w1 up pid 77 longest silence 4.0 s"]


def test_records_are_found_by_text_and_by_process(batch: BatchObservation) -> None:
    assert look("find ORDER-1", batch) == [
        "batch 1, 0:00 to 0:05: clean",
        "1:history/w1:1 0:04.00 INFO worker[w1] request sent method=charge cents=5 order=order-1 req=w1-0001",
        "matches: 1, the first at 0:04",
    ]
    assert look("find order", batch)[-1] == "matches: 2, the first at 0:03"
    assert len(look("log payd", batch)) == 1
    assert look("log w1 refund", batch) == ["no lines match 'refund'"]


def test_find_searches_every_batch(batch: BatchObservation) -> None:
    found = look("find order-2", batch, BatchObservation(setup_s=20.0), replace(batch, setup_s=40.0))
    assert found[1].startswith("3:ledger/payd:1 0:43.00 ")
    assert found[2:4] == [
        "matches: 1, the first at 0:43",
        "other batches with matches: 1; the first match of all is at 0:03",
    ]


def test_displayed_reference_pins_the_line(batch: BatchObservation) -> None:
    prompt, _ = prompt_after(batch)
    reference = prompt.execute("log payd")[-1].split()[0]
    prompt.execute(f"pin {reference}")
    assert prompt.execute("pins") == [f"  {reference}  charged order=order-2"]


def test_control_characters_in_records_are_escaped(batch: BatchObservation) -> None:
    colored = replace(batch, lines=(replace(batch.lines[0], text="note=\x1b[31m"),))
    assert look("log payd", colored)[0].endswith("note=\\u001b[31m")


def test_metrics_mark_deviations_from_the_baseline(batch: BatchObservation) -> None:
    prompt, session = prompt_after(batch, batch)
    doubled = replace(batch, counts={"payd charged": 2})
    session.journal.add_batch(BatchResult(3, True, 40.0, 45.0, "FAIL", 1, {}, "/nowhere"), doubled)
    assert [" ".join(line.split()) for line in prompt.execute("metrics charged")] == [
        "metric baseline 0:00 0:00 0:40",
        "payd charged 1 1 1 2 high",
    ]
    assert look("metrics") == ["no metrics yet"]


def test_service_overview_omits_components_that_never_ran(batch: BatchObservation) -> None:
    assert look("service", batch)[-1] == "worker charges orders (w1)"
    with_store = replace(batch, processes=(*batch.processes, replace(batch.processes[0], name="kv1")))
    assert look("service", with_store)[-2:] == ["worker charges orders (w1); calls lock-store", "lock-store kv1"]


def test_actions_are_followed_by_the_next_step() -> None:
    prompt, session = prompt_after()
    session.journal.page(AlertFired("DuplicateCharges", 0.0, 1.0, "duplicate charges: 1"))
    assert prompt.execute("alerts") == ["  FIRING   DuplicateCharges: duplicate charges: 1"]
    for line, suggestion in (("ack", "severity"), ("sev2", "update"), ("update hi", "pin"), ("diagnose A", "worker?")):
        assert suggestion in prompt.execute(line)[0]
    assert prompt.execute("severity 1") == []


def test_invalid_query_is_rejected(batch: BatchObservation) -> None:
    with pytest.raises(UsageError, match=r"'w9' .*payd, w1"):
        look("log w9", batch)
    with pytest.raises(UsageError, match="no results yet"):
        look("ps")


def test_changes_are_listed_with_release_ids() -> None:
    changes = (Change(42.0, "release", "ttl_ms=2000"), Change(71.0, "trainee", "fencing=on (at once)"))
    assert [" ".join(line.split()) for line in format_changes(changes, PLAN)] == [
        f"0:42 release {PLAN.release_id('ttl_ms')} ttl_ms=2000",
        "1:11 you fencing=on (at once)",
    ]
    assert look("changes") == ["no changes"]


def test_causes_and_settings_are_listed_in_the_order_of_the_plan() -> None:
    assert [line.split(maxsplit=1) for line in look("answers")[:-1]] == [
        [letter, answer] for letter, answer in zip("ABCDEFGH", PLAN.choice_texts, strict=True)
    ]
    names = [line.partition("=")[0] for line in look("settings")]
    assert names == [setting.name for setting in PLAN.ordered_settings(CARD)]


@pytest.mark.parametrize(
    ("alias", "command"),
    [
        ("causes", "answers"),
        ("diagnose", "answers"),
        ("Mitigate", "settings"),
        ("logs w1", "log w1"),
        ("grep order", "find order"),
        ("search order", "find order"),
    ],
)
def test_alias_prints_the_same_as_its_command(alias: str, command: str, batch: BatchObservation) -> None:
    assert look(alias, batch) == look(command, batch)


@pytest.mark.preflight
def test_help_lists_every_command_within_80_columns() -> None:
    lines = prompt_after()[0].execute("help")
    assert {line.split()[0] for line in lines if line.startswith("  ")} == {*USAGES, "end", "quit"} - {"shell"}
    assert max(map(len, lines)) < 80


# The words that incident specs use for injected faults.
_TROUBLE = re.compile(
    r"\b(pauses?|stands? still|stops the world|cut( off)?|partition(s|ed)?|hangs?|hung|skew(ed)?|jumps?|is off|2pc)\b"
)


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_no_setting_reveals_the_fault(card: IncidentSpec) -> None:
    """The trainee sees every setting, except those marked `staged`, which shape the fault."""
    told = "\n".join(prompt_after(spec=card)[0].execute("settings"))
    assert not _TROUBLE.findall(told), told


def test_phrase_matches_the_stored_name_of_an_event(tmp_path: Path) -> None:
    root = run_dir(tmp_path / "run", CARD.slug, "broken", {}, [], trace_payd=[{"event": "tax.timeout", "mono_ns": S}])
    batch = observe_run(root, CARD)
    for query in ("log payd tax.timeout", "find TAX.timeout"):
        assert any("tax timeout" in line for line in look(query, batch))
    prompt, session = prompt_after(batch)
    prompt.execute("pin trace/payd tax.timeout")
    assert session.pins == {"1:trace/payd:1": "tax timeout"}
    prompt.execute("unpin trace/payd tax.timeout")
    assert session.pins == {}
