"""The statements of the debrief after a drill."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.model.releases import Decoy
from scenarios.drill.report.debrief.diagnosis import explain_wrong_diagnosis
from scenarios.drill.report.debrief.observed_effects import ObservedEffect, list_observed_effects
from scenarios.drill.report.debrief.score_breakdown import describe_impact
from scenarios.drill.report.debrief.timeline import build_timeline
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.drill.scoring.test_scoring import CURE, log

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
    plan = replace(played.plan, decoys=(Decoy(1, "ttl_ms=900"),))
    played = replace(played, batches=batches, plan=plan, rules_version=1)
    told = [(at_s, text) for at_s, text in build_timeline(played) if "release" in text]
    assert told == [
        (20, "release: ttl_ms=900 (did not cause the incident)"),
        (40, "release: lock=redis (started the incident)"),
    ]


def test_a_wrong_answer_is_explained() -> None:
    retry = next(one for one in CARD.drill.diagnoses if one.id == "client_retry")
    assert explain_wrong_diagnosis(CARD, retry.id) == retry.why_not != ""
    assert explain_wrong_diagnosis(CARD, "") == ""


def test_effect_of_a_change_is_measured_from_adjacent_batches() -> None:
    """Batches begin every 20 s and last 5; the page comes at 42 s."""
    played = log("..✖✖✓✓", (24, "set", "ttl_ms=2000"), (25, "set", "fencing=on"), (90, "set", "lock=raft"))
    assert list_observed_effects(played) == [
        ObservedEffect(("ttl_ms=2000", "fencing=on"), 10, 0),
        ObservedEffect(("lock=raft",), 0, None),
    ]


@pytest.mark.parametrize(
    ("before", "after", "helped"),
    [
        ((7, 1.0), (0, 1.0), True),
        ((0, 0.41), (0, 0.97), True),
        ((0, 1.0), (0, 0.67), False),
        ((65, 1.0), (0, 0.0), False),
        ((0, 0.41), (0, 0.42), None),
        ((3, 1.0), (5, 1.0), False),
        ((3, 1.0), (1, 1.0), True),
        ((None, 1.0), (5, 0.5), None),
        ((3, 1.0), (None, 1.0), None),
    ],
)
def test_change_helps_only_if_it_keeps_serving_requests(
    before: tuple[int | None, float], after: tuple[int | None, float], helped: bool | None
) -> None:
    assert ObservedEffect(("c=1",), before[0], after[0], before[1], after[1]).helped is helped


def test_delayed_mitigation_is_measured_once_it_takes_effect() -> None:
    """Batches begin every 20 s. A repair that starts at 55 s is finished at 65 s."""
    played = log("..✖✖✓✓", (13, "set", "repair=yes"))
    crew = replace(played.actions[0], delayed_until_s=65.0)
    assert [one.violations_after for one in list_observed_effects(played)] == [10]
    assert [one.violations_after for one in list_observed_effects(replace(played, actions=(crew,)))] == [0]


def test_repeated_alert_is_listed_once_until_a_clean_batch() -> None:
    played = log("..✖✖✓✖")
    again = tuple(replace(played.alerts[0], at_s=at_s) for at_s in (42.0, 62.0, 102.0))
    assert [at_s for at_s, text in build_timeline(replace(played, alerts=again)) if text.startswith("PAGE")] == [
        42.0,
        102.0,
    ]


def test_effect_of_an_earlier_change_is_not_attributed_to_a_later_one() -> None:
    """The fix applies to the batch at 80 s, and the second change is made while that batch runs."""
    played = log("..✖✖✓✓", (25, "set", "fencing=on"), (40, "set", "lock=raft"))
    assert list_observed_effects(played) == [
        ObservedEffect(("fencing=on",), 10, 0),
        ObservedEffect(("lock=raft",), 0, 0),
    ]


@pytest.mark.parametrize(
    ("verdicts", "expected"),
    [
        ("..✖✖✓✓", "20 violations; no batch with impact started more than 20 s after the page"),
        ("..✖✖✖✓✓", "30 violations; batches that started more than 20 s after the page account for 10 violations"),
        (
            "..✖✖✓",
            "20 violations; no batch with impact started more than 20 s after the page; no recovery was confirmed",
        ),
        ("....!!", "no request batch could be scored during the incident"),
        ("..", "not measured: the drill ended before the incident's first batch of requests did"),
        ("..✓✓", "none in the scored batches"),
    ],
)
def test_impact_is_split_at_the_target_time_of_rules_1(verdicts: str, expected: str) -> None:
    played = log(verdicts, *CURE)
    score = score_drill(played)
    stored = replace(CARD.drill, target_ack_s=20.0)
    assert describe_impact(replace(played, rules_version=1), score, stored) == expected


def test_late_impact_is_reported_even_if_its_scored_share_rounds_to_zero() -> None:
    played = replace(log(f"..{'✖' * 11}✓✓", *CURE), unmitigated_violations=100_000)
    score = score_drill(played)
    assert score.impact.late_relative_impact == 0
    assert describe_impact(played, score, CARD.drill).endswith("account for 10 violations")
