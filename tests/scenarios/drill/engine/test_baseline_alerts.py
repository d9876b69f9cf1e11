"""Alerts that are relative to the baseline, with a different seed for each batch as in a drill."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_specs
from scenarios.drill.engine.incident_driver import spec_sections_omitted_in_baseline
from scenarios.drill.launch.factory import plan_drill
from scenarios.records import Records
from scenarios.spec.model import IncidentSpec
from scenarios.verdict.metrics import replay_alerts
from tests.scenarios.faultline_runs import faultline
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.slow, pytest.mark.timeout(600)]

COMPARING = [card for card in load_specs() if any(alert.compare_to for alert in card.drill.alert_rules)]
# The baselines of these incidents have no faults, and also no rollout or burst.
DOING_LESS = [card for card in load_specs() if card.faults and any(proc.baseline_args for proc in card.processes)]


@pytest.mark.parametrize("card", [pytest.param(card, id=card.slug) for card in (*COMPARING, *DOING_LESS)])
def test_only_an_affected_batch_pages(card: IncidentSpec, real_runs: RealRuns) -> None:
    seeds = [batch.seed for batch in plan_drill(card, 1, 2).batches]
    before = "canonical" if card.drill.baseline_variant == "fixed" else "broken"

    def records(batch: int, variant: str, without: tuple[str, ...] = ()) -> Records:
        return Records(Path(real_runs.outcome(card.slug, variant, without=without, seed=seeds[batch]).run_dir))

    first = records(0, before, spec_sections_omitted_in_baseline(card))
    plain = [replace(alert, compare_to="") for alert in card.drill.alert_rules]
    usual = {watch.alert.name: watch.tested_value(first.ended_ns()) or 0 for watch in replay_alerts(plain, first)}
    batches = {
        "quiet": records(1, before, spec_sections_omitted_in_baseline(card)),
        "struck": records(2, "broken"),
        "cured": records(3, "canonical"),
    }
    fired = {
        name: [watch.alert.name for watch in replay_alerts(card.drill.alert_rules, of, usual) if watch.fired]
        for name, of in batches.items()
    }
    assert fired == {"quiet": [], "struck": [alert.name for alert in card.drill.alert_rules], "cured": []}


@pytest.mark.parametrize("card", COMPARING, ids=[card.slug for card in COMPARING])
def test_drill_pages_the_trainee(card: IncidentSpec, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    script = tmp_path / "nothing.txt"
    script.write_text("")
    _, drill = faultline("drill", card.slug, "--seed", "1", "--scale", "0.5", "--batches", "1", "--script", script)
    struck_s = [batch["began_s"] for batch in drill["log"]["batches"] if batch["struck"]]
    # An affected batch that ran on an overloaded host is rerun, and pages again.
    assert [alert["name"] for alert in drill["log"]["alerts"]] == len(struck_s) * [
        alert.name for alert in card.drill.alert_rules
    ]
    assert struck_s
    assert drill["log"]["alerts"][0]["at_s"] > struck_s[0]
