"""A newcomer's first drill: the cluster of the tour, with a short baseline."""

import json
from unittest import mock

import pytest
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from scenarios.drill.launch.factory import create_session, load_drill_spec, plan_drill
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.report.history import save
from scenarios.drill.servers.definition import load_server_drill
from tests.programs import needs
from tests.scenarios.drill.lab.seeds import SEED_COUNT
from tests.scenarios.drill.saved_drills import build_drill, with_log
from tui.cli import run
from tui.cli.user_paths import drills_home

pytestmark = pytest.mark.exhaustive


@pytest.fixture(autouse=True)
def _own_state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))


def choose(*arguments):
    with mock.patch("tui.cli.drill.drill.run_solo_drill_and_report", return_value=0) as start:
        run(["drill", "--scale", "1", *arguments])
    options = start.call_args.args[0]
    return options.spec.slug, options.has_short_baseline


def test_only_a_first_drill_without_a_choice_uses_the_short_lab(tmp_path):
    small = {("double-refund", False), ("idempotency-key-collision", False)}
    script = tmp_path / "script.txt"
    script.write_text("at 1 ack")
    assert choose() == choose("--level", "1") == ("lab", True)
    assert choose("--lab") == ("lab", False)
    assert choose("--seed", "103") == ("split-brain-scheduler", False)
    assert choose("--script", str(script)) in small
    save(drills_home(), build_drill("..✖✖", slug="lab"))
    with mock.patch("scenarios.drill.servers.progress.load_server_drill", side_effect=EnvironmentFailed("missing")):
        assert choose() in small


@needs("redis-server", "redis-cli", "etcd", "etcdctl")
def test_real_servers_come_between_the_first_drill_and_the_incidents():
    def load(system, *arguments, **options):
        if system in ("postgres", "patroni"):
            raise EnvironmentFailed("missing")
        return load_server_drill(system, *arguments, **options)

    save(drills_home(), build_drill("..✖✖", slug="lab"))
    with mock.patch("scenarios.drill.servers.progress.load_server_drill", load):
        for options in (("--random",), ("--seed", "103"), ("--family", "quorum")):
            assert not choose(*options)[0].endswith("-drill")
        for system in ("redis", "etcd"):
            assert choose() == choose("--level", "1") == (f"{system}-drill", False)
            drill = build_drill("..✖✖")
            plan = replace(drill.log.plan, slug=f"{system}-drill")
            save(drills_home(), with_log(drill, plan=plan, servers=ServerOutcome(source=system)))
        assert choose()[0] in ("double-refund", "idempotency-key-collision")


def test_script_and_batches_keep_the_fixed_pace_unless_it_is_chosen(tmp_path):
    def is_responsive(*arguments):
        with mock.patch("tui.cli.drill.drill.run_solo_drill_and_report", return_value=0) as start:
            run(["drill", "--lab", *arguments])
        return start.call_args.args[0].is_responsive

    script = tmp_path / "script.txt"
    script.write_text("at 1 ack")
    assert is_responsive()
    assert is_responsive("--script", str(script), "--pace", "responsive")
    assert not is_responsive("--script", str(script))
    assert not is_responsive("--batches", "9")
    assert not is_responsive("--pace", "fixed")


@pytest.mark.parametrize(("is_short", "wait_s"), [(True, 18), (False, 92)])
def test_announced_wait_does_not_reveal_the_first_affected_batch(is_short, wait_s, tmp_path):
    lengths = set()
    for seed in range(8):
        spec = load_drill_spec("lab", seed)
        plan = plan_drill(spec, seed, 2)
        lengths.add(plan.baseline_batches)
        session = create_session(spec, plan, (), tmp_path, 1, {}, print, has_short_baseline=is_short)
        session._journal.now_s = lambda: 0.0
        assert session.page_wait_s == wait_s
    assert lengths == {2, 3}


@pytest.mark.processes
@pytest.mark.timeout(300)
def test_first_drill_pages_about_the_cluster(monkeypatch, capsys):
    monkeypatch.setattr("tui.cli.drill.drill.choose_seed", lambda seed: SEED_COUNT["crashed_process-1"])
    run(["drill", "--level", "3", "--batches", "1", "--json"])
    log = json.loads(capsys.readouterr().out)["log"]
    assert log["plan"]["slug"] == "lab"
    assert "MemberSuspected" in [alert["name"] for alert in log["alerts"]]


@pytest.mark.parametrize(("is_responsive", "wait_s"), [(True, 27.6), (False, 88)])
def test_first_announced_wait_of_an_incident_follows_the_pace(is_responsive, wait_s, tmp_path):
    spec = load_drill_spec("stale-lock-holder", 7)
    session = create_session(spec, plan_drill(spec, 7, 2), (), tmp_path, 1, {}, print, is_responsive=is_responsive)
    assert session.page_wait_s == pytest.approx(wait_s)
