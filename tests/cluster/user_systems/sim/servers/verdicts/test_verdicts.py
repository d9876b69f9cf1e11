"""Correct servers that recover slowly, lack `cas` or need no majority, each with a broken twin."""

import sys

import pytest
from msgspec.structs import replace

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

# The adapter holds the data itself. `OVERRIDE` can replace its response.
ADAPTER = """
import json, sys, time
began, data = time.monotonic(), {}
for line in sys.stdin:
    message = json.loads(line)
    body, age = message["body"], time.monotonic() - began
    f, key, response = body["type"], body.get("key"), {}
    if f != "init" and (response := OVERRIDE or {}):
        pass
    elif f == "add":
        data.setdefault(key, []).append(body["element"])
    elif f == "read":
        response = dict(value=data.get(key))
    elif f == "cas" and data.get(key) != body["from"]:
        response = dict(code=22)
    elif f != "init":
        data[key] = body.get("value", body.get("to"))
    response.update(type="error" if "code" in response else f + "_ok", in_reply_to=body["msg_id"])
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=response)), flush=True)
"""
REPLICAS = """
role = { command = ["echo", "primary 1"], leader = "primary", term = '(\\d+)' }
[server.copy]
count = 2
command = ["sleep", "999"]
role = { command = ["echo", "replica 1"], leader = "primary", term = '(\\d+)' }
"""


@pytest.fixture
def run(tmp_path):
    def run_seed(override, *script, workload="lin-kv", rest="", **options):
        (tmp_path / "adapter.py").write_text(ADAPTER.replace("OVERRIDE", override))
        (tmp_path / "db.toml").write_text(
            f"workload = '{workload}'\nready_timeout = '60s'\n[server.db]\ncommand = ['sleep', '999']\n"
            f"client = ['{sys.executable}', '-S', '{{dir}}/adapter.py']\n{rest}"
        )
        with open_sweep(tmp_path / "db.toml", *script, for_s=4, rate=30, varies_latency=False) as (launcher, plan):
            setup = choose_setup(plan, 0)
            setup = replace(setup, faults=(), strike_kinds=(), options=replace(setup.options, **options))
            return run_program(launcher, setup)

    return run_seed


@pytest.mark.parametrize(
    ("workload", "override", "verdict"),
    [
        ("g-set", "f == 'read' and 3 < age < 55 and dict(value=[])", "pass"),
        ("g-set", "f == 'read' and 3 < age and dict(value=[])", "violation"),
        ("g-set", "3 < age and dict(code=11)", "unknown"),
        ("lin-kv", "3 < age < 55 and dict(code=11)", "pass"),
    ],
)
def test_final_reads_wait_for_the_ready_timeout(run, workload, override, verdict):
    assert run(override, workload=workload).verdict == verdict


def test_store_without_cas_passes_after_one_attempt(run):
    outcome = run("f == 'cas' and dict(code=10)", is_strict=True, availability=1.0)
    assert (outcome.verdict, list(outcome.state_gaps)) == ("pass", ["cas"])
    assert outcome.succeeded == len(outcome.started) - 1


@pytest.mark.parametrize(
    ("override", "options", "verdict"),
    [
        ("f == 'cas' and dict(code=10) or f == 'read' and dict(code=20)", {}, "violation"),
        ("f == 'cas' and dict(code=11)", {}, "vacuous"),
        ("f != 'read' and dict(code=10)", {}, "vacuous"),
        ("f == 'cas' and dict(code=10 if age > 2 else 22)", {}, "violation"),  # it has refused matching values
        ("f == 'cas' and dict(code=10 if age > 2 else 30)", {}, "vacuous"),  # a conflict shows that it has a cas
        ("f == 'cas' and dict(code=10)", {"has_server_rules": False}, "vacuous"),
    ],
)
def test_missing_cas_excuses_nothing_else(run, override, options, verdict):
    assert run(override, **options).verdict == verdict


@pytest.mark.parametrize(
    ("override", "outcomes"), [("None", ["met", "missed"]), ("age > 1 and dict(code=11)", ["missed", "met"])]
)
def test_writes_decide_whether_a_leader_needs_a_majority(run, override, outcomes):
    script = ("at 1 isolate db", "at 1 expect leader within 2.5s", "at 1 expect no leader within 2.5s")
    _, *expectations = run(override, *script, rest=REPLICAS).script_results
    assert [line.overall.outcome for line in expectations] == outcomes
