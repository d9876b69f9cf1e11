"""The health checks, the failover test and the probes, on a real Redis primary and its replica."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.core.types import SECOND
from scenarios.drill.model.server_outcome import Damage
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import FailoverTable, HealthCheck
from scenarios.drill.servers.orders import application
from scenarios.drill.servers.orders.ledger import Ledger
from scenarios.drill.servers.outcome import inspection
from scenarios.drill.servers.proof import prove_cause
from scenarios.drill.servers.shell.shells import ScriptResult
from tests.e2e.cli_process import faultline
from tests.programs import needs
from tests.scenarios.drill.servers.files import write_drill
from tests.scenarios.drill.servers.orders.test_application import NOW_S, Store, write_orders
from tests.scenarios.drill.servers.responder import Responder

SERVERS = r"""
[server.main]
ports = ["client"]
command = ["redis-server", "{data}/redis.conf"]
file."redis.conf" = "port {client}\nbind 127.0.0.1\ndir {data}\nrepl-diskless-sync-delay 0\n"
ready = { tcp = "127.0.0.1:{client}", send = "ROLE\r\n", expect = "master|connected" }
role = { tcp = "127.0.0.1:{client}", send = "ROLE\r\n", leader = "master" }
client = "redis://127.0.0.1:{client}"
target = "leader"

[server.copy]
extends = "main"
command = ["redis-server", "{data}/redis.conf", "--replicaof", "127.0.0.1", "{main.client}"]
"""
CAUSES = """
shell.command.main = 'PATH=$SYSTEM_PATH exec redis-cli -p {main.client} "$@"'
shell.command.copy = 'PATH=$SYSTEM_PATH exec redis-cli -p {copy.client} "$@"'
shell.command.acknowledged = "grep -E -m $1 'write (ok|slow)' logs/app.log | grep -o 'order-[0-9]*'"
other_changes = ["rotate the logs"]
failover.script = "test $FAILED = main; copy replicaof no one"
alert.NoCandidate.probe = "echo no replica can be promoted; copy config get replica-priority | grep -qx 100"
health.waived = { problem = "The priority was changed", check = "test ! -e injected" }

[health.read_only]
problem = "The replica accepts writes"
check = "echo replica-read-only is off; copy config get replica-read-only | grep -qx yes"

[cause.priority]
diagnosis = "The replica's priority is 0"
change = "maintenance on copy"
inject = "copy config set replica-priority 0; touch injected"
alert = "NoCandidate"
check = "copy config get replica-priority | grep -qx 100"
waives = ["waived"]
repair = ["copy config set replica-priority 100"]
detail = ["copy"]
severity = 3
"""


def on_redis(test):
    for mark in (pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(300)):
        test = mark(test)
    return needs("redis-server", "redis-cli")(test)


async def test_health_check_may_fail_at_first(monkeypatch):
    monkeypatch.setattr(inspection, "_RETRY_PAUSE_S", 0)
    results = [ScriptResult(0, []), ScriptResult(1, ["catching up"])]

    async def run(script, timeout_s):
        return results.pop()

    assert await inspection.find_damage({"lag": HealthCheck(problem="", check="")}, run) == ()
    assert results == []


@pytest.mark.parametrize(
    ("listing", "evidence"),
    [
        pytest.param('"order-1"|{0}', "", id="quoted key"),
        pytest.param("order-1 {0}\norder-2 {1}", "", id="sent but not acknowledged"),
        pytest.param("order-1 {0}\norder-1-2 {0}", "", id="duplicate"),
        pytest.param("order-1 {0}\norder-test 1", "", id="test write"),
        pytest.param("order-1 {0}\norder-3 3\norder-4", "", id="test writes with unused numbers"),
        pytest.param("\n".join(f"order-{n} {n}" for n in range(3, 9)), "6 orders with a key", id="never sent"),
        pytest.param("order-1 {0}\norder-2 2", "such as order-2", id="value from the key"),
        pytest.param("order-1 {0}\norder-2-2 {0}", "such as order-2-2", id="value of another order"),
        pytest.param("", "printed no line", id="broken script"),
    ],
)
async def test_order_is_invented_unless_the_application_sent_it(tmp_path, listing, evidence):
    ledger = Ledger(has_random_values=True)
    (tmp_path / "stored-orders").write_text(listing.format(ledger.place(1), ledger.place(2)))
    ledger.record_write(1, 0, 1)
    found = await inspection.find_invented_orders("", ledger, AsyncMock(return_value=ScriptResult(0, [])), tmp_path)
    assert [evidence in damage.evidence for damage in found] == ([True] if evidence else [])


class ExpiringStore(Store):
    """Ends the failover test, as its deadline would, when the audit has had `reads` responses."""

    def __init__(self, failing, reads):
        super().__init__(failing)
        self.reads = reads

    async def wait_for(self, work, timeout_s):
        async with asyncio.timeout(None) as self.deadline:
            await work

    async def execute(self, text):
        self.reads -= text.startswith("get")
        if self.reads == -1:
            self.deadline.reschedule(0)
        if self.reads < 0:
            await asyncio.Event().wait()
        return await super().execute(text)


@pytest.mark.parametrize(
    ("failing", "reads", "unread", "error"),
    [
        pytest.param([], 2, 0, "", id="all read"),
        pytest.param([], 1, 1, "", id="too many orders"),
        pytest.param(["order-1"], 2, 1, "reads fail after the failover: timeout", id="failed read"),
        pytest.param([], 0, 2, "reads fail after the failover: no response", id="no response"),
    ],
)
async def test_reads_must_work_after_the_failover(monkeypatch, failing, reads, unread, error):
    store = ExpiringStore(failing, reads)
    ledger = write_orders(store, 3)
    ledger.record_read(0, 3, 4, is_present=False)
    monkeypatch.setattr(application, "now_us", lambda: NOW_S * SECOND)
    monkeypatch.setattr(inspection, "asyncio", SimpleNamespace(wait_for=store.wait_for))
    test = inspection.FailoverTest(store, ledger, AsyncMock(return_value=ScriptResult(0, [])), print)
    test._kill_primary = AsyncMock()
    result = await test.run(FailoverTable(script="promote"))
    assert (result.lost, result.unread, result.error) == (0, unread, error)


async def test_failed_failover_script_is_reported_with_its_last_line():
    store = Store()
    run_script = AsyncMock(return_value=ScriptResult(1, ["promoting", "no standby"]))
    test = inspection.FailoverTest(store, Ledger(), run_script, print)
    test._kill_primary = AsyncMock()
    result = await test.run(FailoverTable(script="promote"))
    assert (result.has_failed, result.error) == (True, "no standby")


@on_redis
def test_working_service_on_a_damaged_cluster_scores_70(tmp_path):
    script = """
        at 0 ack
        at 0 severity 3
        at 0 diagnose priority
        at 0 detail the priority of copy is zero
        at 0 pin changes maintenance
        at 0 pin trace/alerts promoted
        at 1 shell copy config set replica-read-only no; copy del $(acknowledged 3)
        at 1 shell copy config set replica-priority 100
    """
    options = ("--servers", write_drill(tmp_path, CAUSES, SERVERS), "--scale", "0.1", "--script", "-", "--json")
    done = faultline(tmp_path, "drill", *options, stdin=script.encode(), within_s=250, XDG_STATE_HOME=str(tmp_path))
    result = json.loads(done.stdout)
    servers = result["log"]["servers"]
    assert (done.returncode, result["score"]["total"], result["score"]["recovered"]) == (1, 70, True), done.stderr
    assert (servers["is_cause_gone"], servers["losses"], result["score"]["parts"]["evidence"]) == (True, [], 10)
    assert [Damage(**damage) for damage in servers["inspection"]["damage"]] == [
        Damage("read_only", "The replica accepts writes", "replica-read-only is off")
    ]
    postmortem = faultline(tmp_path, "drills", "--postmortem", XDG_STATE_HOME=str(tmp_path)).stdout
    assert f"if main died now, 3 of {servers['acknowledged']} orders would be lost" in postmortem
    assert "Alert NoCandidate fired: no replica can be promoted" in postmortem


@pytest.mark.slow
@on_redis
@pytest.mark.parametrize(
    ("script", "error"),
    [
        ("echo no standby; false", "no standby"),
        ("true", "writes fail after the failover: there is no leader"),
        ("echo no votes; sleep 99", "no server took over in time: no votes"),
    ],
)
async def test_failed_failover_and_unreadable_order_are_reported(tmp_path, script, error):
    drill = load_server_drill(write_drill(tmp_path, CAUSES.replace("copy replicaof no one", script), SERVERS), 1)
    commands = [*drill.cause.repair, "main rpush list 1; main rename list $(acknowledged 1)"]
    outcome = (await Responder(drill, scale=0.1).run(commands)).log.servers
    assert (outcome.inspection.failover.error, outcome.lost_by_trainee, outcome.unverified) == (error, 1, 0)


@on_redis
async def test_validation_rejects_a_check_that_fails_on_a_healthy_cluster(tmp_path, monkeypatch):
    monkeypatch.setattr(inspection, "HEALTH_PATIENCE_S", 0)
    drill = load_server_drill(write_drill(tmp_path, CAUSES.replace("-qx yes", "-qx on"), SERVERS), 1)
    reason = "health.read_only fails before the incident: replica-read-only is off"
    assert await prove_cause(drill, print) == (False, reason)
