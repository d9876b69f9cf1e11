"""Which failures are the responder's. The page comes at 5 s, and the service is clean again from 60 s."""

import pytest

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.servers.orders.application import Request
from scenarios.drill.servers.outcome.added_impact import find_added_outages

# Each failure has its operations, period, error and latency. The first that applies to a request counts.
READ_ONLY = ("write", 0, 60, "read-only", 0)
LOCKED = ("write", 0, 60, "timeout", 2)
STOPPED = ("read write", 20, 50, "refused", 0)


def read_only(began_s, ended_s):
    return "write", began_s, ended_s, "read-only", 0


def find(failures, stalls=(), text=""):
    requests = []
    for tick in range(1500):
        operation, at_s = ("write", "read")[tick % 2], tick / 10
        results = (result for names, began, ended, *result in failures if operation in names and began <= at_s < ended)
        error, latency_s = next(results, ("", 0))
        requests.append(Request(operation, tick, at_s, at_s + latency_s + 0.01, error, error == "refused"))
    commands = [
        ActionRecord(at_s, DrillAction(Verb.SHELL, text or f"set at {at_s}"), ended_s=at_s + 1)
        for at_s in (10, 20, 21, 80)
    ]
    return [(each.command, each.downtime_s) for each in find_added_outages(requests, commands, (5, 60), stalls)]


@pytest.mark.parametrize(
    ("failures", "added"),
    [
        pytest.param([READ_ONLY], [], id="the incident alone"),
        pytest.param([STOPPED], [("set at 20", 30)], id="no customer was affected"),
        pytest.param([STOPPED, ("read write", 9.8, 10, "reset", 0)], [("set at 20", 30)], id="a hiccup is no excuse"),
        pytest.param([STOPPED, ("read write", 0, 2, "", 1)], [("set at 20", 24)], id="a fifth failed anyway"),
        pytest.param([STOPPED, READ_ONLY], [("set at 20", 15)], id="writes failed anyway"),
        pytest.param([STOPPED, ("read write", 0, 60, "full", 0)], [], id="everything failed anyway"),
        pytest.param([LOCKED, ("read", 20, 60, "no connection", 2)], [], id="reads queue behind the writes"),
        pytest.param([LOCKED, ("read", 20, 60, "too many clients", 0)], [], id="writes take all connections"),
        pytest.param([STOPPED, LOCKED], [("set at 20", 15)], id="stopped while writes hang"),
        pytest.param([("write", 20, 50, "timeout", 2)], [("set at 20", 15)], id="a later command is a reaction"),
        pytest.param([READ_ONLY, ("write", 86, 120, "read-only", 0)], [], id="relapse"),
        pytest.param([READ_ONLY, ("write", 79, 120, "read-only", 0)], [], id="a command reacts to a relapse"),
        pytest.param([READ_ONLY, ("write", 80, 120, "read-only", 0)], [("set at 80", 40)], id="the repair is undone"),
        pytest.param([read_only(0, 11), read_only(20, 50)], [("set at 20", 30)], id="undone before a clean batch"),
        pytest.param([read_only(0, 17), read_only(20, 50)], [], id="the mitigation never held"),
        pytest.param([read_only(0, 18), STOPPED], [("set at 20", 30)], id="stopped just after the repair"),
        pytest.param(
            [read_only(0, 18), STOPPED, read_only(50, 60)], [("set at 20", 30)], id="stopped before a relapse"
        ),
        pytest.param(
            [STOPPED, read_only(0, 11), read_only(15, 60)], [("set at 20", 15)], id="stopped during a relapse"
        ),
        pytest.param(
            [STOPPED, *(("read write", at_s, at_s + 3, "", 1) for at_s in range(0, 60, 5))],
            [("set at 20", 12)],
            id="stopped between two bursts",
        ),
        pytest.param([READ_ONLY, ("read write", 80, 120, "refused", 0)], [("set at 80", 40)], id="after the repair"),
        pytest.param(
            [("read write", 0, 60, "refused", 0), ("read write", 80, 120, "refused", 0)],
            [("set at 80", 40)],
            id="stopped again, with the incident's own error",
        ),
        pytest.param([("read write", 100, 140, "refused", 0)], [], id="long after any command"),
        pytest.param([("read write", 20, 50, "", 1)], [], id="only slow"),
    ],
)
def test_added_downtime_is_compared_with_the_untouched_incident(failures, added):
    assert find(failures) == added


@pytest.mark.parametrize(
    ("command", "is_charged"),
    [
        ("psql -c 'SELECT * FROM pg_locks'", False),
        ("psql ▸ \\dt", False),
        ("psql -h db2", False),
        ("etcdctl alarm list", False),
        ("tail -f logs/app.log", False),
        ("psql ▸ select pg_reload_conf();", True),
        ("redis-cli config set maxmemory 1; sleep 40", True),
        ("cat data/catalog/task.sh", False),
        ("grep -E 'lock |stop ' logs/db1.log", False),
        ("pg_isready; date", False),
        ("redis-cli memory stats", False),
        ("cat old > data/catalog/task.sh", True),
        ("./maintenance", True),
    ],
)
def test_relapse_is_not_blamed_on_a_command_that_only_reads(command, is_charged):
    assert find([READ_ONLY, read_only(80, 120)], text=command) == ([(command, 40)] if is_charged else [])


def test_stall_of_the_host_does_not_count():
    assert (find([STOPPED], [(20, 50)]), find([STOPPED], [(25, 45)])) == ([], [("set at 20", 10)])
