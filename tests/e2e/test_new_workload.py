"""Applies the recipe in the docstring of `cluster.user_systems.workloads` to a copy of the source, and runs it."""

import json
import re
import shutil
import sys
import textwrap
from functools import partial

import pytest

from cluster.check.workloads import registry
from cluster.user_systems import workloads
from tests.e2e.cli_process import ROOT, faultline
from tests.e2e.operated_run import run_own, until_successes
from tests.marks import slow_except
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

# A message node, which also serves as the adapter of an idle server.
NODE = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    response = dict(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    if body["type"] == "square":
        response["result"] = -1 if sys.argv[1] == "broken" else body["number"] ** 2
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=response)), flush=True)
"""
EVIDENCE = re.compile(r"wrong-square.*: the square of \d+ is not -1")


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    root = tmp_path_factory.mktemp("source")
    shutil.copy(ROOT / "faultline_start.py", root)
    for package in ("cluster", "scenarios", "tui"):
        # Other tests write bytecode meanwhile, through temporary files.
        shutil.copytree(ROOT / package, root / package, ignore=shutil.ignore_patterns("*.pyc.*"))
    steps = re.findall(r"^\d\. (\w+) .*`(\S+)`:\n\n((?: {8}.*\n|\n)+)", workloads.__doc__, re.MULTILINE)
    assert len(steps) == 4
    for verb, path, block in steps:
        code = textwrap.dedent(block)
        if verb == "Add":
            import_line, entry = code.strip().splitlines()
            code = re.sub(r"(?ms)^(WORKLOADS\b.*?)^}", rf"{import_line}\n\1{entry}}}", (root / path).read_text())
        (root / path).write_text(code)
    return str(root)


def write_target(directory, kind, variant):
    """Return the arguments that run the new workload on message nodes or on a server."""
    (directory / "node.py").write_text(NODE)
    command = [sys.executable, str(directory / "node.py"), variant]
    if kind == "nodes":
        return [*command, "--workload", "square", "-n", "1"]
    file = directory / "servers.toml"
    file.write_text(f"workload = 'square'\n[server.idle]\ncommand = ['sleep', '999']\nclient = {command}\n")
    return [str(file)]


def read_report(done, exit_code):
    assert done.returncode == exit_code, done.stderr
    return json.loads(done.stdout)


@pytest.mark.preflight
def test_every_generator_has_a_checker():
    assert workloads.WORKLOADS.keys() == {"lin-kv", *registry.WORKLOADS}


@pytest.mark.processes
@pytest.mark.parametrize("kind", slow_except(["nodes", "servers"], ["servers"]))
def test_own_and_check_find_the_planted_bug(source, runtime, tmp_path, kind):
    own = partial(
        run_own, runtime, until_successes(30), "--json", "--rate=100", PYTHONPATH=source, XDG_STATE_HOME=str(tmp_path)
    )
    assert read_report(own(*write_target(tmp_path, kind, "correct")), 0)["checks"]["square"]["checked"] >= 30

    report = read_report(own(*write_target(tmp_path, kind, "broken")), 1)
    assert EVIDENCE.match(report["checks"]["square"]["evidence"])
    assert report["page"]
    checked = read_report(faultline(runtime, "check", "--json", report["recording"], PYTHONPATH=source), 1)
    assert EVIDENCE.match(checked["anomalies"][0]["summary"])


@pytest.mark.parametrize("kind", ["nodes", pytest.param("servers", marks=[needs("native"), pytest.mark.slow])])
def test_sim_finds_and_shrinks_the_planted_bug(source, runtime, tmp_path, kind):
    run = partial(faultline, runtime, within_s=None, PYTHONPATH=source)
    sim = partial(run, "sim", "--json", "--seeds=1", "--for=2s", "--rate=20", "--faults=none", f"--out={tmp_path}")
    assert read_report(sim(*write_target(tmp_path, kind, "correct")), 0)["succeeded"]

    (failure,) = read_report(sim(*write_target(tmp_path, kind, "broken")), 1)["violations"]
    assert (failure["monitor"], failure["code"], failure["operations"]) == ("square", "wrong-square", 1)
    assert EVIDENCE.search(run("debug", failure["repro"], "--do", "why violation").stdout)


def test_check_detects_the_workload_of_a_history(source, runtime):
    records = [{"process": 0, "type": kind, "f": "square", "value": 1} for kind in ("invoke", "ok")]
    history = "\n".join(map(json.dumps, records)).encode()
    done = faultline(runtime, "check", "--json", "-", stdin=history, within_s=None, PYTHONPATH=source)
    assert read_report(done, 0)["workload"] == "square"
