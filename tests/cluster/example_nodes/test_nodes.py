"""The example nodes pass without their bugs and fail with them."""

import json
import os
import subprocess
import sys

import pytest

from tests.cluster.example_nodes.challenges import Bug, install_node
from tests.e2e import cli_process
from tests.e2e.operated_run import until_successes, wait_for_successes
from tests.programs import needs

pytestmark = pytest.mark.processes
slow = pytest.mark.slow

BROADCAST = "-w broadcast --rate 100 --for 2s"
PARTITION = "at 0.3 partition n0 n1 | rest for 500ms"
# The change that docs/tutorials/own-tutorial.md makes.
TUTORIAL_FIX = Bug("start=len(log) - 1", "start=acked[peer]", check="")


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["gossip.py", pytest.param("broadcast.mjs", marks=needs("node"))])
def test_broadcast_survives_a_partition(name, own, tmp_path):
    async def operate(lab):
        await lab.order("partition n0 n1 | rest")
        await lab.until(lambda view: view.traffic.counts.dropped)
        await lab.order("heal")
        await wait_for_successes(lab, 100)

    report = own(install_node(tmp_path, name), BROADCAST, operate=operate)
    assert report["verdict"] == "pass", report["reason"]


@slow
def test_partition_of_idle_gossip_nodes_is_vacuous(own, tmp_path):
    script = "at 0.5 workload off\nat 2 partition n0 n1 | rest for 500ms\nat 3 workload 100"
    report = own(install_node(tmp_path, "gossip.py"), "-w broadcast --rate 100 --for 3.5s -- --no-retry", script)
    assert report["verdict"] == "vacuous"


@slow
@pytest.mark.parametrize(("fix", "violated"), [(None, ["broadcast"]), (TUTORIAL_FIX, [])], ids=["buggy", "fixed"])
def test_tutorial_fix_stops_the_loss(fix, violated, own, tmp_path):
    # A retry right after one partition can hide the bug, but retries are too far apart to do so twice.
    script = f"{PARTITION}\nat 1.2 partition n0 n1 | rest for 300ms"
    report = own(install_node(tmp_path, "buggy_broadcast.py", fix), BROADCAST, script)
    assert (report["exit_code"], report["violated"]) == (len(violated), violated)


@pytest.mark.exhaustive
@needs("node")
def test_javascript_echo_passes(own, tmp_path):
    report = own(install_node(tmp_path, "echo.mjs"), "-w echo -n 1 --rate 200", operate=until_successes(10))
    assert report["verdict"] == "pass"


@slow
def test_raft_is_linearizable_under_every_nemesis(own, tmp_path):
    options = "--nemesis partition,kill,pause --nemesis-interval 2 --rate 50 --for 12s"
    report = own(install_node(tmp_path, "raft.py"), options)
    assert report["verdict"] == "pass", report["reason"]


@pytest.mark.exhaustive
def test_raft_keeps_its_data_when_every_node_crashes(own, tmp_path):
    async def operate(lab):
        await wait_for_successes(lab, 30)
        await lab.order("crash all for 100ms")
        await lab.until(lambda view: all((node.process, node.epoch) == ("up", 2) for node in view.nodes.values()))
        await wait_for_successes(lab, 30)

    report = own(install_node(tmp_path, "raft.py"), "-n 3 --rate 100", operate=operate)
    assert report["verdict"] == "pass", report["reason"]


@slow
def test_raft_with_the_ack_bug_is_not_linearizable(own, tmp_path):
    report = own(install_node(tmp_path, "raft.py"), "--nemesis partition --for 120s -- --ack-bug --no-state")
    assert report["violated"] == ["linearizable"]


def test_raft_remembers_its_vote_after_a_torn_write(tmp_path):
    program = install_node(tmp_path, "raft.py")

    def request_vote(candidate, term):
        init = {"type": "init", "msg_id": 1, "node_id": "n0", "node_ids": ["n0", "n1", "n2"]}
        vote = {"type": "request_vote", "term": term, "last_log_index": 0, "last_log_term": 0}
        messages = [{"src": "c0", "dest": "n0", "body": init}, {"src": candidate, "dest": "n0", "body": vote}]
        sent = run_alone(program, "".join(json.dumps(each) + "\n" for each in messages), FAULTLINE_DATA=str(tmp_path))
        return next(body["vote_granted"] for body in sent if "vote_granted" in body)

    assert request_vote("n1", term=5)
    with open(tmp_path / "raft.jsonl", "a") as file:
        file.write('{"term": 6, "vot')
    assert not request_vote("n2", term=5)
    assert request_vote("n2", term=7)
    assert not request_vote("n1", term=7)


@pytest.mark.exhaustive
def test_gossip_node_reproduces_its_output_from_exported_input(own, runtime, tmp_path):
    async def operate(lab):
        await lab.until(lambda view: any(node.node == "n3" and node.sent >= 50 for node in view.traffic.counts.nodes))

    program = install_node(tmp_path, "gossip.py")
    recording = str(tmp_path / "run.flt")
    own(program, f"{BROADCAST} --record {recording} -- --no-retry", operate=operate)
    exported = cli_process.faultline(runtime, "export", recording, "--to", "stdin", "--node", "n3").stdout
    events = map(json.loads, cli_process.faultline(runtime, "export", recording).stdout.splitlines())
    records = {record["id"]: record for event in events for record in event.get("records", ())}
    recorded = [json.loads(record["body"]) for record in records.values() if record["sender"] == "n3"]
    assert len(recorded) >= 50
    assert run_alone(program, exported, "--no-retry")[:50] == recorded[:50]


def run_alone(program, stdin, *arguments, **environment):
    """Run a Python node without faultline or site packages, and return the bodies of its messages."""
    done = subprocess.run(
        [sys.executable, "-E", "-S", program, *arguments],
        input=stdin,
        capture_output=True,
        text=True,
        check=True,
        timeout=cli_process.DEADLINE_S,
        env=os.environ | environment,
    )
    return [json.loads(line)["body"] for line in done.stdout.splitlines()]
