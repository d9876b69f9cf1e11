"""The statements of a post-mortem, checked against the values in the drill's log.

Batches start every 20 s and last 5 s. The page comes at 43 s, and an impacted batch has 17 violations for 15 orders.
"""

import re

import pytest
from msgspec.structs import replace

from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.ground_truth import EvidenceExample, GroundTruth
from scenarios.drill.model.log import Pause, Remark
from scenarios.drill.model.plan import LAB
from scenarios.drill.model.releases import Decoy
from scenarios.drill.report.debrief.change_notes import look_up_rating
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.report.postmortem.action_items import PostmortemItem, list_action_items
from scenarios.drill.report.postmortem.facts import IncidentFacts
from scenarios.drill.saved.saved_drill import FORMAT, SavedDrill
from scenarios.drill.scoring.effects import read_shipped
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.scorer import score_drill
from scenarios.spec.drill import ActionItem, DrillSpec
from tests.scenarios.drill.evaluation.simulation import simulate
from tests.scenarios.drill.evaluation.strategies import STRATEGIES
from tests.scenarios.drill.saved_drills import FAULT, GOOD_RESPONSE, RIGHT, build_drill, with_log

pytestmark = pytest.mark.exhaustive


def sections(drill: SavedDrill) -> dict[str, str]:
    """Render a post-mortem and split it by heading. The key "" is the header."""
    assert drill.spec is not None
    header, *rest = re.split(r"^## (.*)\n", render_postmortem(drill, drill.spec), flags=re.MULTILINE)
    return {"": header, **dict(zip(rest[::2], rest[1::2], strict=True))}


def rows(section: str) -> list[tuple[str, ...]]:
    return [tuple(line[2:-2].split(" | ")) for line in section.splitlines() if line.startswith("|")][2:]


def follow_ups(drill: SavedDrill) -> list[PostmortemItem]:
    assert drill.spec is not None
    return list_action_items(IncidentFacts(drill, drill.spec))


def with_spec(drill: SavedDrill, **fields: object) -> SavedDrill:
    assert drill.spec is not None
    return replace(drill, spec=replace(drill.spec, drill=replace(drill.spec.drill, **fields)))


def test_resolved_incident_has_its_impact_trigger_detection_and_times() -> None:
    found = sections(build_drill("..✖✖✓✓", *GOOD_RESPONSE, trainee="Ann"))
    assert "**Responder:** Ann\n- **Status:** resolved" in found[""]
    assert (
        "- Total: 30 orders charged twice\n- Duration: 25 s, from T−0:03 to T+0:22 (measured in whole"
        in found["Impact"]
    )
    assert f"- T−0:02: {FAULT}\n- The same faults recurred in batches 4–6" in found["Trigger"]
    assert "CustomerErrors fired: errors: 15\n- Time to detect: 3 s after" in found["Detection"]
    assert [result.removesuffix(" after the page") for _, result in rows(found["Response times"])] == [
        "6 s",
        "8 s",
        "10 s",
        "15 s",
        "25 s",
        "1 min 10 s",
    ]
    assert "violation" not in "".join(found.values())


def test_timeline_merges_similar_batches_and_lists_the_response() -> None:
    assert [
        row for row in rows(sections(build_drill("..✖✖✓✓", *GOOD_RESPONSE))["Timeline"]) if "Diagnosis" not in row[1]
    ] == [
        ("T−0:43", "Batches 1–2 (until T−0:18): normal operation"),
        ("T−0:03", "Batches 3–4 (until T+0:22): 30 orders charged twice"),
        ("T−0:02", f"Fault: {FAULT}"),
        ("T+0:00", "Alert CustomerErrors fired: errors: 15"),
        ("T+0:06", "Page acknowledged"),
        ("T+0:08", "Severity set to SEV1"),
        ("T+0:10", "Status update: “Investigating”"),
        ("T+0:25", "Set fencing=on"),
        ("T+0:37", "Batches 5–6 (until T+1:02): no impact"),
        ("T+1:02", "Recovery confirmed by 2 consecutive clean batches"),
        ("T+1:10", "Incident resolved"),
    ]


@pytest.mark.parametrize(
    ("pattern", "status", "is_ongoing"),
    [
        ("..✖✖✖", "ongoing", True),
        ("..✖✓✓✖", "ongoing", True),
        ("..✖½½", "ongoing", True),
        ("..✖✖✓", "recovery not confirmed", False),
        ("..✖✓✓", "recovered, but not marked as resolved", False),
    ],
)
def test_status_follows_the_last_batches(pattern: str, status: str, is_ongoing: bool) -> None:
    found = sections(build_drill(pattern, (10, Verb.RESOLVE, "")))
    assert f"**Status:** {status}\n" in found[""]
    assert ("still ongoing" in found["Impact"]) is is_ongoing
    assert dict(rows(found["Response times"]))["Time to resolve"] == "not reached"
    assert "Attempt to resolve rejected" in found["Timeline"]


def test_unserved_requests_and_invalid_batches_are_stated() -> None:
    impact = sections(build_drill("..✖!½"))["Impact"]
    assert "Total: 15 orders charged twice, only 50% of requests served in the worst batch" in impact
    assert "Extent: 2 of 2 scored batches of requests since the incident began (batches 3, 5)" in impact
    assert "Not counted: 1 run without a valid result (batch 4)" in impact


def test_detection_counts_from_an_unmeasured_batch_that_precedes_the_impact() -> None:
    found = sections(build_drill("..!✖"))
    assert "3 s after the start of an affected batch with no valid result (batch 3)" in found["Detection"]
    assert "excludes 1 run" in found["Summary"]


def test_violations_outside_the_business_unit_are_not_reported_as_no_impact() -> None:
    drill = build_drill("..✖")
    *baseline, batch = drill.log.batches
    drill = with_log(drill, batches=(*baseline, replace(batch, truth=GroundTruth(impact=0))))
    assert "Total: 17 correctness failures" in sections(drill)["Impact"]


def test_drill_without_business_units_is_reported_in_violations() -> None:
    drill = build_drill("..✖✖✓✓", GOOD_RESPONSE[0], GOOD_RESPONSE[-2])
    old = with_log(
        drill, rules_version=1, batches=tuple(replace(batch, truth=GroundTruth()) for batch in drill.log.batches)
    )
    found = sections(old)
    assert "Total: 34 violations" in found["Impact"]
    assert "severity" not in found["Response times"]
    assert dict(rows(found["Response times"]))["Time to mitigate"] == "25 s after the page"


def test_misdiagnosis_is_separate_from_the_root_cause() -> None:
    drill = build_drill("..✖✖", (5, Verb.DIAGNOSE, RIGHT), (9, Verb.DIAGNOSE, "client_retry"))
    assert drill.spec is not None
    found = sections(drill)
    why_not = next(item.why_not for item in drill.spec.drill.diagnoses if item.id == "client_retry")
    assert found["Root cause"].strip().startswith(drill.log.plan.root_cause)
    assert f"incorrect: client_retry. Why it is ruled out: {why_not}" in found["Root cause"]
    assert dict(rows(found["Response times"]))["Time to the correct diagnosis"] == "not reached"


def test_drill_interrupted_before_the_incident_claims_no_cause_or_impact() -> None:
    found = sections(replace(build_drill(".."), ended=False))
    assert list(found) == ["", "Summary", "Timeline"]
    assert "not observed (the drill was interrupted)" in found[""]


def test_incident_without_an_alert_has_no_response_times() -> None:
    drill = with_spec(build_drill("..½½"), action_items=())
    found = sections(drill)
    assert "No alert fired" in found["Detection"]
    assert "Response times" not in found
    assert "detect" in [item.kind for item in follow_ups(drill)]


def test_instructor_pause_is_excluded_from_response_times_and_fault_is_listed() -> None:
    drill = build_drill("..✖✖✓✓", *GOOD_RESPONSE)
    found = sections(with_log(drill, pauses=(Pause(44.0, 48.0),), remarks=(Remark(50.0, "inject", "pause payd 3s"),)))
    assert dict(rows(found["Response times"]))["Time to acknowledge"] == "2 s after the page"
    assert "T+0:07: the instructor injected an additional fault: pause payd 3s" in found["Trigger"]
    assert "Not comparable" in found["Drill score"]


def test_triggering_releases_are_named_with_their_ids() -> None:
    drill = build_drill("..✖✖", slug="hll-bad-merge")
    before, after = (batch.settings for batch in drill.log.batches[1:3])
    changed = [f"{name}={value}" for name, value in after.items() if before[name] != value]
    changed = [
        setting for setting in changed if drill.log.plan.release_id(setting) in drill.log.plan.trigger_release_ids
    ]
    assert changed
    trigger = sections(drill)["Trigger"]
    assert all(f"{drill.log.plan.release_id(setting)}: {setting}" in trigger for setting in changed)
    assert trigger.count("rel-") == len(changed)


def test_score_table_adds_up_to_the_total() -> None:
    drill = build_drill("..✖✖✓✓", (1, Verb.HINT, "x"), (2, Verb.MITIGATE, "watchdog=on"), *GOOD_RESPONSE[2:])
    points = [float(cell.split()[0].replace("−", "-")) for _, cell, _ in rows(sections(drill)["Drill score"])]
    assert min(points) < 0
    assert round(sum(points)) == drill.score.total


def test_minimal_spec_gives_no_empty_statement() -> None:
    drill = build_drill("..✖✖")
    assert drill.spec is not None
    minimal = replace(drill.spec, drill=DrillSpec(diagnoses=drill.spec.drill.diagnoses))
    found = sections(replace(drill, spec=minimal, effects=None))
    assert "Lessons learned" not in found
    assert "Key signal" not in found["Root cause"]


# ---- action items


@pytest.mark.parametrize(
    ("values", "done"), [(("on",), True), ((), False), (("on", "off"), False), (("on", "off", "on"), True)]
)
def test_item_is_done_only_if_its_setting_is_still_in_effect(values: tuple[str, ...], done: bool) -> None:
    drill = build_drill("..✖✖", *((at_s, Verb.MITIGATE, f"fencing={value}") for at_s, value in enumerate(values)))
    assert [item.done for item in follow_ups(drill) if "fencing=" in item.text] == [done]


def test_needless_change_is_to_be_reverted() -> None:
    drill = build_drill("..✖✖✓✓", (2, Verb.MITIGATE, "watchdog=on"), *GOOD_RESPONSE)
    (item,) = (item for item in follow_ups(drill) if "watchdog" in item.text)
    assert (item.done, item.text.split()[0]) == (False, "Revert")


def test_rollback_that_worsens_the_impact_is_not_listed_as_done() -> None:
    drill = build_drill("..✖✖½", (25, Verb.MITIGATE, "merge=checked"), slug="hll-bad-merge")
    assert {item.done for item in follow_ups(drill) if "merge=checked" in item.text} == {False}


def test_rolled_back_decoy_release_is_to_be_reconsidered() -> None:
    drill = build_drill("..✖✖", (10, Verb.MITIGATE, "ttl_ms=1000"))
    batches = list(drill.log.batches)
    batches[1:3] = (replace(batch, settings=batch.settings | {"ttl_ms": "2000"}) for batch in batches[1:3])
    drill = with_log(drill, plan=replace(drill.log.plan, decoys=(Decoy(2, "ttl_ms=2000"),)), batches=tuple(batches))
    assert [(item.done, "ttl_ms=2000" in item.text) for item in follow_ups(drill) if "ttl_ms" in item.text] == [
        (False, True)
    ]


def test_setting_from_a_release_completes_an_item() -> None:
    drill = with_spec(build_drill("..✖✖"), action_items=(ActionItem(text="Renew locks", settings=("watchdog=on",)),))
    drill = with_log(drill, plan=replace(drill.log.plan, decoys=(Decoy(2, "watchdog=on"),)))
    assert follow_ups(drill)[0].done


def test_other_value_that_is_a_measured_fix_completes_an_item() -> None:
    drill = build_drill("..✖✖✓✓", (25, Verb.MITIGATE, "inventory=cp"), slug="pn-counter-oversell")
    drill = with_spec(drill, action_items=(ActionItem(text="Bound the stock", settings=("inventory=bounded",)),))
    assert [(item.done, item.settings) for item in follow_ups(drill) if item.settings] == [(True, ("inventory=cp",))]


@pytest.mark.parametrize(
    "fields",
    [
        {"action_items": (ActionItem(text="Check headers", settings=("merge=checked",)),)},
        {"action_items": (), "fixing_actions": ("Check headers (merge=checked)",)},
    ],
    ids=["action item", "released spec"],
)
def test_recommended_setting_that_is_harmful_alone_is_explained(fields: dict[str, object]) -> None:
    drill = with_spec(build_drill("..✖✖", slug="hll-bad-merge"), **fields)
    assert drill.effects is not None
    assert look_up_rating(drill.effects, "merge=checked")[0] is Rating.WORSENS
    (item,) = (item for item in follow_ups(drill) if "merge=checked" in item.settings)
    assert "On its own, merge=checked worsens the impact" in item.text
    assert all(setting in item.text for setting in drill.effects.minimal_fix)


def test_setting_that_is_harmful_alone_but_worked_in_the_drill_is_explained() -> None:
    found = sections(build_drill("..✖✖✓✓", (25, Verb.MITIGATE, "merge=checked"), slug="hll-bad-merge"))
    assert "with this drill's other settings" in found["What was tried"]
    assert "because of the other settings" in found["Action items"]
    assert "must come first" not in found["Action items"]


def test_remedy_without_settings_is_not_listed_as_open() -> None:
    drill = with_spec(build_drill("..✖✖✓✓", *GOOD_RESPONSE), action_items=(), fixing_actions=("Enable fencing",))
    lines = sections(drill)["Action items"].splitlines()
    assert "- Enable fencing" in lines
    assert "- [x] **Mitigate:** Set fencing=on." in lines


@pytest.mark.parametrize(
    ("pattern", "outcome", "done"),
    [("..✖✖✓✓", ActionOutcome.REPAIRED, True), ("..✖✖✖✖", ActionOutcome.WRONG_REPAIR, False)],
)
def test_lab_repair_is_done_only_if_the_crew_found_the_fault(pattern: str, outcome: ActionOutcome, done: bool) -> None:
    drill = build_drill(pattern, (5, Verb.DIAGNOSE, RIGHT), (20, Verb.MITIGATE, "repair=yes"), slug=LAB)
    diagnosis, repair = drill.log.actions
    drill = with_log(drill, actions=(diagnosis, replace(repair, outcome=outcome, delayed_until_s=repair.at_s + 10)))
    assert [item.done for item in follow_ups(drill) if item.text.startswith("Repair the fault")] == [done]
    assert "repair=yes" not in sections(drill)["Timeline"]


@pytest.mark.parametrize("slug", [*SEEDED_SLUGS, LAB])
@pytest.mark.parametrize("strategy", ["everything-on", "top-down", "investigation"])
def test_simulated_drill_has_consistent_action_items_and_times(strategy: str, slug: str) -> None:
    trainee = simulate(STRATEGIES[strategy], slug, 3)
    log = trainee.log()
    effects = None if slug == LAB else read_shipped(slug)
    drill = SavedDrill(FORMAT, 0.0, True, log, score_drill(log), True, "", trainee.spec, effects)
    items = follow_ups(drill)
    in_effect = set(map("=".join, trainee.settings.items()))
    for item in items:
        if item.settings:
            assert item.done == in_effect.issuperset(item.settings)
        for setting in item.settings:
            assert not any(other.text.startswith(f"Revert {setting}:") for other in items)
            assert look_up_rating(effects, setting)[0] is not Rating.WORSENS or f"On its own, {setting}" in item.text
    mitigated_s = IncidentFacts(drill, trainee.spec).mitigated_s
    recover_s = None if mitigated_s is None else round(log.elapsed_s(log.alerts[0].at_s, mitigated_s), 1)
    assert recover_s == drill.score.times.recover_s
    assert ("not reached" in dict(rows(sections(drill)["Response times"]))["Time to mitigate"]) != drill.score.recovered


def test_impact_is_unknown_if_only_the_runs_without_a_result_could_have_had_any() -> None:
    drill = build_drill("..!✓✓✓", *GOOD_RESPONSE)
    assert "**Status:** impact unknown" in sections(drill)[""]
    assert "Total: unknown" in sections(drill)["Impact"]
    assert "remediate" in {item.kind for item in follow_ups(drill)}


def test_another_fix_does_not_complete_an_item_that_has_a_different_purpose() -> None:
    changes = [(5, Verb.MITIGATE, setting) for setting in ("precision=14", "seed=common", "merge=fold")]
    items = follow_ups(build_drill("..✖✓✓", *changes, slug="hll-bad-merge"))
    assert [item.done for item in items if "merge=checked" in item.settings] == [False]


def test_live_fix_during_the_first_clean_batch_is_credited_to_the_responder() -> None:
    drill = build_drill("..✖✓✓", (19, Verb.MITIGATE, "fencing=on"))
    assert "mitigated 19 s after the page" in sections(drill)["Summary"]


def test_detail_that_differs_between_batches_is_stated_for_one_batch() -> None:
    drill = build_drill("..✖✖✓✓", *GOOD_RESPONSE)
    batches = [replace(one, truth=replace(one.truth, details=(f"w{one.number}",))) for one in drill.log.batches]
    assert "Answer for batch 3: w3." in sections(with_log(drill, batches=tuple(batches)))["Root cause"]


def test_resolve_during_a_batch_takes_effect_when_the_batch_ends() -> None:
    drill = build_drill("..✖✖✓✓✓", *GOOD_RESPONSE)
    last = drill.log.batches[-1]
    *earlier, resolve = drill.log.actions
    drill = with_log(drill, actions=(*earlier, replace(resolve, at_s=last.began_s + 1)))
    assert drill.spec is not None
    assert IncidentFacts(drill, drill.spec).resolved_s == last.ended_s


def with_batch(drill: SavedDrill, number: int, **fields: object) -> SavedDrill:
    batches = (replace(batch, **fields) if batch.number == number else batch for batch in drill.log.batches)
    return with_log(drill, batches=tuple(batches))


def test_clean_batch_with_failures_is_not_reported_as_having_no_impact() -> None:
    drill = build_drill("..✖✓✓", (10, Verb.MITIGATE, "coordinator=raft"), slug="2pc-in-doubt")
    assert "no impact" not in sections(drill)["Timeline"]  # older drills did not measure clean batches
    found = sections(with_batch(drill, 4, truth=GroundTruth(impact=4)))
    assert all("with 4 failed transfers" in found[title] for title in ("Impact", "Timeline", "What was tried"))
    assert "Total: 15 failed transfers" in found["Impact"]


def test_timeline_has_a_row_at_the_time_of_a_delayed_resolution() -> None:
    found = sections(build_drill("..✖✖✓✓", *GOOD_RESPONSE[:-1], (45, Verb.RESOLVE, "")))
    assert dict(rows(found["Response times"]))["Time to resolve"] == "1 min 2 s after the page"
    assert rows(found["Timeline"])[-1] == ("T+1:02", "Incident resolved")


@pytest.mark.parametrize("slug", SEEDED_SLUGS)
def test_trigger_text_counts_the_releases_and_each_release_is_labelled(slug: str) -> None:
    drill = build_drill("..✖", slug=slug)
    assert drill.spec is not None
    if count := len(drill.log.plan.trigger_release_ids):
        assert drill.spec.drill.trigger.startswith(("A release ", "Two releases ", "Three releases ")[count - 1])
        assert "another release" not in drill.spec.drill.trigger
    assert all(text.endswith(")") for _, text in rows(sections(drill)["Timeline"]) if text.startswith("Release"))


def test_each_symptom_has_one_example() -> None:
    examples = (EvidenceExample("trace/w1", 1, "lock lost"), EvidenceExample("trace/w1", 2, "lock lost"))
    drill = with_batch(build_drill("..✖"), 3, truth=GroundTruth(impact=1, examples=examples))
    assert sections(drill)["Evidence"].count("lock lost") == 1


@pytest.mark.parametrize(("answer", "label"), [("w1", "correct"), ("w2", "not accepted")])
def test_timeline_assesses_the_last_detail(answer: str, label: str) -> None:
    timeline = sections(build_drill("..✖✖", (5, Verb.DETAIL, "w3"), (6, Verb.DETAIL, answer)))["Timeline"]
    assert re.findall(r"detail \((.*?)\)", timeline) == ["replaced later", label]


@pytest.mark.parametrize(
    ("slug", "counts_requests"), [("hll-bad-merge", False), ("outbox-double-publish", False), ("2pc-in-doubt", True)]
)
def test_shortfall_is_called_unserved_requests_only_if_requests_are_counted(slug: str, counts_requests: bool) -> None:
    impact = sections(build_drill("..½", slug=slug))["Impact"]
    assert "only 50% of" in impact
    assert ("requests served" in impact) == counts_requests


@pytest.mark.parametrize(
    ("commands", "extent"),
    [
        ([(10, Verb.MITIGATE, "fencing=on")], "(batch 3)"),
        ([(10, Verb.MITIGATE, "fencing=on"), (38, Verb.RESTART, "payd")], "(batches 3, 5)"),
        ([], "(batches 3, 5)"),
    ],
    ids=["fixed", "fixed but restarted", "not fixed"],
)
def test_shortfall_despite_a_measured_fix_is_not_incident_impact(
    commands: list[tuple[float, str, str]], extent: str
) -> None:
    impact = sections(build_drill("..✖✓½✓✓", *commands))["Impact"]
    assert f"since the incident began {extent}" in impact
    assert ("overloaded" in impact) == (extent == "(batch 3)")
