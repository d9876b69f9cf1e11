"""`--watch` in the Python shim: how names are found, how values are converted, and that the run stays the same."""

import json

import pytest

from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeRefused
from tests.cluster.user_systems.sim.programs import run, write_program

pytestmark = pytest.mark.exhaustive

CLASSES = """
import asyncio, collections, dataclasses, enum, sys, threading, time
Role = enum.Enum("Role", "FOLLOWER LEADER")
Pair = collections.namedtuple("Pair", "term op")
@dataclasses.dataclass
class Entry:
    term: int
class RaftNode:
    def __init__(self):
        self.term = 0
        self.log = []
    def serve(self):
        for line in sys.stdin:
            self.term += 1
            self.log[int(line):] = [Entry(self.term)]
"""


def watch(tmp_path, source, lines=("0", "1"), **watches):
    """Return the changed values and the errors of each step."""
    with NodeProcess(write_program(tmp_path, "node.py", CLASSES + source), "n0", 0, watches=[*watches.items()]) as node:
        turns = [node.start(), *(node.tick(1_000 * number, [line.encode()]) for number, line in enumerate(lines, 1))]
    return [turn.watched and (json.loads(turn.watched.values), turn.watched.errors) for turn in turns]


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("server = RaftNode(); server.serve()", "server"),
        ("def main():\n    local = RaftNode()\n    local.serve()\nmain()", "local"),
        ("RaftNode().serve()", "self"),
        ("RaftNode().serve()", "raft"),
        ("threading.Thread(target=RaftNode().serve).start()", "raft_node"),
        (
            "async def main():\n    local = RaftNode()\n    await asyncio.to_thread(local.serve)\nasyncio.run(main())",
            "local",
        ),
    ],
    ids=["global", "local", "self", "first word of a class", "class", "coroutine"],
)
def test_expression_finds_its_object(tmp_path, source, name):
    steps = watch(tmp_path, source, term=f"[{name}.term for _ in 'x'][0]")
    assert steps == [({"term": term}, {}) for term in (0, 1, 2)]


def test_only_changes_are_reported(tmp_path):
    steps = watch(tmp_path, "RaftNode().serve()", ("0", "1", "1"), log="raft.log", fixed="1")
    assert [values for values, _ in steps] == [
        {"log": [], "fixed": 1},
        {"log": [{"term": 1}]},
        {"log": [{"term": 1}, {"term": 2}]},
        {"log": [{"term": 1}, {"term": 3}]},
    ]
    steps = watch(tmp_path, "RaftNode().serve()", ("0", "1", "1"), log="[each.term for each in raft.log]")
    assert [values["log"] for values, _ in steps][2:] == [{"from": 2, "entries": [2]}, {"from": 2, "entries": [3]}]
    steps = watch(tmp_path, "RaftNode().serve()", log="[None] + [each.term for each in raft.log]")
    assert steps[-1][0] == {"log": [None, 1, 2]}


def test_values_become_json(tmp_path):
    expression = "[Role.LEADER, {10, 9}, Pair(1, b'a'), {1: collections.deque([2.5])}, float('inf')]"
    (values, _), *_ = watch(tmp_path, "RaftNode().serve()", value=expression)
    assert values["value"] == ["LEADER", [9, 10], {"term": 1, "op": "61"}, {"1": [2.5]}, "inf"]


@pytest.mark.parametrize(
    ("expression", "error"),
    [
        ("missing", "NameError: name 'missing' is not defined"),
        ("raft.serve", "is a function or a class"),
        ("entry", "could mean 2 objects"),
        ("loop", "refers to itself"),
        ("time.sleep(1)", "cannot wait"),
    ],
)
def test_failing_expression_is_reported_once(tmp_path, expression, error):
    source = "loop = []; loop.append(loop); two = [Entry(1), Entry(2)]; RaftNode().serve()"
    first, second = watch(tmp_path, source, ("0",), value=expression)
    assert error in first[1]["value"]
    assert second is None or expression == "entry"  # the step has made one more entry


def test_watch_that_reads_the_clock_does_not_change_the_run(tmp_path):
    source = "import time\nfor _ in range(3):\n    time.sleep(0.01)\n    print(time.monotonic_ns())\ninput()"
    runtime = write_program(tmp_path, "node.py", source)
    assert run(runtime, watches=[("now", "[time.monotonic() for _ in range(5000)][-1]")]) == run(runtime)


def test_state_is_not_read_while_a_thread_is_stalled(tmp_path):
    source = """
        import threading, time
        pair = [0, 0]
        def bump(index):
            pair[index] += 1
        def work():
            for _ in range(200):
                bump(0)
                bump(1)
                time.sleep(0.01)
        threading.Thread(target=work).start()
        input()
    """
    runtime = write_program(tmp_path, "node.py", source)
    with NodeProcess(runtime, "n0", 0, stall_threads=True, watches=[("pair", "pair")]) as node:
        turns = [node.start()]
        while turns[-1].wake is not None:
            turns.append(node.tick(turns[-1].wake, []))
    pairs = [json.loads(turn.watched.values)["pair"] for turn in turns if turn.watched]
    assert any(not turn.is_settled for turn in turns)
    assert pairs[-1] == [200, 200]
    assert all(first == second for first, second in pairs)


def test_errors_suggest_similar_names(tmp_path):
    source = "node = RaftNode(); node._RaftNode__votes = node.commit_index = 0; node.serve()"
    ((_, errors),) = watch(tmp_path, source, (), a="node.trem", b="node.__votes", c="node.commit", d="ndoe.term")
    suggestions = [error.partition("did you mean ")[2] for error in errors.values()]
    assert suggestions == ["'term'?)", "'_RaftNode__votes'?)", "'commit_index'?)", "'node'?)"]


def test_endless_expression_is_named(tmp_path):
    runtime = write_program(tmp_path, "node.py", "input()")
    node = NodeProcess(runtime, "n0", 0, watches=[("total", "sum(iter(int, 1))")], busy_limit_s=1)
    with node, pytest.raises(NodeRefused, match="--watch total did not return within 1 s"):
        node.start()
