"""The guarantees of the built-in services, and the anomalies that they must show."""

import random

import pytest

from cluster.user_systems.maelstrom.services import SEQ_KV_STATES, create_services
from cluster.user_systems.protocol.control import ProblemKind
from tests.cluster.user_systems.maelstrom.harness import Harness


def call(service, caller, kind, **fields):
    return service.handle(caller, {"type": kind, **{name.rstrip("_"): value for name, value in fields.items()}})


def create(name, seed=0):
    return create_services(random.Random(seed))[name]


@pytest.mark.parametrize("name", ["lin-kv", "seq-kv"])
def test_one_caller_sees_a_register(name):
    store = create(name)
    assert call(store, "n0", "read", key=[1])["code"] == 20
    assert call(store, "n0", "cas", key=[1], from_=0, to=1)["code"] == 20
    assert call(store, "n0", "cas", key=[1], from_=0, to=1, create_if_not_exists=True)["type"] == "cas_ok"
    assert call(store, "n0", "cas", key=[1], from_=True, to=2)["code"] == 22
    assert call(store, "n0", "read", key=[1])["value"] == 1
    assert call(store, "n0", "ts")["code"] == 10


@pytest.mark.parametrize("name", ["lin-kv", "seq-kv"])
def test_missing_field_is_null(name):
    store = create(name)
    assert call(store, "n0", "cas", key="x", to=0, create_if_not_exists=True)["type"] == "cas_ok"
    assert call(store, "n0", "cas", key="x", to=1)["code"] == 22
    assert call(store, "n0", "write", key="x")["type"] == "write_ok"
    assert call(store, "n0", "cas", key="x", to=1)["type"] == "cas_ok"
    assert call(store, "n0", "read")["code"] == 20


def test_lww_kv_converges_after_writes_with_equal_timestamps():
    for seed in range(100):
        store = create("lww-kv", seed)
        for value in (1, 2):
            call(store, "n0", "write", key="x", value=value)
        assert len({*[call(store, "n0", "read", key="x").get("value") for _ in range(60)][30:]}) == 1


@pytest.mark.parametrize(
    ("service", "body", "code"),
    [
        ("lin-kv", {"type": "delete"}, 10),
        ("lin-tso", {"type": "read"}, 10),
        ("lww-kv", {"type": "cas", "key": "x", "to": 1, "create_if_not_exists": True}, 20),
    ],
)
def test_rejected_request_is_named_in_a_warning(service, body, code):
    lab = Harness()
    lab.write("n1", service, body)
    ((response,), (problem,)) = lab.bodies("n1"), lab.problems
    assert (response["code"], response["in_reply_to"]) == (code, None)
    assert (problem.node, problem.kind) == ("n1", ProblemKind.WARNING)
    assert f"{service} rejected m7: {response['text']}" in problem.text


def test_seq_kv_reads_are_stale_but_bounded_and_monotonic():
    first_reads = set()
    for seed in range(50):
        store = create("seq-kv", seed)
        for value in range(100):
            call(store, "n0", "write", key="x", value=value)
        reads = [call(store, "n1", "read", key="x")["value"] for _ in range(5)]
        assert reads == sorted(reads)
        first_reads.add(reads[0])
        call(store, "n2", "write", key="barrier", value=1)
        assert call(store, "n2", "read", key="x")["value"] == 99
    assert 100 - SEQ_KV_STATES <= min(first_reads) < 80


def test_lww_kv_can_lose_the_later_write_and_converges():
    finals = set()
    for seed in range(50):
        store = create("lww-kv", seed)
        for value in (1, 2, 3):
            call(store, "n0", "write", key="x", value=value)
        finals |= {[call(store, "n0", "read", key="x").get("value") for _ in range(30)][-1]}
    assert 3 in finals
    assert finals - {3}
    assert None not in finals


def test_service_responds_through_the_network():
    lab = Harness()
    for number in (5, 6):
        lab.write("n1", "lin-tso", {"type": "ts", "msg_id": number})
    assert [(body["ts"], body["in_reply_to"]) for body in lab.bodies("n1")] == [(0, 5), (1, 6)]
