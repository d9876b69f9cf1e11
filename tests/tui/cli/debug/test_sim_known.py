"""`sim --explore` tells two bugs of one check apart, and `--known` skips only the one that it names."""

import json
import shutil
from pathlib import Path

import pytest

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.search.rerun_budget import RerunBudget
from tests.programs import needs
from tui.cli import run

pytestmark = [needs("native"), pytest.mark.exhaustive]

TESTS = Path(__file__).parents[3]
# The store never syncs its log, and its compaction drops a value. SIGCONT is a compaction that does nothing.
STORE = f"""
workload = "lin-kv"
param = {{ bug = "never syncs", compaction = "USR1" }}

[server.store]
ports = ["client"]
cwd = "{{data}}"
file.open = ""
command = ["{{python}}", "-IS", "{TESTS}/cluster/failure_story/buggy_store.py", "{{param.bug}}", "{{client}}"]
client = "redis://127.0.0.1:{{client}}"
action.compact = {{ effect = "maintain", command = ["sh", "-c", "kill -{{param.compaction}} {{pid}}"] }}
"""
SEARCH = ("store.toml", "--explore", "1h", "--for", "4s", "--rate", "10", "--jobs", "1")
SEEDS = ("--seeds", "0..5")
BROKEN_AT_START = """
workload = "none"
server.store.command = ["sh", "-c", "sleep 0.3; echo fatal: broken >&2; exit 1"]
server.store.ready.command = ["true"]
server.store.action.a.command = ["true"]
"""
POWER = ["crash", "power"]


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("store.toml").write_text(STORE)

    def sim(*arguments):
        run(["sim", *arguments, "--json"])
        return json.loads(capsys.readouterr().out)

    return sim


def list_losses(report):
    return [each for each in report["violations"] if each["monitor"] == "acked"]


def list_verbs(failure):
    return [line.split()[2] for line in failure["faults"]]


def test_two_bugs_of_one_check_get_two_repros_and_either_can_be_known(sim, capsys):
    compaction, power = list_losses(sim(*SEARCH, *SEEDS))
    assert (compaction["needs"], list_verbs(compaction)) == (["action:compact"], ["action"])
    assert (power["needs"], list_verbs(power)) == (POWER, ["power"])
    assert compaction["repro"] == f"repro-store-acked-{compaction['seeds'][0]}.json"
    # Each repro shows its own bug: it still fails when the other is fixed.
    assert sim("--repro", compaction["repro"], "store.toml", "--param", "bug=none")["replay"]["reproduced"]
    assert sim("--repro", power["repro"], "store.toml", "--param", "compaction=CONT")["replay"]["reproduced"]

    again = (*SEARCH, *SEEDS, "--no-shrink", "--out", "again")
    rest = sim(*again, "--known", power["repro"])
    assert [each["needs"] for each in rest["violations"]] == [["action:compact"]]
    assert (rest["exit_code"], rest["known"][power["repro"]] >= power["count"]) == (1, True)

    Path("known").mkdir()
    for failure in (compaction, power):
        shutil.copy(failure["repro"], "known")
    assert run(["sim", *again, "--known", "known", "--stop", "1", "--out", "unused"]) == 0
    text = capsys.readouterr().out
    assert "Only known failures occurred" in text
    assert f"known/{compaction['repro']}: in {compaction['count']} seeds; needs only the action compact" in text
    assert not Path("unused").exists()


@pytest.mark.parametrize("faults", [("--faults", "power"), ("--script", "script")])
def test_a_known_power_loss_does_not_hide_a_loss_that_a_plain_crash_causes(sim, faults):
    Path("script").write_text("at 1 pause store for 100ms\nat 2 every 1s for 1.5s power store for 200ms")
    plain = ("store.toml", "--for", "4s", "--rate", "10", "--no-shrink", *faults)
    known = list_losses(sim("store.toml", "--for", "4s", "--rate", "10", "--faults", "power", "--no-shrink"))[0]
    same = sim(*plain, "--seeds", str(known["seed"]), "--known", known["repro"])
    assert (same["exit_code"], same["known"]) == (0, {known["repro"]: 1})
    worse = sim(*plain, "--known", known["repro"], "--param", "bug=keeps nothing", "--out", "worse")
    assert (worse["exit_code"], worse["known"]) == (1, {known["repro"]: 0})
    assert {tuple(each["needs"]) for each in worse["violations"]} == {("crash",)}


def test_a_known_crash_covers_only_its_own_error_and_warns_once_its_repro_passes(sim):
    server = """
    workload = "none"
    param = { error = "lease lost", delay = 1 }
    server.store.command = ["sh", "-c", "sleep {param.delay}; echo fatal: {param.error} >&2; exit 1"]
    server.store.ready.command = ["true"]
    """
    Path("store.toml").write_text(server)
    plain = ("store.toml", "--faults", "none", "--seeds", "0", "--no-shrink")
    known = ("--known", sim(*plain, "--for", "2s")["violations"][0]["repro"], "--out", "other")
    assert sim(*plain, *known, "--param", "error=disk full")["exit_code"] == 1
    reports = [sim(*plain, *known, "--param", f"delay={delay}") for delay in (1, 15)]
    assert [each["exit_code"] for each in reports] == [0, 0]
    assert ["known_not_reproduced" in str(each["warnings"]) for each in reports] == [False, True]
    assert "no longer fails" in str(reports[1]["warnings"])
    Path("store.toml").write_text(server + 'server.store.ports = ["client"]')
    changed = str(sim(*plain, *known)["warnings"])
    assert "cannot be replayed" in changed
    assert "store.toml does not match the repro" in changed
    assert "no longer fails" not in changed


def test_a_released_repro_can_be_known_but_only_for_its_own_program(sim, capsys):
    for name in ("once.py", "repro-7.json"):
        shutil.copy(TESTS / "released/71c7d84b" / name, name)
    options = ("-w", "broadcast", "-n", "3", "--for", "3s", "--seeds", "0..3", "--known", "repro-7.json")
    report = sim("once.py", *options, "--faults", "loss")
    assert (report["exit_code"], report["violating_seeds"]) == (0, 0)
    assert report["known"] == {"repro-7.json": report["seed_verdicts"]["violation"]}
    shutil.copy("once.py", "other.py")
    for program in ("other.py", "store.toml"):
        assert run(["sim", program, "--known", "repro-7.json"]) == 2
        assert f"once.py, not of {program}" in capsys.readouterr().err


def test_an_interrupt_while_a_failure_is_classified_still_saves_it(sim, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("cluster.user_systems.sim.search.sweep.classify_failures", interrupt)
    report = sim(*SEARCH, *SEEDS)
    assert (report["interrupted"], report["seeds"]) == (True, 1)
    assert Path(report["violations"][0]["repro"]).exists()


def test_an_interrupt_while_a_known_failure_is_replayed_keeps_the_report(sim, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    server = 'workload = "none"\nserver.store.command = ["sh", "-c", "sleep 0.3; echo fatal: broken >&2; exit 1"]\n'
    Path("store.toml").write_text(f'{server}server.store.ready.command = ["true"]\n')
    plain = ("store.toml", "--faults", "none", "--for", "1s", "--seeds", "0", "--no-shrink")
    repro = sim(*plain)["violations"][0]["repro"]
    monkeypatch.setattr("cluster.user_systems.sim.search.known.run_program", interrupt)
    report = sim(*plain, "--known", repro)
    assert (report["interrupted"], report["known"]) == (True, {repro: 1})


def test_a_fragile_bug_keeps_three_repros_of_which_the_first_is_one(sim, monkeypatch):
    """Each seed is classified as if all reruns had missed the bug, so it keeps all of its kinds of fault."""
    monkeypatch.setattr("cluster.user_systems.sim.search.needs._Reduction._try", lambda *_: False)
    server = 'workload = "none"\nserver.store.command = ["sh", "-c", "sleep 0.3; echo fatal: broken >&2; exit 1"]\n'
    actions = "".join(f'server.store.action.{name}.command = ["true"]\n' for name in "abc")
    Path("store.toml").write_text(f'{server}server.store.ready.command = ["true"]\n{actions}')
    report = sim("store.toml", "--explore", "1h", "--for", "4s", "--seeds", "0..19", "--no-shrink", "--jobs", "1")
    failures = report["violations"]
    assert (len(failures), failures[0]["needs"]) == (3, [])
    assert sorted(seed for each in failures for seed in each["seeds"]) == list(range(20))
    assert {each["repro"] for each in failures} == set(map(str, Path().glob("repro-*.json")))
    assert any(each["repro"].endswith("-0.json") for each in failures)


def test_a_scripted_action_stays_if_the_check_would_also_fail_without_it(sim):
    server = """
    workload = "none"
    time_to_recover = "10min"  # as a float, the end of this wait is just after the microsecond at which it is due
    server.store.command = ["sleep", "1000"]
    server.store.ready.command = ["true"]
    server.store.action.migrate.command = ["sh", "-c", "echo 1 > {data}/version"]
    check.migrated = { command = ["grep", "2", "{store.data}/version"], precheck = false }
    """
    Path("store.toml").write_text(server)
    Path("script").write_text("at 1 action migrate store\nat 2 pause store for 100ms")
    [failure] = sim(*SEARCH[:3], "--script", "script", "--seeds", "0", "--no-shrink")["violations"]
    assert (failure["needs"], list_verbs(failure)) == (["action:migrate"], ["action"])


def test_needs_are_tested_after_the_search_if_it_had_no_budget_for_reruns(sim, monkeypatch):
    monkeypatch.setattr(RerunBudget, "allows_test", lambda *_, **__: False)
    Path("store.toml").write_text(BROKEN_AT_START)
    report = sim("store.toml", "--explore", "1h", "--for", "4s", "--seeds", "0..5", "--no-shrink", "--jobs", "1")
    [failure] = report["violations"]
    assert (failure["needs"], failure["seeds"]) == ([], list(range(6)))
    assert any("counted 5 failures with an earlier one" in note for note in report["notes"])
    assert sim("--repro", failure["repro"], "store.toml")["replay"]["same"]


def test_a_probe_finds_the_second_bug_of_a_seed_that_repeats_the_first(sim, monkeypatch):
    def allows_test(self, cost, *, is_repeat):
        return not is_repeat

    monkeypatch.setattr(RerunBudget, "allows_test", allows_test)
    Path("script").write_text("at 1 action compact store\nat 2 every 1s for 1.5s power store for 200ms")
    report = sim(*SEARCH, "--script", "script", "--seeds", "0..2", "--no-shrink")
    assert sorted(each["needs"] for each in list_losses(report)) == [["action:compact"], POWER]


def test_a_failure_that_had_no_time_is_not_called_shrunk(sim, monkeypatch, capsys):
    monkeypatch.setattr("cluster.user_systems.sim.search.sweep._OVERTIME_MIN_S", 0)
    Path("store.toml").write_text(BROKEN_AT_START)
    search = ("store.toml", "--explore", "1us", "--for", "4s", "--jobs", "1")
    [failure] = sim(*search)["violations"]
    assert (failure["minimized"], failure["shrink_budget_spent"]) == (False, True)
    assert sim("--repro", failure["repro"], "store.toml")["replay"]["same"]
    assert run(["sim", *search]) == 1
    text = capsys.readouterr().out
    assert "not shrunk: the time ran out" in text
    assert "rerun with --seeds 0 --explore 1h" in text
    [failure] = sim(*search, "--seeds", "0", "--explore", "1h")["violations"]
    assert (failure["minimized"], failure["shrink_budget_spent"], failure["faults"]) == (True, False, [])


def test_the_deadline_stops_a_run_and_keeps_the_saved_repro(sim, monkeypatch):
    def expire(launcher, failing, *_):
        run_program(launcher._replace(deadline_s=0), failing.setup)

    monkeypatch.setattr("cluster.user_systems.sim.search.sweep_repros.shrink", expire)
    Path("store.toml").write_text(BROKEN_AT_START)
    report = sim("store.toml", "--explore", "1h", "--for", "4s", "--seeds", "0")
    [failure] = report["violations"]
    assert (report["exit_code"], failure["minimized"], failure["repro_outdated"]) == (1, False, False)
