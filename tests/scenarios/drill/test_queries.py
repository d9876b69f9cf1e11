"""The on-call console's queries, on synthetic records of a batch."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.completion import USAGES
from scenarios.drill.observations import BatchObservation, Change
from scenarios.drill.observer import observe_run
from scenarios.drill.plan import plan_incident_drill
from scenarios.drill.queries import run_query
from scenarios.spec.model import IncidentSpec
from tests.scenarios.run_dirs import write_lines
from tests.scenarios.synthetic_runs import run_dir

CARD = load_incident("stale-lock-holder").spec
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
        history_w1=[{"type": "invoke", "f": "charge", "time": 5 * S, "value": {"order": "order-1", "cents": 5}}],
        ledger_payd=[{"kind": "charged", "order": "order-2", "mono_ns": 4 * S}],
        trace_payd=[
            {"event": "raft.plan", "version": 1, "mono_ns": 4 * S},
            {"event": "clock.skewed", "skew_ms": 9, "mono_ns": 4 * S},
        ],
    )
    write_lines(root / "phases.jsonl", [{"phase": "running", "mono_ns": S}, {"phase": "ending", "mono_ns": 7 * S}])
    return observe_run(root, CARD)


def look(text: str, batch: BatchObservation | None) -> list[str]:
    found = run_query(text, CARD, PLAN, CARD.variant_settings("broken"), batch)
    assert found is not None
    return found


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
        assert look("log payd", seen)[0].split()[0] == ("61.00" if phases else "60.00")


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
    assert [" ".join(line.split()) for line in look("ps", batch)] == ["w1 up pid 77 longest silence 4.0 s"]


def test_records_are_found_by_text_and_by_process(batch: BatchObservation) -> None:
    assert [" ".join(line.split()) for line in look("find ORDER-1", batch)] == [
        "4.00 s w1 request sent f=charge cents=5 order=order-1"
    ]
    assert len(look("find order", batch)) == 2
    assert len(look("log payd", batch)) == 1
    assert look("log w1 refund", batch) == ["  no lines match 'refund'"]


def test_invalid_query_is_rejected(batch: BatchObservation) -> None:
    with pytest.raises(UsageError, match=r"'w9' .*payd, w1"):
        look("log w9", batch)
    with pytest.raises(UsageError, match="no request batch has completed"):
        look("ps", None)


def test_changes_are_listed() -> None:
    changes = (Change(42.0, "release", "ttl_ms=2000"), Change(71.0, "trainee", "fencing=on (at once)"))
    found = run_query("changes", CARD, PLAN, {}, None, changes) or []
    assert [" ".join(line.split()) for line in found] == ["42 s release ttl_ms=2000", "71 s you fencing=on (at once)"]
    assert look("changes", None) == ["  no changes"]


def test_answers_and_settings_are_listed_and_actions_are_not_handled() -> None:
    assert [line.split(maxsplit=1) for line in look("answers", None)] == [
        [letter, answer] for letter, answer in zip("ABCDEFGH", PLAN.choice_texts, strict=True)
    ]
    assert len(look("settings", None)) == len(CARD.settings)
    assert run_query("take", CARD, PLAN, {}, None) is None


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


def test_help_lists_every_command_within_80_columns() -> None:
    lines = look("help", None)
    assert {line.split()[0] for line in lines if line.startswith("  ")} == {*USAGES, "quit"}
    assert max(map(len, lines)) < 80


# The words that incident specs use for injected faults.
_TROUBLE = re.compile(
    r"\b(pauses?|stands? still|stops the world|cut( off)?|partition(s|ed)?|hangs?|hung|skew(ed)?|jumps?|is off|2pc)\b"
)


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_no_setting_reveals_the_fault(card: IncidentSpec) -> None:
    """The trainee sees every setting, except those marked `staged`, which shape the fault."""
    told = "\n".join(
        run_query(
            "settings", card, plan_incident_drill(card, load_specs(), 7, 2), card.variant_settings("broken"), None
        )
        or ()
    )
    assert not _TROUBLE.findall(told), told
