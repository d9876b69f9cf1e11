"""Rewording an incident spec or a run's verdict changes no verdict, mark, colour or figure on the incident screens."""

import json
import tarfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from scenarios.catalog import find_entry, load_incident, load_specs
from scenarios.verdict import verdicts
from scenarios.watch.demo import headline_number
from scenarios.watch.description import load_updates
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tests.scenarios.rewording import reword, reworded_card, scramble
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tests.tui import incident_views
from tests.tui.builders import MODES
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.values import cell_mark, counter_mark
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"
RELEASED = Path(__file__).parents[1] / "released"
ARCHIVES = [RELEASED / "dcd1897" / "runs.tar.gz", RELEASED / "39103c26" / "runs-1.tar.gz"]  # the runs of `SLUG`
SCENES = ("seedless", "removed", "carts", "oceans_apart", "old_configuration", "profiles")
UI = UiState(screen="run")


def reword_specs(monkeypatch):
    monkeypatch.setattr(incident_views, "load_incident", lambda slug: SimpleNamespace(spec=reworded_card(slug)))


def reword_verdict(run_dir):
    path = run_dir / verdicts.VERDICT_FILE
    verdict = reword(json.loads(path.read_text()), {"text", "says", "how", "alerts.name"})
    verdict["outcome"]["coverage"] = {scramble(name): met for name, met in verdict["outcome"]["coverage"].items()}
    path.write_text(json.dumps(verdict))


def styles(run):
    cells = {(name, i): cell_mark(run, name, i) for name, row in run.rows.items() for i in row}
    return cells, [counter_mark(run, i) for i in range(len(run.counters))]


def marked_rows(card, run_dir):
    """Return the names of the table's rows that are marked as part of a violation."""
    run = apply_updates(RunView(), load_updates(card, run_dir))
    rows = MODES.load_renderer("broken")(
        IncidentView(incident=build_incident_details(find_entry(SLUG)), runs={"broken": run}), UI, 100, 30
    )
    lines = ["".join(text for text, _ in row) for row in rows]
    return [name for name in run.rows if any(line.startswith(f"✖{name} ") for line in lines)]


@pytest.mark.parametrize("scene", SCENES)
def test_cells_keep_their_style_when_the_spec_is_reworded(scene, monkeypatch):
    build = getattr(incident_views, scene).__wrapped__
    before = build()
    reword_specs(monkeypatch)
    after = build()
    assert after.description != before.description
    assert styles(after) == styles(before)


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_stages_that_are_compared_declare_a_value(card):
    columns = (*card.view.column, *card.view.counter)
    referenced = {column.same_as for column in columns} | (
        {card.demo.headline_number.dashboard_counter, card.demo.headline_number.dashboard_column}
        if card.demo
        else set()
    )
    compared = [
        column for column in columns if column.bad or column.good or column.same_as or column.title in referenced
    ]
    assert [stage.text for column in compared for stage in column.stage if not stage.value] == []


def test_staged_counters_keep_their_figure_and_style_when_the_spec_is_reworded(monkeypatch):
    lines = [
        ("ledger/rollout", {"ms": 1, "kind": "looked", "rolling": False, "since_s": 12.5}),
        ("trace/c1", {"ms": 2, "event": "redirects", "process": "c1", "percent": 0}),
    ]
    before = incident_views.run_of("gossip-storm", lines, 10)
    reword_specs(monkeypatch)
    after = incident_views.run_of("gossip-storm", lines, 10)
    assert headline_number(after, reworded_card("gossip-storm").demo.headline_number) == 12.5
    assert styles(after) == styles(before)


def test_violation_marks_its_row_when_the_verdict_is_reworded(tmp_path):
    never_charged, *others = ORDERS
    run_dir = stale_lock_run(tmp_path, [charged(order, "w2") for order in others])
    verdicts.write_verdict(run_dir, verdicts.compute_verdict(load_incident(SLUG), run_dir, 1.0))
    assert marked_rows(load_incident(SLUG).spec, run_dir) == [never_charged]
    reword_verdict(run_dir)
    assert marked_rows(reworded_card(SLUG), run_dir) == [never_charged]


def test_verdict_without_subjects_marks_the_row_that_its_text_names(tmp_path):
    never_charged, *others = ORDERS
    run_dir = stale_lock_run(tmp_path, [charged(order, "w2") for order in others])
    verdicts.write_verdict(run_dir, verdicts.compute_verdict(load_incident(SLUG), run_dir, 1.0))
    path = run_dir / verdicts.VERDICT_FILE
    verdict = json.loads(path.read_text())
    verdict["outcome"]["violations"]["evidence"] = [
        {"rule": "missed_charge", "records": [], "text": f"{never_charged}: never charged"}
    ]
    path.write_text(json.dumps(verdict))
    assert marked_rows(reworded_card(SLUG), run_dir) == [never_charged]


@pytest.mark.parametrize("archive", ARCHIVES, ids=lambda path: path.parent.name)
@pytest.mark.parametrize(("side", "verdict", "count"), [("broken", "FAIL", 10), ("canonical", "PASS", 0)])
def test_released_run_keeps_its_verdict_and_styles_after_rewording(
    archive, side, verdict, count, tmp_path, monkeypatch
):
    with tarfile.open(archive) as files:
        files.extractall(tmp_path, filter="data")
    run_dir = tmp_path / f"run-{side}"
    before = apply_updates(RunView(), load_updates(load_incident(SLUG).spec, run_dir))
    reword_verdict(run_dir)
    monkeypatch.setattr(verdicts, "load_incident", lambda slug: replace(load_incident(slug), spec=reworded_card(slug)))
    outcome = verdicts.verify(run_dir)
    assert (outcome.verdict, outcome.violations.count) == (verdict, count)
    assert styles(apply_updates(RunView(), load_updates(reworded_card(SLUG), run_dir))) == styles(before)
