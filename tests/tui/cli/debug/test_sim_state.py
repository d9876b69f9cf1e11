"""Node state from end to end: state lines, `--watch` and `--invariant`, in sweeps, in repros and in real time."""

import json
import shlex
from contextlib import chdir
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.sim.sweep.engines import run_chunk
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.run.state_options import parse_state_options
from cluster.user_systems.sim.search.sweep import open_program, sweep_program
from tests.cluster.user_systems.sim.programs import PYTHON
from tests.e2e import cli_process
from tests.e2e.conftest import runtime  # noqa: F401 - fixture
from tests.programs import needs
from tui.cli import run

pytestmark = pytest.mark.exhaustive

# Each node takes the third echo request for its election as the leader of term 1.
USURPER = """
import json, sys
class EchoServer:
    served = 0
    def run(self):
        for line in sys.stdin:
            request = json.loads(line)
            body = request["body"]
            self.served += body["type"] == "echo"
            self.role = "leader" if self.served >= 3 else "follower"
            if "report" in sys.argv:
                print("faultline-state", json.dumps({"role": self.role, "term": 1}), file=sys.stderr)
            body = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
            print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
EchoServer().run()
"""
USURPER_JS = """
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  console.error("faultline-state", JSON.stringify({ role: "leader", term: 1 }));
  const response = { ...body, type: `${body.type}_ok`, in_reply_to: body.msg_id };
  console.log(JSON.stringify({ src: dest, dest: src, body: response }));
});
"""
RULES = """
from pathlib import Path
Path(__file__).with_name("loaded").touch()
def few_requests(states):
    assert sum(state["served"] for state in states.values()) < 4, "four requests"
"""
NODE = (PYTHON, "node.py")
SMALL = ("-w", "echo", "-n", "2", "--rate", "20", "--for", "1s", "--calm", "--faults", "none", "--seeds", "0..0")
WATCHES = ("--watch", "role=echo.role", "--watch", "term=1")


@pytest.fixture(autouse=True)
def _in_folder_with_program(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("node.py").write_text(USURPER)
    Path("rules.py").write_text(RULES)


@pytest.fixture
def cli(capsys):
    def run_command(*arguments):
        return run(list(arguments)), *capsys.readouterr()

    return run_command


@pytest.fixture(scope="module")
def reported_repro(tmp_path_factory):
    """The path of the repro of a node that writes state lines."""
    folder = tmp_path_factory.mktemp("sweep")
    (folder / "node.py").write_text(USURPER)
    with chdir(folder):
        assert run(["sim", *NODE, "report", *SMALL]) == 1
    (repro,) = folder.glob("repro-*.json")
    return str(repro)


def sweep(cli, *arguments):
    code, out, _ = cli("sim", "--json", *arguments)
    return code, json.loads(out)


def test_watch_finds_a_violation_without_changing_the_run(cli):
    code, plain = sweep(cli, *NODE, *SMALL)
    assert (code, plain["state_checks"]) == (0, [])
    for program in ((*NODE, *WATCHES), (*NODE, "report")):
        code, report = sweep(cli, *program, *SMALL)
        (failure,) = report["violations"]
        assert (code, failure["monitor"], failure["operations"]) == (1, "election safety", 6)
        assert [row.split(": ")[1] for row in failure["witness"]] == ["is leader in term 1"] * 2
        assert sorted(report["state_checks"]) == ["election safety", "term never falls"]
        assert report["unchecked"]["log matching"] == "no log field"
        assert report["trace_hash"] == plain["trace_hash"]


def test_watched_leader_that_keeps_its_role_in_a_new_term_is_found(cli):
    role = "role='leader' if self.served else 'follower'"
    term = "term=3 if self.served > 1 else 1 + int(request['dest'][1])"
    code, out, _ = cli("sim", *NODE, *SMALL, "--watch", role, "--watch", term, "--no-shrink")
    assert (code, "are both leader in term 3" in out) == (1, True)
    assert "unchecked  one vote per term, election quorum (no voted_for field); " in out


def test_repro_runs_no_expression_or_file_by_itself(cli):
    options = ("--watch", "served=self.served", "--invariant", "rules.py")
    code, out, _ = cli("sim", *NODE, *SMALL, *options, "--details")
    rows = dict(line.strip().split(None, 1) for line in out.splitlines() if line.startswith(("recheck", "  repro")))
    assert code == 1
    assert "violation  invariant few_requests: four requests" in out
    assert "seed 0: 4 operations" in out
    Path("loaded").unlink()

    assert "four requests" in cli("debug", rows["repro"], "--do", "why violation")[1]
    for command in (("sim", "--repro", rows["repro"], *NODE), ("debug", rows["repro"], *NODE, "--do", "show")):
        code, _, err = cli(*command)
        assert (code, shlex.join(options) in err) == (2, True)
    assert not Path("loaded").exists()

    code, out, _ = cli(*shlex.split(rows["recheck"])[1:])
    assert (code, "the same run as" in out) == (1, True)


def test_watch_reads_an_existing_repro(cli, reported_repro):
    options = ("--watch", "served=self.served", "--do", "show all served")
    _, out, err = cli("debug", reported_repro, *NODE, "report", *options)
    assert (out.count("served 3"), "differs" in err) == (2, False)


def test_repro_does_not_pass_once_its_check_no_longer_runs(cli, reported_repro):
    code, replay = sweep(cli, "--repro", reported_repro, *NODE)
    assert (code, "(election safety) no longer runs" in replay["reason"]) == (3, True)


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        (("--watch", "self.role"), "expected NAME=EXPRESSION"),
        (("--watch", "role=self."), "is not a Python expression"),
        (("--watch", "role=self.rol"), "--watch role never had a value: AttributeError"),
        (("--watch", "role=self.served"), 'expected a word such as "leader"'),
        (("--watch", "x=sys.stdout.write('\\n')"), "a --watch expression changes the run"),
        (("--watch", "log=[(1, 2)] * self.served"), "as in [entry[0] for entry in log]"),
        (("--invariant", "missing.py"), "missing.py is not a file"),
        (("--invariant", "rules.py"), "no node reported any state"),
        (("--invariant", "rules.py", "--watch", "term=1"), "rules.py:5: KeyError: 'served'"),
    ],
)
def test_unusable_option_is_a_one_line_error(cli, options, cause):
    code, _, err = cli("sim", *NODE, *SMALL, *options)
    assert (code, cause in err, err.count("\n")) == (2, True, 1), err


@pytest.mark.parametrize(
    ("condition", "code", "note"),
    [
        ("s['late'] > 0", 0, ""),
        ("s['early'] != 3 or s['late'] > 0", 0, ""),
        ("s['early'] != 3 or s['ltae'] > 0", 3, "'ltae', which no node ever reported"),
        ("s['late'] < 0", 1, ""),
        ("s['ltae'] > 0", 2, ""),
    ],
)
def test_missing_key_is_judged_over_the_whole_sweep(cli, monkeypatch, condition, code, note):
    def choose_short_setups_first(plan, seed):
        setup = choose_setup(plan, seed)
        return replace(setup, operations=setup.operations[: 12 if seed < 2 else None])

    monkeypatch.setattr("cluster.user_systems.sim.search.sweep.choose_setup", choose_short_setups_first)
    Path("rules.py").write_text(f"def rule(states):\n    s = states['n0']['s']\n    assert {condition}")
    watch = "s=dict.fromkeys(['early', 'late'][: 1 + (self.served > 12)], self.served)"
    options = ("-n", "1", "--for", "4s", "--seeds", "0..2", "--watch", watch, "--invariant", "rules.py", "--strict")
    status, out, err = cli("sim", *NODE, *SMALL, *options, "--no-shrink")
    assert (status, note in out, "ever reported" in out) == (code, True, bool(note)), out + err
    assert ("'ltae', which no node ever reported" in out + err) == (code >= 2)


@needs("node")
def test_javascript_node_reports_its_state(cli):
    Path("node.js").write_text(USURPER_JS)
    assert sweep(cli, "node.js", *SMALL, "--no-shrink")[1]["violations"][0]["monitor"] == "election safety"
    assert "--watch needs a Python program" in cli("sim", "node.js", *SMALL, *WATCHES)[2]


@pytest.mark.smoke
@pytest.mark.processes
def test_state_is_checked_in_real_time(runtime, tmp_path):  # noqa: F811
    rules = tmp_path / "roles.py"
    rules.write_text("def nobody_leads(states): return all(each['role'] != 'leader' for each in states.values())")
    options = ("-w", "echo", "-n", "2", "--rate", "200", "--for", "2s", "--json", "--invariant", str(rules))
    done = cli_process.faultline(runtime, "own", PYTHON, str(tmp_path / "node.py"), "report", *options, within_s=100)
    report = json.loads(done.stdout)
    states = {name: check["state"] for name, check in report["checks"].items()}
    assert done.returncode == 1
    assert states.items() >= {("election safety", "violated"), ("invariant nobody_leads", "violated")}
    assert states["term never falls"] == "ok"
    assert report["unchecked"]["log matching"] == "no log field"
    assert sum(row.endswith("is leader in term 1") for row in report["state_witness"]) == 2


def test_typo_ends_the_first_seed_early_but_a_late_attribute_works(cli):
    Path("node.py").write_text(
        USURPER.replace('if "report"', 'if self.served > 5: self.late = 1\n            if "report"')
    )
    assert cli("sim", *NODE, *SMALL, "--watch", "late=self.late")[0] == 0
    _, _, err = cli("sim", *NODE, *SMALL, "--watch", "late=self.late", "--watch", "role=self.rol")
    assert ("late has no value yet" in err, "did you mean 'role'?" in err) == (True, True)


def test_worker_checks_the_users_file_and_a_typo_in_a_later_seed_is_an_error(monkeypatch):
    rules = Path("rules.py").absolute()
    Path("worker").mkdir()
    for path in (rules, Path("worker/rules.py")):
        path.write_text("def rule(states): return True")

    def engine(chunks):
        monkeypatch.chdir("worker")
        yield run_chunk(next(chunks))
        rules.write_text("def rule(states): assert states['n0']['served'] != 2 or typo")
        yield from map(run_chunk, chunks)

    options = UserNodeOptions(command=(), workload="echo")
    plan = build_plan(
        options, ("n0",), 1, rate=20, varies_latency=False, duration_us=1_000_000, faults="none", script=[]
    )
    state_options = parse_state_options(["served=self.served"], ["rules.py"])
    with open_program(NODE, state_options) as program, pytest.raises(UsageError, match=r"seed 1: .*NameError"):
        sweep_program(program, plan, range(3), engine)
