"""Final reads must neither fail a correct node that is slow to converge, nor pass a node that was not read."""

import json

import pytest

from cluster.core.types import MS, SECOND
from cluster.user_systems.checking.history_checks import create_history_check
from cluster.user_systems.workloads.base import Workload
from tests.cluster.user_systems.maelstrom.harness import Harness, acknowledge_setup, reply
from tests.cluster.user_systems.router.tiny_node import Node

CONVERGENCE_TIMEOUT_US = Workload.convergence_timeout_us


def run_workload(lab):
    lab.engine.set_rate(50)
    lab.run(SECOND)
    lab.engine.set_rate(0)


def finish(lab):
    assert lab.command("finish").is_ok
    check = create_history_check(lab.options)
    for line in lab.history:
        check.feed(line)
    return check.finish().status.state


class LaggingStore:
    """A set or counter that all nodes share. Reads show no update before the lab time `visible_us`."""

    def __init__(self, workload, adds="succeed", **options):
        self.visible_us = 0
        self.added = []
        self.silent = set()
        self._adds = adds  # "succeed", "crash" after taking effect, or "fail" after the first nonzero one
        self._combine = list if workload == "g-set" else sum
        self.lab = Harness(lambda: self._receive, workload=workload, **options)

    def _receive(self, message):
        body = message["body"]
        if body["type"] == "init" or message["dest"] in self.silent:
            return acknowledge_setup(message)
        if body["type"] == "read":
            return reply(message, value=self._combine(self.added if self.lab.clock.lab_us >= self.visible_us else []))
        if self._adds == "fail" and any(self.added):
            return reply(message, type="error", code=11)
        self.added.append(body.get("delta", body.get("element")))
        has_crashed = self._adds == "crash" and len(self.added) > 1
        return reply(message, type="error", code=13) if has_crashed else reply(message)

    def hide_updates(self, duration_us):
        self.visible_us = self.lab.clock.lab_us + duration_us


@pytest.mark.parametrize("workload", ["g-set", "pn-counter"])
@pytest.mark.parametrize(
    ("lag_us", "state"), [(CONVERGENCE_TIMEOUT_US - SECOND, "ok"), (2 * CONVERGENCE_TIMEOUT_US, "violated")]
)
def test_agreement_on_a_stale_value_is_read_again(workload, lag_us, state):
    store = LaggingStore(workload, adds="fail")
    run_workload(store.lab)
    store.hide_updates(lag_us)
    assert finish(store.lab) == state


def test_element_that_was_read_but_not_acknowledged_is_awaited():
    store = LaggingStore("g-set", adds="crash")
    run_workload(store.lab)
    store.hide_updates(SECOND)
    assert finish(store.lab) == "ok"


def test_latency_extends_the_time_to_converge():
    store = LaggingStore("g-set", latency_us=2 * SECOND)
    run_workload(store.lab)
    store.hide_updates(CONVERGENCE_TIMEOUT_US + 4 * SECOND)
    assert finish(store.lab) == "ok"


@pytest.mark.parametrize("is_down", [False, True])
def test_unreadable_node_makes_the_result_unknown(is_down):
    store = LaggingStore("g-set")
    run_workload(store.lab)
    store.silent.add("n1")
    if is_down:
        store.lab.engine.disconnect("n1")
    store.hide_updates(CONVERGENCE_TIMEOUT_US - SECOND)
    assert finish(store.lab) == "unknown"


@pytest.mark.parametrize("is_manual", [False, True])
def test_finish_delivers_delayed_messages(is_manual):
    lab = Harness(workload="echo")
    if is_manual:
        lab.command("hold gossip")
    else:
        lab.set_faults(("n0", "n1"), delay_us=60 * SECOND)
    lab.write("n0", "n1", {"type": "gossip"})
    if is_manual:
        assert lab.command("delay 60s").is_ok
    lab.set_faults()
    lab.run(100 * MS)
    assert not lab.received["n1"]
    lab.command("finish")
    assert lab.bodies("n1") == [{"type": "gossip"}]


class SeqKvCounter:
    """A counter with one seq-kv key per node. Without `syncs`, a read may see an old state of the other keys."""

    def __init__(self, syncs):
        self._syncs = syncs
        self._total = 0
        self._waiting = {}

    def receive(self, message):
        body = message["body"]
        node = message["dest"]
        if body["type"] == "init":
            return reply(message)
        if message["src"] != "seq-kv":
            self._total += body.get("delta", 0)
            is_add = body["type"] == "add"
            steps = [{"type": "write", "key": node, "value": self._total}] if is_add else []
            steps += [{"type": "write", "key": "sync", "value": message["id"]}] if self._syncs and not is_add else []
            steps += [] if is_add else [{"type": "read", "key": peer} for peer in ("n0", "n1", "n2") if peer != node]
            return self._continue(message, steps, self._total)
        request, steps, total = self._waiting.pop(body["in_reply_to"])
        return self._continue(request, steps, total + body.get("value", 0))

    def _continue(self, request, steps, total):
        if steps:
            self._waiting[request["id"]] = (request, steps[1:], total)
            return {"src": request["dest"], "dest": "seq-kv", "body": {**steps[0], "msg_id": request["id"]}}
        is_add = request["body"]["type"] == "add"
        return reply(request) if is_add else reply(request, value=total)


@pytest.mark.exhaustive
@pytest.mark.parametrize("syncs", [False, True])
def test_stale_final_reads_of_seq_kv_are_a_warning_unless_most_are_stale(syncs):
    stale_counts = set()
    for seed in range(40):
        lab = Harness(lambda: SeqKvCounter(syncs).receive, seed=seed, workload="g-counter")
        run_workload(lab)
        state = finish(lab)
        results = [line for line in lab.history if line.kind == "ok"]
        total = sum(int(line.value[0]) for line in results if line.f == "add")
        stale = sum(int(line.value[0]) != total for line in [line for line in results if line.is_final][:3])
        assert (state, len(lab.problems)) == [("ok", 0), ("ok", 1), ("violated", 0)][stale]
        stale_counts.add(stale)
    assert stale_counts == ({0} if syncs else {0, 1, 2})


def test_repeated_reads_do_not_repair_a_node_that_fetches_only_after_a_read():
    def create_node():
        elements = set()

        def receive(message):
            body = message["body"]
            node = message["dest"]
            if body["type"] == "fetch":
                return {"src": node, "dest": message["src"], "body": {"type": "state", "elements": list(elements)}}
            if body["type"] == "state":
                return elements.update(body["elements"])
            if body["type"] == "read":
                fetch = {"src": node, "dest": "n1" if node == "n0" else "n0", "body": {"type": "fetch"}}
                lab.engine.receive(node, [json.dumps(fetch).encode()])
                return reply(message, value=list(elements))
            elements.update([body["element"]] if "element" in body else [])
            return reply(message)

        return receive

    lab = Harness(create_node, nodes=2, workload="g-set", latency_us=100 * MS)
    run_workload(lab)
    assert finish(lab) == "violated"


def test_final_reads_end_at_once_if_reads_are_local():
    store = LaggingStore("g-set")
    run_workload(store.lab)
    began_us = store.lab.clock.lab_us
    assert finish(store.lab) == "ok"
    assert store.lab.clock.lab_us - began_us < SECOND


def test_node_that_restarts_after_its_last_request_is_asked_for_an_id():
    lab = Harness(lambda: Node().receive, nodes=1, workload="unique-ids")
    run_workload(lab)
    lab.nodes["n0"] = Node().receive
    lab.engine.disconnect("n0")
    lab.engine.connect("n0", 2, 101)
    assert finish(lab) == "violated"
