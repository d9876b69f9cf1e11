"""`--ordered` keeps each link's messages in order, whatever delays them."""

import pytest

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.plan import build_plan
from cluster.user_systems.sim.setup import parse_commands
from tests.cluster.user_systems.maelstrom.harness import Harness

NODES = ("n0", "n1", "n2")


def send(lab, *numbers, dest="n1"):
    for number in numbers:
        lab.write("n0", dest, {"type": "ping", "number": number})


def received(lab, node="n1"):
    return [body["number"] for body in lab.bodies(node)]


def find_ids(lab):
    return sorted(number for number, record in lab.records().items() if record.type == "ping")


@pytest.mark.parametrize("is_ordered", [False, True])
@pytest.mark.parametrize(
    ("options", "fault"),
    [
        ({"latency_us": 50 * MS, "latency_distribution": "exponential"}, {}),
        ({}, {"delay_us": 50 * MS, "jitter_us": 50 * MS}),
        ({}, {"reorder": 0.5}),
        ({}, {"duplicate": 0.5}),
    ],
)
def test_only_an_ordered_link_delivers_each_message_once_and_in_order(options, fault, is_ordered):
    lab = Harness(is_ordered=is_ordered, **options)
    if fault:
        lab.set_faults(("n0", "n1"), **fault)
    send(lab, *range(50))
    lab.run(SECOND)
    assert (received(lab) == list(range(50))) == is_ordered


def test_late_message_delays_only_its_own_link_even_after_the_fault_ends():
    lab = Harness(is_ordered=True)
    lab.set_faults(("n0", "n1"), delay_us=SECOND)
    send(lab, 1)
    lab.set_faults()
    send(lab, 2)
    send(lab, 3, dest="n2")
    assert (received(lab), received(lab, "n2")) == ([], [3])
    lab.run(SECOND)
    assert received(lab) == [1, 2]


def test_lost_message_does_not_delay_later_ones():
    lab = Harness(is_ordered=True)
    lab.set_faults(("n0", "n1"), loss=1.0)
    send(lab, 1)
    lab.set_faults()
    send(lab, 2)
    assert received(lab) == [2]


def test_operator_delays_the_messages_behind_a_held_one_and_cannot_reorder_them():
    lab = Harness(is_ordered=True)
    lab.command("hold ping to n1 times 1")
    send(lab, 1, 2)
    first, second = find_ids(lab)
    for command in (f"deliver m{second}", f"delay m{second} 1s", f"dup m{first}"):
        response = lab.command(command)
        assert (response.is_ok, "--ordered" in response.text) == (False, True)
    assert lab.command(f"delay m{first} 1s").is_ok
    send(lab, 3)
    lab.run(900 * MS)
    assert received(lab) == []
    lab.run(100 * MS)
    assert received(lab) == [1, 2, 3]


def test_sweep_omits_or_rejects_the_faults_that_contradict_order():
    options = UserNodeOptions(command=(), is_ordered=True)
    assert build_plan(options, NODES, 3, faults="all").fault_kinds == ("partition", "latency", "loss", "pause", "crash")
    with pytest.raises(UsageError, match="'reorder' contradicts --ordered"):
        build_plan(options, NODES, 3, faults="loss,reorder")
    with pytest.raises(UsageError, match="'dup' contradicts --ordered"):
        build_plan(options, NODES, 3, script=parse_commands("every 1s dup all 5% for 1s", "s", NODES, "lin-kv"))
