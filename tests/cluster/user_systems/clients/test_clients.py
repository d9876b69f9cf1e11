"""Client outcomes, timeouts and response validation, and each workload against its checker."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.telemetry.events import NodeReady
from cluster.telemetry.history.history_line import INVALID_RESPONSE
from cluster.user_systems.checking.history_checks import create_history_check
from cluster.user_systems.clients.requests import LATE_RESPONSE_WINDOW_US
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.workloads import WORKLOADS
from tests.cluster.user_systems.maelstrom.harness import Harness, acknowledge_setup, reply
from tests.cluster.user_systems.router.tiny_node import Node

pytestmark = pytest.mark.exhaustive


def responding(**body):
    return Harness(lambda: lambda message: acknowledge_setup(message) or reply(message, **body), nodes=1)


def outcomes(lab):
    return [line.kind for line in lab.history if line.kind != "invoke"]


@pytest.mark.parametrize(
    ("command", "code", "outcome"),
    [
        ("put a 1", 11, "fail"),
        ("put a 1", 0, "info"),
        ("put a 1", None, "info"),
        ("put a 1", 13, "info"),
        ("put a 1", 1000, "info"),
        ("get a", 13, "fail"),
        ("get a", 20, "ok"),
    ],
)
def test_error_code_determines_the_outcome(command, code, outcome):
    lab = responding(type="error", **({} if code is None else {"code": code}))
    assert lab.command(command).is_ok == (outcome == "ok")
    assert outcomes(lab) == [outcome]
    assert not lab.problems


def test_error_10_reports_the_wrong_workload():
    lab = responding(type="error", code=10)
    lab.command("get a")
    assert [(problem.kind, "--workload" in problem.text) for problem in lab.problems] == [(ProblemKind.WARNING, True)]


@pytest.mark.parametrize(
    ("body", "cause"),
    [
        ({"type": "read_okay"}, 'expected read_ok or error, got "read_okay"'),
        ({}, 'read_ok has no "value"'),
        ({"type": "error", "code": "20"}, "must be an integer"),
        ({"value": 1, "in_reply_to": 12}, "unknown request 12"),
        ({"value": 1, "in_reply_to": True}, "unknown request true"),
        ({"value": 1, "in_reply_to": None}, 'no "in_reply_to"'),
    ],
)
def test_invalid_response_is_a_warning_and_the_operation_completes(body, cause):
    lab = responding(**body)
    lab.command("get a")
    assert cause in lab.problems[0].text
    assert {problem.kind for problem in lab.problems} == {ProblemKind.WARNING}
    assert outcomes(lab) == ["fail"]


@pytest.mark.parametrize("body", [{"type": "write_ok"}, {"type": "error", "code": 11}])
def test_first_response_counts_and_a_later_one_is_a_warning(body):
    lab = responding()
    lab.command("put a 1")
    lab.write("n0", f"c{lab.history[0].process}", {**body, "in_reply_to": 1})
    assert [(problem.kind, problem.code) for problem in lab.problems] == [(ProblemKind.WARNING, "duplicate")]
    assert outcomes(lab) == ["ok"]


@pytest.mark.parametrize(
    ("fields", "is_rejected"), [({"msg_id": 4}, False), ({"msg_id": None}, True), ({"key": 1}, True)]
)
def test_response_that_maelstrom_rejects_is_checked_but_marked(fields, is_rejected):
    lab = responding(value=3, **fields)
    assert lab.command("get a").value == "3"
    assert (lab.history[-1].kind, bool(lab.history[-1].error), len(lab.problems)) == ("ok", is_rejected, is_rejected)


@pytest.mark.parametrize(("delay_us", "outcome"), [(SECOND, "ok"), (LATE_RESPONSE_WINDOW_US + SECOND, "info")])
def test_timed_out_write_stays_open_for_a_late_response(delay_us, outcome):
    lab = Harness(nodes=1)
    assert not lab.command("put a 1").is_ok
    lab.run(delay_us, 100 * MS)
    lab.write("n0", f"c{lab.history[0].process}", {"type": "write_ok", "in_reply_to": 1})
    assert outcomes(lab) == [outcome]
    assert lab.history[-1].error
    assert lab.engine.count_traffic().late == 1
    assert all(problem.kind is ProblemKind.WARNING for problem in lab.problems)


def test_every_operation_of_silent_nodes_completes_under_its_own_process():
    lab = Harness()
    lab.engine.set_rate(50)
    lab.run(3 * SECOND)
    assert lab.command("finish").is_ok
    invoked = [line.process for line in lab.history if line.kind == "invoke"]
    assert len(invoked) > 6
    assert len(set(invoked)) == len(invoked) == len(outcomes(lab))


def test_silent_node_fails_the_start_but_only_violates_the_protocol_after_a_restart():
    lab = Harness(lambda: lambda message: None, nodes=1, init_timeout_us=SECOND)
    lab.run(SECOND)
    assert [problem.kind for problem in lab.problems] == [ProblemKind.FATAL]
    lab = Harness(nodes=1, init_timeout_us=SECOND)
    lab.nodes["n0"] = lambda message: None
    lab.engine.disconnect("n0")
    lab.engine.connect("n0", 2, 101)
    lab.run(SECOND)
    assert [problem.kind for problem in lab.problems] == [ProblemKind.VIOLATION]


def test_restart_repeats_init_and_topology():
    lab = Harness(workload="broadcast", topology="line")
    lab.engine.disconnect("n1")
    lab.write("n0", "n1", {"type": "lost"})
    lab.engine.connect("n1", 2, 101)
    lab.settle()
    init, topology = lab.bodies("n1")
    assert (init["node_id"], init["node_ids"]) == ("n1", ["n0", "n1", "n2"])
    assert topology["topology"] == {"n0": ["n1"], "n1": ["n0", "n2"], "n2": ["n1"]}
    assert (lab.of_type(NodeReady)[-1].node, lab.of_type(NodeReady)[-1].epoch) == ("n1", 2)


def check_run(workload, create_node):
    lab = Harness(create_node, workload=workload, latency_us=5 * MS)
    lab.engine.set_rate(100)
    lab.run(4 * SECOND)
    assert lab.command("finish").is_ok
    assert not lab.problems
    check = create_history_check(lab.options)
    for line in lab.history:
        check.feed(line)
    return check.finish()


@pytest.mark.parametrize("workload", WORKLOADS)
def test_single_copy_passes(workload):
    result = check_run(workload, lambda: Node(is_set=workload == "g-set").receive)
    assert (result.status.state, result.vacuous_reason, result.warnings) == ("ok", "", ())
    assert result.status.checked > 200


@pytest.mark.parametrize("workload", sorted(WORKLOADS.keys() - {"echo"}))
def test_unreplicated_copies_fail_with_a_witness(workload):
    result = check_run(workload, lambda: Node(is_local=True, is_set=workload == "g-set").receive)
    assert result.status.state == "violated"
    assert 0 < len(result.witness) < 60


def test_wrong_echo_fails():
    result = check_run("echo", lambda: lambda message: reply(message, echo="other"))
    assert result.status.state == "violated"


@pytest.mark.parametrize(
    ("workload", "fields"),
    [
        ("broadcast", {"messages": {}}),
        ("g-counter", {"value": True}),
        ("kafka", {"offset": "1", "msgs": [], "offsets": []}),
        ("txn-list-append", {"txn": [["r", 999, None]]}),
    ],
)
def test_malformed_result_is_a_warning_and_no_success(workload, fields):
    lab = Harness(lambda: lambda message: acknowledge_setup(message) or reply(message, **fields), workload=workload)
    lab.engine.set_rate(100)
    lab.run(200 * MS)
    assert {problem.kind for problem in lab.problems} == {ProblemKind.WARNING}
    assert any(line.error == INVALID_RESPONSE for line in lab.history)
    assert all(line.error for line in lab.history if line.kind == "ok" and line.f != "assign")


def test_witness_lists_every_lost_value():
    def forget(message):
        return reply(message, messages=[]) if message["body"]["type"] == "read" else reply(message)

    result = check_run("broadcast", lambda: forget)
    listed = " ".join(result.witness[2:]).partition(":")[2].split(",")
    assert sorted(map(int, listed)) == list(range(int(result.metrics["lost"])))
    assert result.witness[1].endswith(f"without {int(listed[0])}")


@pytest.mark.parametrize(("is_refused_forever", "outcomes"), [(False, ["ok"]), (True, ["fail"] * 3)])
def test_final_reads_try_a_few_cas_if_none_has_succeeded(is_refused_forever, outcomes):
    node = Node()
    is_contended = True

    def receive(message):
        if is_contended and message["body"]["type"] == "cas":
            return reply(message, type="error", code=11)
        return node.receive(message)

    lab = Harness(lambda: receive, nodes=1)
    lab.engine.set_rate(100)
    lab.run(SECOND)
    is_contended = is_refused_forever
    lab.command("finish")
    assert [line.kind for line in lab.history if line.f == "cas" and line.is_final][1::2] == outcomes


def test_negative_committed_offset_is_not_polled():
    def create_node():
        node = Node()
        node.store.list_committed_offsets = lambda body: {"offsets": dict.fromkeys(body["keys"], -1)}
        return node.receive

    lab = Harness(create_node, nodes=1, workload="kafka", max_writes_per_key=4)
    lab.engine.set_rate(500)
    lab.run(2 * SECOND)
    assert (
        min(offset for body in lab.bodies("n0") if body["type"] == "poll" for offset in body["offsets"].values()) == 0
    )


@pytest.mark.parametrize(
    ("f", "fields", "is_rejected"),
    [
        ("poll", {"msgs": {"0": None}}, False),
        ("poll", {"msgs": None}, True),
        ("list_committed_offsets", {"offsets": None}, True),
        ("list_committed_offsets", {"offsets": {"0": None}}, True),
    ],
)
def test_null_is_accepted_with_a_warning_where_maelstrom_rejects_it(f, fields, is_rejected):
    node = Node()
    setattr(node.store, f, lambda body: fields)
    lab = Harness(lambda: node.receive, nodes=1, workload="kafka")
    lab.engine.set_rate(200)
    lab.run(SECOND)
    assert {bool(line.error) for line in lab.history if (line.f, line.kind) == (f, "ok")} == {is_rejected}
    assert bool(lab.problems) == is_rejected


@pytest.mark.parametrize(("model", "has_blind_writes"), [("read-uncommitted", True), ("read-committed", False)])
def test_register_is_read_before_it_is_written_except_under_read_uncommitted(model, has_blind_writes):
    lab = Harness(lambda: Node().receive, nodes=1, workload="txn-rw-register", consistency=(model,))
    lab.engine.set_rate(100)
    lab.run(SECOND)
    assert any(len(body["txn"]) > 1 and body["txn"][0][0] == "w" for body in lab.bodies("n0")) == has_blind_writes
