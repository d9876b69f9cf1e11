"""Hangs and failed handshakes are reported with their cause, and faults are not mistaken for them."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.telemetry.events import NodeReady
from cluster.user_systems.maelstrom.hangs import HANG_THRESHOLD_US
from cluster.user_systems.maelstrom.initialization import PipeState
from cluster.user_systems.protocol.control import ProblemKind
from tests.cluster.user_systems.maelstrom.harness import Harness, acknowledge_setup, reply

INIT_OK = '{"src": "n0", "dest": "c0", "body": {"type": "init_ok", "in_reply_to": 1}}'


def run_clients(lab):
    lab.engine.set_rate(10)
    lab.run(3 * HANG_THRESHOLD_US, 100 * MS)


@pytest.mark.parametrize(
    ("pipes", "cause"),
    [
        (PipeState(3, HANG_THRESHOLD_US), "has not read"),
        (PipeState(), "sent nothing"),
        (PipeState(partial_output=b"{"), "newline"),
    ],
)
def test_hang_is_reported_once(pipes, cause):
    lab = Harness(nodes=1)
    lab.pipes = pipes
    run_clients(lab)
    (problem,) = lab.problems
    assert (problem.node, problem.kind) == ("n0", ProblemKind.WARNING)
    assert cause in problem.text


@pytest.mark.parametrize("reason", ["paused", "held", "responding", "forwarding"])
def test_working_or_blocked_node_is_not_hung(reason):
    lab = Harness(nodes=2, clients=1)
    if reason == "paused":
        lab.engine.paused = {"n0"}
    elif reason == "held":
        lab.command("hold * to n0")
    elif reason == "responding":
        lab.nodes["n0"] = lambda message: reply(message, type="error", code=11)
    else:
        lab.nodes["n0"] = lambda message: {**message, "dest": "n1"}
    run_clients(lab)
    assert not lab.problems


@pytest.mark.parametrize("has_exited", [False, True])
def test_closed_stdout_is_reported_unless_the_process_exits(has_exited):
    lab = Harness()
    lab.engine.disconnect("n1")
    if has_exited:
        lab.engine.forget_process("n1")
    lab.run(2 * HANG_THRESHOLD_US, 100 * MS)
    assert [problem.node for problem in lab.problems] == ([] if has_exited else ["n1"])


@pytest.mark.parametrize(
    ("output", "cause"),
    [
        (INIT_OK.encode("utf-8-sig"), "byte order mark"),
        (INIT_OK.encode("utf-16"), "UTF-16"),
        (INIT_OK.encode("utf-16-be"), "UTF-16"),
        (INIT_OK.replace(" ", "\n").encode(), "on one line"),
    ],
)
def test_failed_start_names_the_malformed_response(output, cause):
    lab = Harness(lambda: lambda message: None, nodes=1, init_timeout_us=SECOND)
    lab.write_lines("n0", *output.split(b"\n"))
    lab.run(SECOND)
    (fatal,) = (problem for problem in lab.problems if problem.kind is ProblemKind.FATAL)
    assert cause in fatal.text


def test_hold_rule_does_not_block_the_handshake_after_a_restart():
    lab = Harness(workload="broadcast", init_timeout_us=SECOND)
    lab.command("hold * from n1")
    lab.engine.disconnect("n1")
    lab.engine.forget_process("n1")
    lab.engine.connect("n1", 2, 101)
    lab.run(2 * SECOND)
    assert not lab.problems
    assert lab.of_type(NodeReady)[-1].epoch == 2


def test_response_to_a_duplicated_init_is_tolerated():
    lab = Harness(lambda: acknowledge_setup, nodes=1)
    assert lab.command("dup m1").is_ok
    assert [body["type"] for body in lab.bodies("n0")] == ["init"]
    assert not lab.problems


def test_init_is_request_1_on_every_node_and_a_repeated_init_ok_is_a_warning():
    def receive(message):
        is_init = message["body"]["type"] == "init"
        return reply(message, in_reply_to=1) if is_init else None

    lab = Harness(lambda: receive, workload="broadcast")
    for node in lab.names:
        lab.write(node, "c0", {"type": "init_ok", "in_reply_to": 1})
        lab.write(node, "c0", {"type": "topology_ok", "in_reply_to": 2})
    assert len(lab.of_type(NodeReady)) == 3
    assert {problem.kind for problem in lab.problems} == {ProblemKind.WARNING}


@pytest.mark.parametrize("end", ["finish", "hold off"])
def test_rule_that_matched_no_message_is_reported(end):
    lab = Harness(workload="echo")
    lab.command("hold vote")
    lab.command("hold gossip")
    lab.write("n0", "n1", {"type": "gossip"})
    lab.command(end)
    assert [problem.text for problem in lab.problems] == ["'hold vote' matched no message"]


@pytest.mark.parametrize("fields", [{"type": "error", "code": 10}, {"neighbors": []}])
def test_topology_response_that_maelstrom_rejects_makes_the_run_vacuous(fields):
    lab = Harness(
        lambda: lambda message: reply(message, **fields if "topology" in message["body"] else {}),
        nodes=1,
        workload="broadcast",
    )
    assert [problem.kind for problem in lab.problems] == [ProblemKind.UNSUPPORTED]


def test_topology_waits_until_every_node_has_acknowledged_init():
    nodes = iter([acknowledge_setup, lambda message: None])
    lab = Harness(lambda: next(nodes), nodes=2, workload="broadcast")
    lab.run(SECOND)
    assert not lab.of_type(NodeReady)
    lab.nodes["n1"] = acknowledge_setup
    lab.write("n1", "c0", {"type": "init_ok", "in_reply_to": 1})
    assert [event.node for event in lab.of_type(NodeReady)] == ["n0", "n1"]


@pytest.mark.parametrize("waits_for_peer", [False, True])
def test_peer_messages_wait_until_a_new_process_has_handled_init(waits_for_peer):
    lab = Harness()
    lab.nodes["n1"] = lambda message: None
    lab.engine.connect("n1", 2, 101)
    lab.write("n0", "n1", {"type": "gossip"})
    lab.run(500 * MS)
    assert [body["type"] for body in lab.bodies("n1")] == ["init"]
    if waits_for_peer:
        lab.run(SECOND)
    else:
        lab.write("n1", "c0", {"type": "init_ok", "in_reply_to": 1})
    assert [body["type"] for body in lab.bodies("n1")] == ["init", "gossip"]
    assert lab.engine.network.inboxes["n1"].queued == 0


TRACEBACK = 'Traceback (most recent call last):\n  File "/src/node.py", line 8, in work\n    inbox.get_nowait()\n'
GROUP = "".join(f"    | {line}\n" for line in f"{TRACEBACK}KeyError: 3".splitlines())


@pytest.mark.parametrize(
    ("stderr", "error"),
    [
        (f"Exception in thread Thread-1:\n{TRACEBACK}_queue.Empty\nERROR: slow", "_queue.Empty (node.py, line 8)"),
        (f"ERROR:asyncio:Task exception was never retrieved\n{TRACEBACK}Full: 20", "Full: 20 (node.py, line 8)"),
        (f"  + Exception Group Traceback (most recent call last):\n{GROUP}", "KeyError: 3 (node.py, line 8)"),
        ("thread 'io' panicked at main.rs:3:5:\nno peer\nnote: run", "thread 'io' panicked at main.rs:3:5: no peer"),
        ("node.rb:3:in `work': no peer (KeyError)\n\tfrom node.rb:9", "node.rb:3:in `work': no peer (KeyError)"),
    ],
)
def test_hang_warning_shows_the_last_error_on_stderr(stderr, error):
    lab = Harness(nodes=1)
    for line in [*stderr.splitlines(), *["received a request"] * 1_000]:
        lab.engine.receive_stderr("n0", line)
    run_clients(lab)
    (problem,) = lab.problems
    assert problem.text.endswith(f"its last error was {error}")
