"""A causes file that extends a shipped drill, and the change log of a drill."""

import re
from collections import Counter
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.servers.changes import plan_changes
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.planning import build_spec
from scenarios.drill.servers.progress import load_next_drill
from scenarios.drill.servers.shell.shells import ScriptResult
from tests.programs import needs
from tests.scenarios.drill.servers.responder import Responder
from tests.scenarios.drill.servers.test_shipped import read_shipped, use_bundled_valkey

pytestmark = pytest.mark.exhaustive

TEAM = """\
extends = "Redis"
runbook = "docs/orders.md"
other_changes = ["our own harmless change"]
listing.ours.script = "true"
files.ignore = ["*.tmp"]

[cause.our_outage]
diagnosis = "The primary requires five replicas"
releases = [{ version = "6.0", notes = "store the region", new_field = "region" }]
inject = "redis-cli config set min-replicas-to-write 5"
change = "config: five copies"
check = "redis-cli config get min-replicas-to-write | grep -x '[01]'"
repair = ["redis-cli config set min-replicas-to-write 0"]
detail = ["{primary}"]
"""
RUNBOOK = "# Orders\nCheck {primary} first.\n"
needs_redis = needs("redis-server", "redis-cli")


def write_team(folder, text=TEAM):
    (folder / "docs").mkdir()
    (folder / "docs/orders.md").write_text(RUNBOOK)
    (folder / "team.causes.toml").write_text(text)
    return str(folder / "team.causes.toml")


@needs_redis
def test_own_cause_is_drawn_and_the_shipped_ones_fill_the_menu(tmp_path):
    path = write_team(tmp_path)
    drills = [*(load_server_drill(path, seed) for seed in range(3)), load_next_drill(path, [], 3)]
    assert {(drill.slug, drill.cause_name) for drill in drills} == {("team-drill", "our_outage")}
    assert len(plan_drill(build_spec(drills[0]), 0, 2).choices) == 8
    shipped = read_shipped("redis")
    assert drills[0].file.health.keys() == shipped.health.keys()
    assert drills[0].file.listing.keys() == {*shipped.listing, "ours"}
    assert drills[0].file.files == replace(shipped.files, ignore=(*shipped.files.ignore, "*.tmp"))
    assert drills[0].file.other_changes == (*shipped.other_changes, "our own harmless change")
    assert load_server_drill(path, 0, "maxmemory").cause_name == "maxmemory"


@needs_redis
def test_file_with_only_a_runbook_draws_the_shipped_causes(tmp_path):
    drill = load_server_drill(write_team(tmp_path, TEAM.partition("[cause")[0]), 0)
    assert (drill.drawn_causes, drill.runbook) == ([*read_shipped("redis").cause], RUNBOOK)


@pytest.mark.parametrize(
    ("correct", "planted", "message"),
    [
        ('"Redis"', '"reddis"', "extends: expected postgres, redis, etcd, patroni, not"),
        ('extends = "Redis"', 'vary.primary = ["db1"]', 'begins with a line such as extends = "postgres"'),
        ("orders.md", "order.md", "runbook: "),
        ("docs/orders.md", "https://wiki.example/orders", "runbook: expected the path of a text file"),
        ('"region" }', '"two words" }', "new_field: expected one word"),
    ],
)
def test_mistake_names_its_key(tmp_path, correct, planted, message):
    with pytest.raises(UsageError, match=re.escape(message)):
        load_server_drill(write_team(tmp_path, TEAM.replace(correct, planted)), 1)


@pytest.mark.processes
@pytest.mark.timeout(600)
@needs_redis
async def test_team_drill_runs_with_its_runbook_and_reviews_the_repair(tmp_path, monkeypatch):
    """It runs on Valkey, so that the shipped servers and health checks are also tested there."""
    use_bundled_valkey(tmp_path, monkeypatch)
    drill = load_server_drill(write_team(tmp_path), 1)
    responder = Responder(drill)
    reads = ["grep -F 'Check {primary} first' RUNBOOK", "grep -q Valkey logs/db1.log"]
    saved = await responder.run([*reads, *drill.cause.repair])
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.succeeded, saved.log.servers  # so the orders with the new field were neither lost nor invented
    assert len({change.at_s for change in responder.session.servers.changes}) == 3
    review = build_review(saved, saved.spec)
    assert ([step.actions for step in review.steps], review.read_count) == ([drill.cause.repair], len(reads))
    assert review.steps[0].sequel.text.startswith("failures stopped")


@needs("postgres")
def test_appended_causes_leave_the_seeds_of_a_family_alone():
    drills = [load_server_drill("postgres", seed, family="application") for seed in range(3)]
    assert [drill.code for drill in drills] == ["16-dc8603", "16-2c591c", "16-28771c"]  # as in 0.8.0
    assert "skipped_migration" in load_next_drill("postgres", [], 1, "application").drawn_causes


@pytest.mark.parametrize("name", ["read_only", "exhausted_pool"])
def test_newest_change_is_no_likelier_to_be_the_trigger(name):
    file = read_shipped("postgres")
    plans = (
        plan_changes(SimpleNamespace(seed=seed, file=file, cause_name=name, cause=file.cause[name]))
        for seed in range(600)
    )
    newest = Counter([*plan.earlier, *plan.own, *plan.later][-1] for plan in plans)
    assert 0.28 < newest[file.cause[name].change] / 600 < 0.39


@pytest.mark.parametrize(
    ("output", "finding"),
    [
        (
            'ok\nERROR:  column "x" does not exist\nLINE 1: SELECT x FROM orders\n               ^',
            'ERROR: column "x" does not exist LINE 1: SELECT x FROM orders',
        ),
        ("psql: error: refused\n\tIs the server running?", "psql: error: refused Is the server running?"),
        ("ERROR:  no\nthe standby is behind", "the standby is behind"),
        (" count\n-------\n     5", "5"),
    ],
)
def test_finding_is_the_whole_last_error(output, finding):
    assert ScriptResult(1, output.splitlines()).finding == finding
