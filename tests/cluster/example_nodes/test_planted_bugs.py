"""Every workload catches realistic bugs, and passes the same nodes without them."""

import re

import pytest

from tests.cluster.example_nodes.challenges import Bug, install_node
from tests.cluster.example_nodes.planted_bugs import BUGS, RUNS
from tests.e2e.operated_run import until_successes
from tests.marks import slow_except

pytestmark = pytest.mark.processes

# These runs end after a number of successful operations, so that a busy machine cannot hide the bug.
QUICK = {
    "echo-shares-payload-between-handlers": 150,
    "unique-ids-uses-millisecond-clock": 800,
    "g-set-merge-overwrites": 200,
    "g-counter-writes-without-cas": 300,
    "pn-counter-merge-adds": 1_000,
    "lin-kv-cas-ignores-from": 300,
    "kafka-poll-ignores-offset": 400,
    "txn-list-append-commits-each-operation": 300,
    "txn-rw-register-retries-only-the-cas": 700,
}
# CI catches a bug of each other workload in test_gossip_glomers.py (echo, kafka) or in simulation (unique-ids, g-set).
IN_CI = (
    "g-counter-writes-without-cas",
    "pn-counter-merge-adds",
    "lin-kv-cas-ignores-from",
    "txn-list-append-commits-each-operation",
    "txn-rw-register-retries-only-the-cas",
)


@pytest.mark.parametrize("name", slow_except(BUGS, IN_CI))
def test_planted_bug_is_caught(name, own, tmp_path):
    bug = BUGS[name]
    run = RUNS[bug.run]
    check = "linearizable" if run.workload == "lin-kv" else run.workload
    program = install_node(tmp_path, run.node, Bug(bug.old, bug.new, check))
    operate = until_successes(QUICK[name]) if name in QUICK else None
    report = own(program, f"-w {run.workload} {run.options}", run.script, operate)
    assert (report["exit_code"], report["violated"]) == (1, [check]), report["reason"]
    assert report["witness"]
    if bug.anomalies:
        assert re.split("[ :]", report["checks"][check]["evidence"])[0] in bug.anomalies.split()


@pytest.mark.slow
def test_stale_counter_read_fails_a_strict_run(own, tmp_path):
    run = RUNS["g-counter-wide"]
    barrier = 'node.request(SERVICE, {"type": "write", "key": "barrier", "value": uuid.uuid4().hex}, on_written)'
    program = install_node(tmp_path, run.node, Bug(barrier, "on_written({})", "strict"))
    report = own(program, f"-w {run.workload} {run.options} --strict")
    # Which check fails depends on how many of the final reads seq-kv makes stale.
    assert report["violated"] in (["g-counter"], ["strict"]), report["reason"]


@pytest.mark.slow
@pytest.mark.parametrize("name", RUNS)
def test_unmodified_node_passes_without_warnings(name, own, tmp_path):
    run = RUNS[name]
    report = own(install_node(tmp_path, run.node), f"-w {run.workload} {run.options} --strict", run.script)
    assert (report["exit_code"], report["verdict"], report["warnings"]) == (0, "pass", []), report["reason"]
