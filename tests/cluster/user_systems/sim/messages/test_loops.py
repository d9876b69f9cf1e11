"""The detection of message loops, on two nodes that run inside the test."""

import pytest

from cluster.core.types import MS, SECOND
from cluster.user_systems.protocol.message import build_line, parse_line
from cluster.user_systems.sim.messages.loops import LoopDetector
from cluster.user_systems.sim.setup import HOP_US

pytestmark = pytest.mark.exhaustive

PEER = {"n0": "n1", "n1": "n0"}


def exchange(
    react, *, idle=(), stop="early", timer_us=None, fault_until_us=0, messages_left=0, until_us=SECOND, hop_us=HOP_US
):
    """Call `react(body, now_us)` for each input, and return the cycle if the detector stops the run."""
    detector = LoopDetector((*PEER, *idle), stop)
    inputs = {"n0": [{"type": "relay", "value": 0}]}
    count = 0
    for now_us in range(hop_us, until_us, hop_us):
        delivered, inputs = inputs, {node: [] for node in idle}
        for node, bodies in delivered.items():
            detector.record_turn(node, now_us, timer_us and now_us + timer_us)
            if detector.should_stop(messages_left, 20 * SECOND, has_faults=now_us < fault_until_us):
                return [line.split(" ", 1)[1] for line in detector.find_cycle()]
            for body in (output for each in bodies for output in react(each, now_us)):
                count += 1
                assert count < 25_000, "the flood was not stopped"
                message = parse_line(count, node, build_line(node, PEER[node], body))
                detector.record_send(message, now_us)
                message.due_us = now_us + hop_us
                inputs.setdefault(PEER[node], []).append(body)
    return None


def relay(body, _now_us):
    return [body]


def relay_and_acknowledge(body, now_us):
    return [{"type": "ok", "in_reply_to": now_us}, body | {"msg_id": now_us}] if body["type"] == "relay" else []


def flood(body, _now_us):
    return [body, body]


@pytest.mark.parametrize("react", [relay, relay_and_acknowledge, flood])
def test_endless_loop_is_stopped_with_one_round_of_its_messages(react):
    first, second, again = exchange(react)
    assert {first[:7], second[:7]} == {"n0 → n1", "n1 → n0"}
    assert again[:7] == first[:7]
    assert all('"relay"' in line for line in (first, second, again))


def test_long_transfer_with_identical_acknowledgements_is_no_loop():
    def transfer(body, now_us):
        return [{"type": "ok"} if body["type"] == "relay" else {"type": "relay", "value": now_us}]

    assert exchange(transfer) is None


def test_identical_messages_from_fast_timers_are_no_loop():
    assert exchange(relay, stop="at-once", until_us=100 * MS)
    assert exchange(relay, stop="at-once", until_us=100 * MS, timer_us=2 * HOP_US) is None


@pytest.mark.parametrize("options", [{"fault_until_us": 800 * MS}, {"timer_us": SECOND}])
def test_polling_is_not_stopped_while_a_fault_or_timer_can_end_it(options):
    def poll(body, now_us):
        return [body] if now_us < 810 * MS else []

    assert exchange(poll, **options) is None


@pytest.mark.parametrize("options", [{"messages_left": 200_000}, {"stop": "at-limit"}])
def test_loop_continues_if_the_run_can_afford_it_or_is_from_an_older_repro(options):
    assert exchange(relay, **options) is None


def test_loop_is_stopped_if_it_would_just_exceed_the_message_limit():
    assert exchange(relay, messages_left=190_000)  # 10,000 per second, for another 19.5 s


def test_turns_of_an_idle_node_do_not_hide_a_loop():
    assert exchange(relay, idle=["n2"])


@pytest.mark.parametrize(("messages_per_s", "is_loop"), [(160, False), (400, True)])
def test_repeated_messages_at_an_ordinary_rate_are_no_loop(messages_per_s, is_loop):
    assert bool(exchange(relay, stop="at-once", hop_us=SECOND // messages_per_s, until_us=6 * SECOND)) == is_loop
