"""The debrief and the post-mortem after a drill."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.debrief import (
    ObservedEffect,
    build_timeline,
    describe_impact,
    explain_wrong_diagnosis,
    measure_effects,
    render_postmortem,
)
from scenarios.drill.history import FORMAT, SavedDrill
from scenarios.drill.plan import Release
from scenarios.drill.scoring import score_drill
from tests.scenarios.drill.test_scoring import CURE, log

CARD = load_incident("stale-lock-holder").spec


def test_timeline_lists_pages_batches_and_actions_in_order() -> None:
    told = build_timeline(log("..✖✖✓✓", *CURE))
    assert [at_s for at_s, _ in told] == sorted(at_s for at_s, _ in told)
    assert [text for _, text in told][2:6] == [
        "PAGE PaidMoreThanOnce: ",
        "batch 2: 10 violations",
        "ack",
        "pin history/w1",
    ]


def test_triggering_and_harmless_releases_are_both_listed() -> None:
    """Batches begin every 20 s. The trainee's own setting change is an action, not a release."""
    settings = (
        {"lock": "raft"},
        {"lock": "raft", "ttl_ms": "900"},
        {"lock": "redis", "ttl_ms": "900"},
        {"lock": "raft", "ttl_ms": "900"},
    )
    played = log("..✖✓", (4, "set", "lock=raft"))
    batches = tuple(replace(batch, settings=toggles) for batch, toggles in zip(played.batches, settings, strict=True))
    plan = replace(played.plan, releases=(Release(1, "ttl_ms=900"),))
    told = [
        (at_s, text) for at_s, text in build_timeline(replace(played, batches=batches, plan=plan)) if "release" in text
    ]
    assert told == [
        (20, "release: ttl_ms=900 (unrelated to the incident)"),
        (40, "release: lock=redis (triggered the incident)"),
    ]


def test_post_mortem_has_the_metrics_and_leaves_the_analysis_blank() -> None:
    played = log("..✖✖✓✓", *CURE)
    text = render_postmortem(SavedDrill(FORMAT, 0.0, True, played, score_drill(played, CARD.drill)), CARD)
    assert "20 violations in 2 batches" in text
    assert f"- [x] `fencing=on`: {next(one.help for one in CARD.settings if one.name == 'fencing')}" in text
    assert "remediation is outstanding" in text
    assert text.count("TODO") == 3
    assert "Incorrect diagnosis" not in text


def test_impact_includes_only_scored_batches() -> None:
    played = log("..✖✖✖")
    played = replace(played, batches=(*played.batches[:-1], replace(played.batches[-1], host_overloaded=True)))
    assert "- 20 violations in 2 batches." in render_postmortem(
        SavedDrill(FORMAT, 0.0, True, played, score_drill(played, CARD.drill)), CARD
    )


def test_a_wrong_answer_is_explained() -> None:
    retry = next(one for one in CARD.drill.diagnoses if one.id == "client_retry")
    assert explain_wrong_diagnosis(CARD, retry.id) == retry.why_not != ""
    assert explain_wrong_diagnosis(CARD, "") == ""
    wrong = log("..✖✖✓✓", (3, "diagnose", retry.text))
    text = render_postmortem(SavedDrill(FORMAT, 0.0, True, wrong, score_drill(wrong, CARD.drill)), CARD)
    assert f"Incorrect diagnosis submitted: {retry.text}. ({retry.why_not})" in text


def test_effect_of_a_change_is_measured_from_adjacent_batches() -> None:
    """Batches begin every 20 s and last 5; the page comes at 42 s."""
    played = log("..✖✖✓✓", (24, "set", "ttl_ms=2000"), (25, "set", "fencing=on"), (90, "set", "lock=raft"))
    assert measure_effects(played) == [
        ObservedEffect(("ttl_ms=2000", "fencing=on"), 10, 0),
        ObservedEffect(("lock=raft",), 0, None),
    ]


@pytest.mark.parametrize(
    ("before", "after", "told", "helped"),
    [
        ((7, 1.0), (0, 1.0), "7 → 0 violations", True),
        ((0, 0.41), (0, 0.97), "0 → 0 violations, 41% → 97% served", True),
        ((0, 1.0), (0, 0.67), "0 → 0 violations, 100% → 67% served", False),
        ((65, 1.0), (0, 0.0), "65 → 0 violations, 100% → 0% served", False),
        ((0, 0.41), (0, 0.42), "0 → 0 violations, 41% → 42% served", None),
        ((3, 1.0), (5, 1.0), "3 → 5 violations", False),
        ((3, 1.0), (1, 1.0), "3 → 1 violation", True),
        ((None, 1.0), (5, 0.5), "5 violations afterwards, 50% served", None),
        ((3, 1.0), (None, 1.0), "effect unknown: no requests ran after the change", None),
    ],
)
def test_throughput_is_shown_when_violations_do_not_reflect_it(
    before: tuple[int | None, float], after: tuple[int | None, float], told: str, helped: bool | None
) -> None:
    one = ObservedEffect(("c=1",), before[0], after[0], before[1], after[1])
    assert (one.description, one.helped) == (told, helped)


def test_delayed_mitigation_is_measured_once_it_takes_effect() -> None:
    """Batches begin every 20 s. A repair that starts at 55 s is finished at 65 s."""
    played = log("..✖✖✓✓", (13, "set", "repair=yes"))
    crew = replace(played.actions[0], delayed_until_s=65.0)
    assert [one.after for one in measure_effects(played)] == [10]
    assert [one.after for one in measure_effects(replace(played, actions=(crew,)))] == [0]


def test_post_mortem_begins_with_the_trainees_summary() -> None:
    played = log("..✖✖✓✓", *CURE, (26, "note", "w1 slept with the lock"))
    assert "## Summary\n\nw1 slept with the lock\n" in render_postmortem(
        SavedDrill(FORMAT, 0.0, True, played, score_drill(played, CARD.drill)), CARD
    )


def test_repeated_alert_is_listed_once_until_a_clean_batch() -> None:
    played = log("..✖✖✓✖")
    again = tuple(replace(played.alerts[0], at_s=at_s) for at_s in (42.0, 62.0, 102.0))
    assert [at_s for at_s, text in build_timeline(replace(played, alerts=again)) if text.startswith("PAGE")] == [
        42.0,
        102.0,
    ]


def test_customer_impact_shows_its_scored_share() -> None:
    """Two drills with similar violation counts can score differently, depending on when their batches began."""

    def told(verdicts: str) -> str:
        played = log(verdicts, *CURE)
        return describe_impact(played, score_drill(played, CARD.drill), CARD.drill)

    assert (
        told("..✖✖✓✓")
        == "20 violations; no penalty, because the affected request batches started before the ack target time (20 s)"
    )
    assert (
        told("..✖✖✖✓✓") == "30 violations; the request batches that started after the ack target time (20 s) "
        "had 33% of the impact expected without mitigation"
    )
    assert told("..✖") == "10 violations; the drill ended too early to score the impact"
    assert told("....!!") == "no request batch produced a valid result during the incident"
    assert told("..✓✓") == "0 violations"
