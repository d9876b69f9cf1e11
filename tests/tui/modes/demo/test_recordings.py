"""Every built-in incident ships with a recording, from which it can be presented and exported."""

import html
import re

import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import verify
from tests.marks import slow_except
from tests.tui.modes.demo.shipped_runs import SLUGS, moments_of, shipped_run
from tui.cli import run
from tui.cli.exits import GOOD
from tui.modes.demo.recordings import FOLDER
from tui.modes.incidents.panes.wording.impact import measure_impact
from tui.modes.incidents.state import EXPECTED_VERDICTS, VARIANTS

pytestmark = pytest.mark.exhaustive

MACHINE_PATH = re.compile(rb"""["' =]/(tmp|home|root|Users|var|private|work|usr|dev)/""")
each_incident = pytest.mark.parametrize("slug", SLUGS)
each_variant = pytest.mark.parametrize("variant", VARIANTS)


def test_recordings_are_one_pair_per_incident_within_the_size_budget():
    archives = list(FOLDER.glob("*.zip"))
    assert len(archives) == len(SLUGS) * len(VARIANTS)
    assert sum(archive.stat().st_size for archive in archives) <= 8_000_000


@each_incident
@each_variant
def test_shipped_run_verifies_and_has_no_machine_path(slug, variant):
    with shipped_run(slug, variant) as run_dir:
        outcome = verify(run_dir)
        assert [path.name for path in run_dir.rglob("*.json*") if MACHINE_PATH.search(path.read_bytes())] == []
    assert outcome.verdict == EXPECTED_VERDICTS[variant]
    assert outcome.settings == load_incident(slug).spec.variant_settings(variant)


@each_incident
@each_variant
def test_banner_of_a_shipped_run_has_the_headline_number(slug, variant):
    spec = load_incident(slug).spec
    impact = measure_impact(moments_of(slug, variant)[-1], spec.demo.headline_number, spec.verdict.violation_rule)
    title = spec.demo.headline_number.title
    assert impact.caption in (title.replace("(s)", ""), title.replace("(s)", "s"))


@pytest.mark.parametrize("slug", slow_except(SLUGS, ["retry-double-charge"]))
def test_export_runs_nothing_and_explains_the_wrong_fixes(slug, tmp_path):
    runs_dir = tmp_path / "runs"
    page = tmp_path / "demo.html"
    assert run(["demo", slug, "--runs", str(runs_dir), "--export", str(page)]) == GOOD
    assert list(runs_dir.iterdir()) == []
    transcript = html.unescape(page.read_text())
    for fix in load_incident(slug).spec.demo.wrong_fixes:
        assert fix.why_not in transcript
