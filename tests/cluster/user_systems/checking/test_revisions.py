"""The check of etcd's revisions: planted bugs, and correct clusters that resemble them."""

import pytest

from cluster.server_file.model import Action, Client, Server
from cluster.telemetry.control import SCRIPT_CLIENT
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.history.history_line import HistoryLine, Revisions
from cluster.user_systems.checking.revisions import RevisionCheck

ACTIONS = {"plain": Action(), "damage": Action(effect="damage"), "maintain": Action(is_maintenance=True)}
DOWN = ProcessChanged(0, "n1", "down", 0, 1, "")
ERROR = HistoryLine(9, "fail", "read", "k", (), 0, "n1", "connection refused")


def call(f, value, current, modified, process=1, key="k", cluster="a"):
    revisions = Revisions(cluster, current, modified)
    return [
        HistoryLine(process, "invoke", f, key, (), 0, "n1"),
        HistoryLine(process, "ok", f, key, (value,), 0, "n1", revisions=revisions),
    ]


def write(value, revision, **fields):
    return call("write", value, revision, revision, **fields)


def overlap(first, second):
    return [first[0], *second, first[1]]


def crash(until_us=0, by="alice"):
    return [FaultBegan(0, 1, "crash", "crash n1", "crash all", ("n1",), until_us, by), DOWN]


def fault(text):
    return [FaultBegan(0, 1, text.split()[0], text, text, ("n1",), 0, ""), FaultEnded(0, 1, "done", "")]


def find_violation(items, is_simulated=True, **fields):
    server = Server(node="n1", name="db", group="db", command=(), client=Client(kind="etcd"), actions=ACTIONS, **fields)
    check = RevisionCheck([server], is_simulated=is_simulated)
    for item in items:
        if isinstance(item, HistoryLine):
            check.feed(item)
        else:
            check.handle_event(item, 0)
    assert check.checked == sum(isinstance(item, HistoryLine) and item.kind == "ok" for item in items)
    return check.status().evidence


@pytest.mark.parametrize(
    ("items", "reason"),
    [
        (write("1", 5) + call("read", "1", 6, 4), "the write of 1 to key k has revision 4 on db but revision 5 on db"),
        (
            write("0", 4) + overlap(write("1", 5), write("1", 5, process=2)),
            "db gave revision 5 to two different writes",
        ),
        (write("1", 5) + call("read", "2", 6, 5, key="other"), "db gave revision 5 to two different writes"),
        (write("1", 5) + write("2", 4), "db gave a new write revision 4 after db had returned revision 5"),
        (
            write("1", 5) + call("read", None, 4, 0, key="other"),
            "db was at revision 4 after db had returned revision 5",
        ),
    ],
)
def test_planted_bug_is_found(items, reason):
    assert find_violation(items) == reason


@pytest.mark.parametrize(
    "items",
    [
        pytest.param(write("1", 5) + write("1", 9), id="repeated value"),
        pytest.param(write("1", 42) + write("2", 42), id="compatible server without revisions"),
        pytest.param(write("1", 5) + call("read", "1", 9, 7), id="rewritten by a proxy or after a timeout"),
        pytest.param(overlap(write("1", 5), write("2", 6, process=2)), id="late response"),
        pytest.param(write("1", 5) + write("2", 5, cluster="b"), id="two clusters"),
        pytest.param(call("read", "1", 5, 5) + call("read", "2", 5, 5, key="other"), id="another client's transaction"),
    ],
)
def test_correct_cluster_passes(items):
    assert not find_violation(items)


@pytest.mark.parametrize(
    ("between", "options", "is_excused"),
    [
        (fault("wipe n1"), {}, True),
        (fault("action damage n1"), {}, True),
        ([DOWN, *fault("action plain n1")], {}, True),
        ([DOWN], {"is_simulated": False}, True),
        (crash(), {"is_simulated": False}, True),
        ([*crash(until_us=5), FaultEnded(0, 1, "done", ""), DOWN], {"is_simulated": False}, True),
        (crash(until_us=5), {"is_simulated": False}, False),
        (crash(by=SCRIPT_CLIENT), {"is_simulated": False}, False),
        ([ERROR], {"attached_port": 1}, True),
        ([DOWN, ERROR, *fault("action maintain n1")], {}, False),
        (fault("action plain n1"), {}, False),
    ],
)
def test_revisions_may_go_back_only_after_a_possible_restore(between, options, is_excused):
    assert bool(find_violation([*write("1", 5), *between, *write("2", 2)], **options)) != is_excused
