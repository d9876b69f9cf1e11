"""`[[drill.cause]]` tables are validated, and each gives an ordinary spec."""

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import incident_file, load_incident
from scenarios.spec.causes import cause_names, spec_for_cause
from scenarios.spec.parser import check_spec

SPEC = load_incident("double-refund").spec
TEXT = incident_file("double-refund", "incident.toml").read_text()
PER_ATTEMPT = 'settings = ["key=per_attempt"]\nfix = ["key=saga+step+kind"]\nprevious = ["key=saga+step+kind"]\n'


def test_derived_spec_has_the_causes_variants_and_answer():
    spec = spec_for_cause(SPEC, "results_in_memory")
    broken = {"idempotency": "on", "key": "saga+step+kind", "store": "memory", "retry": "on"}
    assert spec.variant_settings("broken") == broken
    assert spec.variant_settings("canonical") == broken | {"store": "same_txn"}
    assert spec.drill.root_cause.id == spec.drill.active_cause.name == "results_in_memory"
    assert spec.scenario.title == spec.drill.root_cause.text
    assert spec.drill.hints == spec.drill.active_cause.hints
    assert [item.settings for item in spec.drill.action_items if item.settings] == [("store=same_txn",)]


def test_sibling_is_ruled_out_by_both_causes_evidence():
    spec = spec_for_cause(SPEC, "results_in_memory")
    sibling = next(diagnosis for diagnosis in spec.drill.diagnoses if diagnosis.id == "key_per_attempt")
    assert spec.drill.key_evidence in sibling.why_not
    assert spec_for_cause(SPEC, "key_per_attempt").drill.key_evidence in sibling.why_not


def test_incident_without_cause_tables_has_only_its_original_cause():
    spec = load_incident("gossip-storm").spec
    assert cause_names(spec) == (spec.drill.root_cause.id,)
    assert spec_for_cause(spec, spec.drill.root_cause.id) is spec


def test_unknown_cause_is_rejected_with_the_valid_names():
    with pytest.raises(
        UsageError, match=r"double-refund has no cause 'memory'.*random, refund_retried, results_in_memory"
    ):
        spec_for_cause(SPEC, "memory")


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ('name = "refund_retried"', 'name = "other"', "add one with name = 'refund_retried'"),
        ('name = "key_per_attempt"', 'name = "results_in_memory"', "is already used by drill.cause[1]"),
        ('name = "key_per_attempt"', 'name = "random"', "drill.cause[1].name: 'random' is reserved"),
        ('name = "key_per_attempt"', 'name = "Per attempt"', "drill.cause[1].name: expected 2 to 40 characters"),
        ('diagnosis = "Each retry', '# "', "drill.cause[1].diagnosis: required"),
        ('remedy = "Derive', '# "', "drill.cause[1].remedy: required"),
        (
            'settings = ["key=per_attempt"]',
            'settings = ["key=new"]',
            "drill.cause[1].settings: unknown setting or value",
        ),
        ('settings = ["key=per_attempt"]', 'settings = ["key=order", "key=per_attempt"]', "more than one value"),
        ('settings = ["store=separate"]', 'settings = ["store=memory"]', "another cause has the same settings"),
        ('fix = ["idempotency=on"]', "fix = []", "drill.cause[0].fix: must not be empty"),
        ('fix = ["idempotency=on"]', 'fix = ["retry=on"]', "the cause already has retry=on"),
        ('innocent = ["store=separate"]', 'innocent = ["key=order"]', "innocent: key is part of the cause"),
        ('innocent = ["key=per_attempt"]', 'innocent = ["key"]', "all_causes.innocent: unknown setting"),
        ('innocent = ["key=per_attempt"]', 'innocent = ["retry=on"]', "refund_retried already has retry=on"),
        ("[drill.impact]", "[drill.impact]\nper_batch = true", "per_batch: applies only with `distinct`"),
        (PER_ATTEMPT, PER_ATTEMPT + 'detail = { question = "Which?" }\n', "must be the same for all causes"),
        (PER_ATTEMPT, PER_ATTEMPT + "served = 0\n", "drill.cause[1].served: expected a positive number"),
        ("trace/refundd:idempotency.stored where store = memory", "trace/payd:x", "drill.cause[2].evidence[0].source"),
        ('omitted_diagnoses = ["key_expiry"]', 'omitted_diagnoses = ["x"]', "unknown wrong diagnosis 'x'"),
        (
            "[drill.all_causes]",
            '[drill.all_causes]\ndetail = { question = "?", answer = "release" }',
            "previous: required",
        ),
        ("[drill]\n", '[drill]\ncause_name = "key_per_attempt"\n', "drill.cause_name: only a saved drill"),
        (
            "[verdict]",
            '[[conflict]]\nsettings = { key = "per_attempt", store = "separate" }\nreason = "no"\n[verdict]',
            "drill.cause[1].innocent: key=per_attempt with store=separate: no",
        ),
    ],
)
def test_invalid_cause_is_reported_with_its_line(old, new, error):
    assert TEXT.count(old) == 1
    problems = check_spec(TEXT.replace(old, new), "incident.toml").problems
    assert any(error in str(problem) and problem.line for problem in problems), problems


def test_latent_cause_needs_a_fault():
    text = incident_file("bloom-skips-urls", "incident.toml").read_text()
    text = text.replace('previous = ["autoscale=on"]', "").replace("baseline_args = { history = 0 }", "")
    assert any("no fault that could expose" in problem.message for problem in check_spec(text, "x").problems)


def test_release_cannot_change_a_hidden_setting():
    text = incident_file("lock-leak-crash", "incident.toml").read_text()
    problems = check_spec(text.replace('fix = ["atomic=on"]', 'fix = ["crash=kill"]'), "x").problems
    assert [problem.key for problem in problems] == ["drill.cause[2].fix"]
