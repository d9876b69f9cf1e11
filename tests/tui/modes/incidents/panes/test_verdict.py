"""The verdict pane: violations, conditions and metrics."""

from msgspec.structs import replace

from scenarios.records.outcome import ViolationSummary
from tests.tui.builders import with_fields
from tests.tui.modes.incidents.panes.test_panes import OVER, UIS, VIEWS, text_of


def test_verdict_shows_records_and_coverage() -> None:
    lines = text_of("incident_verdict", OVER, with_fields(UIS["run"], violation_index=1))
    assert lines[0].startswith(" broken FAIL  10 violations   10 × duplicate charge")
    assert sum(line.startswith(" ✓ ") for line in lines) == 2
    assert any(line.startswith("▸✖ ") and "ledger/payd.jsonl:" in line for line in lines)
    assert "! payd ended with 1" in "\n".join(text_of("incident_verdict", VIEWS["error"]))


def test_metrics_are_complete_or_omitted() -> None:
    whole = text_of("incident_verdict", OVER)[0]
    for width in range(60, len(whole) + 2):
        cut = text_of("incident_verdict", OVER, width=width)[0]
        assert whole.startswith(cut)
        assert cut == whole or whole[len(cut) :].startswith("   ")


def test_rule_names_are_complete_or_counted() -> None:
    run = OVER.runs["broken"]
    assert run.outcome is not None
    violations = replace(run.outcome.violations, by_rule={"removed_alive": 2, "lost_write": 67})
    view = replace(
        OVER, runs={**OVER.runs, "broken": replace(run, outcome=replace(run.outcome, violations=violations))}
    )
    heads = {width: text_of("incident_verdict", view, width=width)[0].rstrip() for width in (200, 60, 30)}
    assert "67 × lost write, 2 × removed alive" in heads[200]
    assert "   67 × lost write +1   " in heads[60]
    assert heads[30].endswith("violations")


def test_large_numbers_match_the_verdict_format() -> None:
    run = OVER.runs["broken"]
    assert run.outcome is not None
    outcome = replace(
        run.outcome,
        violations=ViolationSummary(2_015, {"mailed_twice": 2_015}, ()),
        metrics={"mails": 4_035.0, "rate": 7.5},
    )
    view = replace(OVER, runs={**OVER.runs, "broken": replace(run, outcome=outcome)})
    assert (
        text_of("incident_verdict", view)[0].rstrip()
        == " broken FAIL  2,015 violations   2,015 × mailed twice   mails 4,035   rate 7.5"
    )


def test_placeholder_before_the_verdict_is_complete() -> None:
    told = text_of("incident_verdict", VIEWS["going"], width=54, height=4)
    assert " ".join(" ".join(told).split()).endswith("the verdict is computed from the records after the run")


def test_conditions_are_complete_or_counted() -> None:
    run = OVER.runs["broken"]
    assert run.outcome is not None
    long = "a node that really died was suspected by all others within four seconds"
    outcome = replace(
        run.outcome,
        verdict="PASS",
        violations=ViolationSummary(0, {}, ()),
        coverage={"it was cut": True, "it was slow": True, long: False},
    )
    view = replace(OVER, runs={"broken": replace(run, outcome=outcome)})
    for height in (4, 5, 6):
        told = text_of("incident_verdict", view, width=60, height=height)
        assert long in " ".join(" ".join(told).split())
        assert len(told) <= height
    assert [line.strip() for line in text_of("incident_verdict", view, width=60, height=4)][-1] == "✓ 2 more"
    assert [line.split()[0] for line in text_of("incident_verdict", view, width=60, height=5)[1:]] == [
        "✓",
        "✓",
        "✗",
        "within",
    ]


def test_violations_wrap_in_a_narrow_pane() -> None:
    run = OVER.runs["broken"]
    assert run.outcome is not None
    long = "order-937: america confirmed it, and the warehouse has no unit left for it"
    evidence = tuple(replace(one, text=long) for one in run.outcome.violations.evidence)
    outcome = replace(run.outcome, violations=replace(run.outcome.violations, evidence=evidence))
    view = replace(OVER, runs={**OVER.runs, "broken": replace(run, outcome=outcome)})
    for finding in (0, 1, len(evidence) - 1):
        told = text_of("incident_verdict", view, with_fields(UIS["run"], violation_index=finding), width=60, height=4)
        assert long in " ".join(" ".join(told).split())
        assert len(told) <= 4
    for height in range(5, 12):
        told = " ".join(" ".join(text_of("incident_verdict", view, UIS["run"], width=60, height=height)).split())
        assert told.count("✖") == told.count(long) > 0, "the others, too"
        assert "…" not in told
