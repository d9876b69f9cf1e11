"""What a sweep says about an application's failed check: its output, lateness, and causes other than a fault."""

import json

import pytest

import faultline
from cluster.core.types import SECOND
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search import lateness
from cluster.user_systems.sim.search.stories import build_group_story
from cluster.user_systems.sim.search.sweep import open_servers, sweep_program
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e.shop import BUYER, PHANTOMS, check_table, describe_shop, describe_store
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

LATE_WORKER = python_table("server.worker", "time.sleep(100); os.mkdir('{data}/done'); time.sleep(1e6)")


def wait_for_worker(within):
    return check_table("done", "test -d {worker.data}/done", f"within = '{within}'\nprecheck = false")


def run_once(path):
    with open_sweep(path, for_s=2, faults="none") as (launcher, plan):
        return run_program(launcher, choose_setup(plan, 0))


@pytest.fixture
def sweep(tmp_path):
    """Return the failure's part of the JSON report, and its repro."""

    def run(text, faults="none", duration=2):
        path = tmp_path / "app.toml"
        path.write_text(text)
        report = faultline.simulate(servers=path, repro_dir=tmp_path, seeds=range(1), duration=duration, faults=faults)
        [details] = report.details["violations"]
        return details, json.loads(report.failures[0].repro.read_text())

    return run


def test_checks_that_wait_run_before_the_others(tmp_path):
    unharmed = check_table("unharmed", "test ! -d {worker.data}/done", "precheck = false")
    path = tmp_path / "app.toml"
    path.write_text(describe_shop(LATE_WORKER + unharmed + wait_for_worker("2min")))
    assert [each.check for each in run_once(path).findings] == ["unharmed"]


def test_stdout_is_the_evidence_and_both_streams_are_stored_masked(sweep):
    script = "echo old call $DB_PASSWORD >&2; printf 'n1 was charged twice'"
    details, repro = sweep(describe_shop(check_table("audit", script, "precheck = false\nenv.DB_PASSWORD = 'pw-8812'")))
    assert details["evidence"] == "n1 was charged twice"
    assert (details["output"]["stdout"], details["output"]["stderr"]) == (["n1 was charged twice"], ["old call ***"])
    assert repro["finding"]["output"]["stderr"]["head"] == ["old call ***"]


def test_late_work_passes_in_a_longer_run_that_is_not_stored(sweep, tmp_path):
    details, repro = sweep(describe_shop(LATE_WORKER + wait_for_worker("5s")))
    assert (details["continued"]["passes"], details["continued"]["after_us"]) == (True, 120 * SECOND)
    assert "passes after 2 min" in details["story"]["remark"]
    assert repro["trace_hash"] == run_once(tmp_path / "app.toml").trace_hash


def test_lost_work_still_fails_after_an_hour(sweep):
    details, _ = sweep(describe_shop(LATE_WORKER.replace("sleep(100)", "sleep(1e6)") + wait_for_worker("5s")))
    assert "still fails after 1 h." in details["story"]["remark"]


def test_budget_ends_the_longer_run(tmp_path):
    poller = python_table("server.worker", "while True: time.sleep(0.1)")
    path = tmp_path / "app.toml"
    path.write_text(describe_shop(poller + wait_for_worker("5s")))
    with open_sweep(path, for_s=2, faults="none") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
        late = lateness.continue_run(launcher, outcome, "done", 400, lambda *_: None)
    assert (late.is_budget_spent, late.after_us) == (True, 30 * SECOND)


def test_broken_stack_is_reported_without_its_faults_even_if_not_shrunk(tmp_path):
    path = tmp_path / "app.toml"
    path.write_text(describe_store("cat {store.data}/stored"))
    notices = []
    with open_sweep(path, for_s=5, faults="crash") as (launcher, plan), open_servers(launcher.servers) as program:
        totals = sweep_program(program, plan, range(1), out=tmp_path, effort=0, notify_failure=notices.append)
    assert totals.faults["crash"]
    assert notices[0].startswith("seed 0 failed without any fault")
    story = build_group_story(totals.violations[0])
    assert story.headline.startswith("no-phantoms fails without any fault: A100")
    assert {line.kind for line in story.lines} == {"request", "check"}


WITH_ID = describe_store()
WITHOUT_ID = describe_store(f"{PHANTOMS} | sed 's/.*/totals differ/'", BUYER + "    time.sleep(0.19)\n")


@pytest.mark.parametrize("text", [WITH_ID, WITHOUT_ID], ids=["with an ID", "without an ID"])
def test_seed_that_only_the_stop_signal_fails_is_undecided(text, tmp_path):
    path = tmp_path / "app.toml"
    path.write_text(text)
    report = faultline.simulate(servers=path, repro_dir=tmp_path, seeds=range(1), duration=2, faults="none")
    assert (report.details["verdict"], report.details["violations"]) == ("unknown", [])
    assert "perhaps only because faultline stopped a driver" in report.details["reason"]


@pytest.mark.parametrize("text", [WITH_ID, WITHOUT_ID], ids=["with an ID", "without an ID"])
def test_story_shows_the_signal_beside_another_failure(text, tmp_path):
    path = tmp_path / "app.toml"
    path.write_text(text + check_table("other", "echo wrong", "precheck = false"))
    report = faultline.simulate(servers=path, repro_dir=tmp_path, seeds=range(1), duration=2, faults="none")
    details, other = report.details["violations"]
    assert (details["driver_stop_suspected"], details["fails_without_faults"]) == (True, False)
    assert (other["driver_stop_suspected"], other["fails_without_faults"]) == (False, True)
    stop = details["story"]["lines"][-2]
    assert stop["text"].startswith("faultline stops buyer with SIGTERM")
    assert bool(stop.get("rerun")) == (text == WITHOUT_ID)
    assert 'on_exit = "finish"' in details["story"]["remark"]


def test_shrinking_keeps_a_real_bug_although_the_signal_alone_fails_the_check(sweep):
    details, _ = sweep(describe_store(), faults="crash", duration=5)
    assert (details["driver_stop_suspected"], details["fails_without_faults"]) == (False, False)
    assert len(details["faults"]) == 1
    assert [cause["kind"] for cause in details["causes"]] == ["fault"]
