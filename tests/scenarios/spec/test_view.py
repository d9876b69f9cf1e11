"""The `[view]` table of an incident spec: validation, field lookup and comparisons."""

from pathlib import Path

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.catalog import load_specs
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parser import parse_spec
from scenarios.spec.sources import evaluate_test, parse_source, record_field
from scenarios.spec.view import Column
from scenarios.spec.view_matching import meets_conditions, parse_show

pytestmark = pytest.mark.exhaustive

ROOT = Path(scenarios.__file__).parent / "incidents"
TEXT = (ROOT / "election/stale_lock_holder/incident.toml").read_text(encoding="utf-8")
RACKS = (ROOT / "membership/seed_bootstrap/incident.toml").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        (
            'source = "ledger/payd:charged"\nshow',
            'source = "payd"\nshow',
            "view.column[2].source: invalid record source",
        ),
        (
            'source = "ledger/payd:charged"\nshow',
            'source = "ledger/payed:charged"\nshow',
            "view.column[2].source: invalid record source",
        ),
        (
            'show = "caller"',
            'show = "sum of all"',
            "view.column[2].show: expected 'count', 'sum FIELD', 'each FIELD', 'words FIELD', "
            "'repeats FIELD …' or a field",
        ),
        (
            'source = "ledger/payd:charged"\nshow = "caller"',
            'source = "ledger:charged"\nshow = "each caller"',
            "view.column[2].source: must name a process",
        ),
        ('bad = "> 1"', 'bad = "much"', "view.column[3].bad: expected a comparison such as '> 1', not 'much'"),
        (
            'rows = "order"',
            'rows = "order"\ntexts = "charge"',
            "view.texts: 'charge' is not the title of a column (did you mean 'charges'?)",
        ),
        ('rows = "order"', "", "view.column[0].row: required unless view.rows is set"),
        ('bad = "> 1"', 'same_as = "charge"', "view.column[3].same_as: 'charge' is not the title of another column"),
        ('process = "w1"\nopens', 'process = "w9"\nopens', "window.process: unknown process 'w9'"),
        (
            "[window]",
            '[[view.curve]]\ntitle = "c"\nsource = "ledger/payd:charged"\nshow = "cents"\nfull = 0\n[window]',
            "view.curve[0].full: expected",
        ),
        (
            "[window]",
            '[[view.curve]]\ntitle = "c"\nsource = "ledger/payd:charged"\nshow = "cents"\nfull = 1\nby = "x"\n[window]',
            "view.curve[0].by: requires `show` to be 'count', not 'cents'",
        ),
        (
            "[window]",
            '[[view.curve]]\ntitle = "c"\nsource = "payd"\nshow = "cents"\nfull = 1\n[window]',
            "view.curve[0].source: invalid record source",
        ),
        ('closes = "history/w1:invoke"', 'closes = "invoke"', "window.closes: invalid record source"),
    ],
)
def test_invalid_view_error_names_the_key(old: str, new: str, said: str) -> None:
    assert old in TEXT
    with pytest.raises(UsageError) as caught:
        parse_spec(TEXT.replace(old, new, 1), "f")
    assert said in str(caught.value)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('"rack 1" = ["db1"', '"rack 1" = ["db0"', "view.racks.rack 1: unknown process 'db0'"),
        (
            'source = "trace:store.up"',
            'source = "store.up"',
            "view.column[0].stage[2].source: invalid record source",
        ),
        pytest.param(
            'text = "serving"',
            f'text = "{"{node}" * 101}"',
            "view.column[0].stage[2].text: expected at most 100 placeholders",
            id="too many placeholders",
        ),
        (
            'title = "state"',
            'title = "state"\nsource = "trace:store.up"',
            "view.column[0]: set either the `source` key or the `stage` key, but not both",
        ),
    ],
)
def test_invalid_stage_and_place_errors_name_the_key(old: str, new: str, said: str) -> None:
    assert old in RACKS
    with pytest.raises(UsageError) as caught:
        parse_spec(RACKS.replace(old, new, 1), "f")
    assert said in str(caught.value)


@pytest.mark.preflight
def test_every_implemented_incident_has_a_view() -> None:
    assert [card.slug for card in load_specs() if not card.view.column and not card.view.counter] == []


@pytest.mark.parametrize(
    ("test", "value", "expected"),
    [
        ("> 1", 2, True),
        ("> 1", 1, False),
        (">= 1", "1", True),
        ("== w1", "w1", True),
        ("!= w1", "w2", True),
        ("> 1", "w1", False),
        ("== w1", ["w1"], True),
        ("== w1", ["w1", "w2"], False),
        ("== no seed", "no seed", True),
        ("", 9, False),
    ],
)
def test_numbers_are_compared_as_numbers(test: str, value: object, expected: bool) -> None:
    assert evaluate_test(test, value) is expected


def test_field_is_found_in_the_record_or_its_payload() -> None:
    history = {"type": "ok", "f": "charge", "value": {"order": "o-1", "cents": 7}}
    assert record_field(history, "order") == "o-1"
    assert record_field(history, "f") == "charge"
    assert record_field({"type": "ok", "value": {"key": "k", "value": "v"}}, "value") == "v"
    assert record_field({"type": "ok", "value": "v"}, "value") == "v"
    assert record_field(history, "nothing") is None
    assert meets_conditions(Column(title="t", of="history:ok", where={"f": "charge", "cents": "7"}), history)
    assert not meets_conditions(Column(title="t", of="history:ok", where={"f": "refund"}), history)
    visit = {"type": "ok", "f": "buy", "time": 17, "value": {"time": "first"}}
    assert meets_conditions(Column(title="t", of="history:ok", where={"f": "buy", "time": "first"}), visit)
    assert not meets_conditions(Column(title="t", of="history:ok", where={"f": "buy", "time": "again"}), visit)


def test_source_matches_only_its_files() -> None:
    assert parse_source("ledger/payd:charged").matches_file("ledger/payd.jsonl")
    assert not parse_source("ledger/payd:charged").matches_file("ledger/mail.jsonl")
    assert parse_source("trace:lock.acquired").matches_file("trace/w2.jsonl")
    assert [
        parse_show(Column(title="", of="", show=show)) for show in ("count", "sum cents", "repeats job batch", "caller")
    ] == [
        ("count", ""),
        ("sum", "cents"),
        ("repeats", "job batch"),
        ("newest", "caller"),
    ]


# These totals have a threshold, but no single expected value.
BOUNDS = {"reported user count (actual 60000)", "failed probes"}


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.scenario.slug)
def test_total_with_an_expected_value_shows_it(card: IncidentSpec) -> None:
    """A first-time reader of "refunds 43 → 40" cannot know that 40 are expected."""
    totals = {counter.title: counter.bad.split() for counter in card.view.counter if counter.title not in BOUNDS}
    due = {
        title: bad[1]
        for title, bad in totals.items()
        if bad[:1] in (["<"], [">"]) and bad[1].isdecimal() and bad[1] != "0"
    }
    assert [title for title, number in due.items() if number not in title] == []
