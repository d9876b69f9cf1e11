"""Every shipped incident has complete drill content, and its menu of diagnoses does not reveal the right one."""

import json
import re
from pathlib import Path

import pytest

from scenarios.catalog import incident_file, load_incident, load_specs
from scenarios.drill.launch.factory import plan_drill
from tui.cli.drill.drill import EPILOG

pytestmark = pytest.mark.exhaustive

SPECS = load_specs()
TEXT_CHARS_MAX = 66  # what the diagnosis dialog shows on one line of an 80-column terminal
each_spec = pytest.mark.parametrize("spec", SPECS, ids=lambda spec: spec.slug)


def word_stems(text: str) -> set[str]:
    return {word[:5].lower() for word in re.findall(r"[A-Za-z][a-z]{3,}", text)}


def count_wins(measure) -> float:
    """Return how many incidents a trainee is expected to get right by choosing the text with the highest measure."""
    wins = 0.0
    for spec in SPECS:
        values = [measure(spec, diagnosis.text) for diagnosis in spec.drill.diagnoses]
        if measure(spec, spec.drill.root_cause.text) == max(values):
            wins += 1 / values.count(max(values))
    return wins


def count_alert_words(spec, text: str) -> int:
    alerts = " ".join(f"{alert.name} {alert.message}" for alert in spec.drill.alert_rules)
    return len(word_stems(text) & word_stems(alerts))


def count_setting_words(spec, text: str) -> int:
    return len(word_stems(text) & word_stems(" ".join(setting.name for setting in spec.settings)))


def count_shared_words(spec, text: str) -> int:
    others = (diagnosis.text for diagnosis in spec.drill.diagnoses if diagnosis.text != text)
    return sum(len(word_stems(text) & word_stems(other)) for other in others)


@each_spec
def test_wrong_diagnoses_are_numerous_explained_and_similar_in_length(spec):
    diagnoses = spec.drill.diagnoses
    lengths = [len(diagnosis.text) for diagnosis in diagnoses]
    assert len({diagnosis.text for diagnosis in diagnoses}) == len(diagnoses) >= 7
    assert all(diagnosis.why_not for diagnosis in diagnoses if not diagnosis.right)
    assert max(lengths) <= min(TEXT_CHARS_MAX, 1.6 * min(lengths))


@pytest.mark.parametrize(
    "measure",
    [
        pytest.param(lambda spec, text: len(text), id="longest"),
        pytest.param(lambda spec, text: -len(text), id="shortest"),
        pytest.param(lambda spec, text: len(text.split()), id="most words"),
        pytest.param(count_alert_words, id="echoes the alert"),
        pytest.param(count_setting_words, id="echoes the settings"),
        pytest.param(count_shared_words, id="echoes the other diagnoses"),
    ],
)
def test_wording_does_not_identify_the_right_diagnosis(measure):
    # With eight choices, chance gives 3 of 24, with a standard deviation of 1.6.
    assert count_wins(measure) <= len(SPECS) / 4


def test_crashed_coordinator_does_not_identify_the_root_cause_at_level_1():
    spec = load_incident("2pc-in-doubt").spec
    for seed in range(30):
        assert sum("coordinator" in text.lower() for text in plan_drill(spec, seed, 1).choice_texts) >= 3


@each_spec
def test_drill_has_every_optional_table(spec):
    drill = spec.drill
    assert all((drill.trigger, drill.service, drill.impact, drill.detail, drill.evidence_rules, drill.action_items))
    assert drill.service.metric is not None
    described = {process for component in drill.service.components for process in component.processes}
    assert described >= {process.name for process in spec.processes}


@each_spec
def test_action_items_cover_the_minimal_fix(spec):
    minimal_fix = json.loads(incident_file(spec.slug, "effects.json").read_text())["cure"]
    assert set(minimal_fix) <= {setting for item in spec.drill.action_items for setting in item.settings}


@each_spec
def test_harmful_setting_is_recommended_only_as_part_of_a_fix(spec):
    effects = json.loads(incident_file(spec.slug, "effects.json").read_text())
    unmitigated = effects["untouched"]
    harmful = {
        measured["settings"][0]
        for measured in effects["alone"]
        if measured["violations"] > 1.25 * unmitigated["violations"] or measured["served"] < 0.8 * unmitigated["served"]
    }
    for item in spec.drill.action_items:
        assert harmful.isdisjoint(item.settings) or set(effects["cure"]) <= set(item.settings)


def test_help_and_manual_diagnose_only_the_example_incident():
    root = Path(__file__).parents[3]
    template = (root / "scenarios/template/incident.toml").read_text()
    for text in (EPILOG, (root / "docs/guides/drills.md").read_text()):
        (diagnosis,) = re.findall(r"at \d+ diagnose (\w+)", text)
        assert f'id = "{diagnosis}"' in template
