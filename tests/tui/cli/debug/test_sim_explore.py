"""`faultline sim --explore`, with a server whose compaction is safe only if nothing interrupts it."""

import json
import re
from pathlib import Path

import pytest

from tests.cluster.sim.sweep.test_dask_engine import farm
from tests.programs import needs
from tui.cli import run

pytestmark = [needs("native"), pytest.mark.exhaustive]

STORE = """
workload = "none"
param = { copies = 1, method = "rename" }

[explore]
param.method = ["rename", "in-place"]
param.copies = [1, 2]
milestone = { compactions = "^compacted", "disk repairs" = "^repaired" }

[server.store]
count = "{param.copies}"
file.state = "1"
command = ["sh", "-c", '''
  cd {data}; test -s state || { echo "fatal: the state is empty"; exit 1; }
  compact() { if [ {param.method} = rename ]; then echo 1 > new; mv new state; else echo 1 > state; fi; }
  trap 'compact; echo compacted' USR1
  while :; do sleep 100 & wait; kill $!; done
''']
action.compact = { effect = "maintain", command = ["sh", "-c", "kill -USR1 {pid}; sleep 0.2"] }
"""
BROKEN_ACTION = STORE.replace("kill -USR1 {pid}", "exit 1")
EXPLORE = ("store.toml", "--explore", "1h", "--faults", "crash,compact", "--jobs", "1")
EXAMPLES = Path(__file__).parents[4] / "cluster/examples"


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("store.toml").write_text(STORE)

    def sim(*arguments):
        code = run(["sim", *arguments, "--json"])
        output = capsys.readouterr()
        return json.loads(output.out) if output.out else (code, output.err)

    return sim


@pytest.mark.slow
def test_ordinary_sweep_misses_a_crash_inside_an_action(sim):
    assert sim("store.toml", "--faults", "crash,compact", "--param", "method=in-place")["exit_code"] == 0


def test_finds_a_crash_inside_an_action_and_its_repro_is_ordinary(sim):
    [failure] = sim(*EXPLORE, "--seeds", "0..99", "--stop", "1")["violations"]
    assert failure["code"] == "crash fatal the state is empty"
    assert failure["conditions"]["params"]["method"] == "in-place"
    assert [line.split()[2] for line in failure["faults"]] == ["action", "crash"]
    assert "between truncating `state` and writing it" in failure["crash_details"][0]
    assert sim(*EXPLORE, "--seeds", str(failure["seed"]), "--no-shrink", "--out", "again")["exit_code"] == 1

    replay = ("--repro", failure["repro"], "store.toml")
    same = sim(*replay)
    assert (same["exit_code"], same["replay"]["same"]) == (1, True)
    fixed = sim(*replay, "--param", "method=rename")
    assert (fixed["exit_code"], fixed["replay"]["swept"]) == (0, True)
    assert "method=in-place" not in fixed["coverage"]["settings"]
    assert fixed["coverage"]["situations"]["crashes_in_an_action"]
    assert any(point.startswith("'rename new to state'") for point in fixed["coverage"]["risky_points"])
    assert any("its crash point, before 'write state', never came" in note for note in fixed["notes"])
    assert sim(*replay, "--param", "method=rename", "--explore", "1us", "--jobs", "1")["exit_code"] == 3

    Path("broken.toml").write_text(BROKEN_ACTION)
    untested = sim("--repro", failure["repro"], "broken.toml", "--seeds", str(failure["seed"]))
    assert (untested["exit_code"], "compact" in untested["reason"]) == (3, True)
    assert "method=in-place" in Path(failure["page"]).read_text()

    # A value that the file does not list never reaches the command.
    marker = Path("marker").absolute()
    repro = Path(failure["repro"])
    repro.write_text(repro.read_text().replace('"in-place"', f'"$(touch {marker})"'))
    assert not sim(*replay, "--seeds", "0")["replay"]["reproduced"]
    assert not marker.exists()

    repro.write_text(re.sub(r'"duration_us": \d+', '"duration_us": 0', repro.read_text()))
    assert run(["sim", *replay]) == 2


def test_a_repeated_crash_is_the_same_kind_as_a_single_one(sim):
    Path("store.toml").write_text(STORE.replace("echo compacted", "echo fatal: broken; exit 1"))
    Path("script").write_text("at 1 action compact store1\nat 2 action compact store2")
    options = ("--explore", "1h", "--param", "copies=2", "--script", "script", "--seeds", "0", "--no-shrink")
    [failure] = sim("store.toml", *options)["violations"]
    assert failure["evidence"].endswith("(and 1 more)")
    assert failure["code"] == "crash fatal broken"


def test_counts_agree_with_the_log_and_the_report_names_what_never_happened(sim, capsys):
    calm = ("store.toml", "--explore", "1h", "--faults", "compact", "--param", "copies=1", "--seeds", "0")
    coverage = sim(*calm, "--log-dir", "logs")["coverage"]
    count = Path("logs/store.log").read_text().count(" compacted\n")
    assert count > 0
    assert coverage["milestones"] == {"compactions": count, "disk repairs": 0}
    assert coverage["actions"] == {"compact": count}
    assert not any(coverage["situations"].values())
    assert run(["sim", *calm]) == 0
    assert re.search(
        rf"(?s)reached +compactions {count}\n.*never +.*crashes in recovery.*disk repairs", capsys.readouterr().out
    )


def test_an_action_that_never_succeeds_is_a_warning_and_damage_is_not_explored(sim):
    actions = 'action.broken.command = ["false"]\naction.chop = { effect = "damage", command = ["true"] }'
    Path("store.toml").write_text(STORE.replace("test -s state", "true") + actions)
    report = sim("store.toml", "--explore", "1h", "--seeds", "0..7", "--jobs", "1", "--param", "copies=1")
    assert list(report["coverage"]["actions"]) == ["compact", "broken"]
    assert any("broken never succeeded: broken on store exited with 1" in each["text"] for each in report["warnings"])


def test_search_is_vacuous_if_its_only_action_is_broken(sim):
    Path("store.toml").write_text(STORE.replace("kill -USR1 {pid}; sleep 0.2", "exit 7"))
    report = sim(*EXPLORE, "--seeds", "0..7")
    assert report["faults"]["crash"]
    assert report["exit_code"] == 3


def test_workers_explore_the_same_runs(sim, tmp_path):
    options = (*EXPLORE[:-2], "--seeds", "0..3", "--no-shrink")
    with farm(tmp_path, "worker") as dask:
        reports = [sim(*options, *engine) for engine in (("--jobs", "1"), (), ("--engine", dask.address))]
    assert reports[0]["seeds"] == 4
    assert reports[0]["trace_hash"] == reports[1]["trace_hash"] == reports[2]["trace_hash"]
    assert reports[0]["coverage"] == reports[1]["coverage"] == reports[2]["coverage"]


def test_time_ends_the_search(sim):
    report = sim(str(EXAMPLES / "echo.py"), "-w", "echo", "-n", "2", "--for", "3s", "--explore", "1us", "--jobs", "1")
    assert (report["exit_code"], report["seeds"], report["coverage"]["next_seed"]) == (0, 1, 1)


def test_finds_the_bug_of_message_nodes(sim):
    program = str(EXAMPLES / "buggy_broadcast.py")
    options = ("-w", "broadcast", "--explore", "1h", "--seeds", "0..19", "--stop", "1", "--no-shrink", "--jobs", "1")
    [failure] = sim(program, "-n", "2", "--rate", "5", "--for", "5s", *options)["violations"]
    assert sim("--repro", failure["repro"], program)["replay"]["same"]


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("param.copys = [1]", "explore.param: unknown parameter 'copys'"),
        ("param.copies = []", "explore.param.copies: list at least one value"),
        ('param.copies = ["two"]', "explore.param.copies: expected an integer"),
        ("param.copies = [1, 5000]", "server.store.count"),
        ('costly_actions = ["compress"]', "explore.costly_actions: unknown value 'compress'"),
        ('workloads = ["g-set"]', "needs a server that has a `client`"),
    ],
)
def test_a_bad_choice_is_rejected_before_the_first_seed(sim, capsys, line, error):
    Path("store.toml").write_text(STORE.replace("param.copies = [1, 2]", line))
    assert run(["sim", *EXPLORE]) == 2
    assert error in capsys.readouterr().err


def test_a_script_keeps_the_servers_that_it_names(sim):
    Path("store.toml").write_text(STORE.replace("copies = 1,", "copies = 2,"))
    Path("script").write_text("at 1 pause store2 for 1s")
    report = sim("store.toml", "--explore", "1h", "--script", "script", "--seeds", "0..3", "--jobs", "1")
    assert (report["exit_code"], report["faults"]) == (0, {"pause": 4})
    assert list(report["coverage"]["settings"]) == ["method=rename", "method=in-place"]


def test_network_faults_are_explored_if_only_a_variant_has_peers(sim):
    coverage = sim("store.toml", "--explore", "1h", "--seeds", "0", "--no-shrink")["coverage"]
    assert "partition" in coverage["faults"]
    assert "failovers" in coverage["situations"]


def test_a_search_without_any_fault_or_successful_action_proves_nothing(sim):
    Path("store.toml").write_text(BROKEN_ACTION)
    report = sim("store.toml", "--explore", "1h", "--faults", "compact", "--seeds", "0")
    assert (report["exit_code"], report["reason"]) == (3, "no fault was injected, and no action succeeded")


def test_an_explored_workload_runs_if_the_file_has_no_default(sim):
    text = STORE.replace("[explore]", '[explore]\nworkloads = ["echo"]')
    Path("store.toml").write_text(f'{text}client = ["{{python}}", "{EXAMPLES}/echo.py"]')
    assert sim("store.toml", "--explore", "1h", "--faults", "none", "--for", "2s", "--seeds", "0")["succeeded"]


def test_a_password_cannot_be_explored(sim, capsys):
    client = 'ports = ["client"]\nclient = "redis://:{param.method}@127.0.0.1:{client}"'
    Path("store.toml").write_text(STORE + client)
    code = run(["sim", *EXPLORE, "--seeds", "0", "--no-shrink"])
    output = "".join(capsys.readouterr())
    assert "in-place" not in output
    assert (code, "explore.param.method: it changes a password" in output) == (2, True)
