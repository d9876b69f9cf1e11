"""`tune`, `set`, `undo`, `heal` and `reset` in a supervisor with fake processes."""

import asyncio

import msgspec
import pytest

from cluster.commands.tuning import Tuning
from cluster.core.policy import Policy
from cluster.core.types import SECOND
from cluster.lab.supervisor.nodes import NodeConnection
from cluster.telemetry.control import SetTuning
from cluster.telemetry.events import TuningChanged
from cluster.telemetry.specs import NodeSpec
from cluster.telemetry.view import UNDOABLE_TUNINGS_MAX
from tests.cluster.lab.supervisor.fakes import fake_lab

DEFAULT = Tuning.from_policy(Policy())


@pytest.fixture
async def lab(tmp_path):
    async with fake_lab(tmp_path) as lab:
        yield lab


class FakeNode:
    """Applies `SetTuning` to the policy with which the node's current process was started."""

    busy = False

    def __init__(self, lab, node):
        epoch = lab.lab.fleet.epoch(node)
        self.policy = msgspec.msgpack.decode(lab.children.payloads[f"{node}.{epoch}"], type=NodeSpec).policy
        self.spawned_with = self.tuning
        lab.lab.nodes.add(NodeConnection(self, node, epoch, lab.collector))

    def send_message(self, message):
        if isinstance(message, SetTuning):
            self.policy = message.apply_to(self.policy)

    @property
    def tuning(self):
        return Tuning.from_policy(self.policy)


def restart(lab, node):
    lab.order(f"crash {node}")
    lab.order(f"restart {node}")
    return FakeNode(lab, node)


async def test_tuning_reaches_connected_late_and_restarted_nodes(lab):
    connected = FakeNode(lab, "n2")
    lab.order("tune threshold 12 interval 1s")
    late, restarted = FakeNode(lab, "n3"), restart(lab, "n4")
    tuning = lab.event_hub.view.tuning
    assert (tuning.threshold, tuning.interval_us) == (12, SECOND)
    assert (late.spawned_with, restarted.spawned_with) == (DEFAULT, tuning)
    assert connected.tuning == late.tuning == restarted.tuning == tuning
    assert connected.policy.detect == restarted.policy.detect


async def test_showing_the_values_or_a_rejected_tuning_changes_nothing(lab):
    node = FakeNode(lab, "n2")
    assert lab.order("tune") == DEFAULT.describe()
    lab.refused("tune fanout 2 threshold nan")
    lab.refused("tune detector timeout interval 5s")
    lab.observers.add("eve")
    lab.refused("tune fanout 2", "eve")
    lab.refused("undo")
    assert node.tuning == DEFAULT
    assert not lab.all_of(TuningChanged)


async def test_undo_reverts_faults_and_tunings_newest_first(lab):
    node = FakeNode(lab, "n2")
    for line in ("tune interval 1s", "pause n3", "tune threshold 12"):
        lab.order(line)
    states = []
    for _ in range(3):
        lab.order("undo")
        states.append((node.tuning.threshold, lab.process("n3"), node.tuning.interval_us == SECOND))
    assert states == [(8, "paused", True), (8, "up", True), (8, "up", False)]
    assert node.tuning == lab.event_hub.view.tuning == DEFAULT
    lab.refused("undo")


async def test_undo_keeps_the_later_tuning_of_another_client(lab):
    node = FakeNode(lab, "n2")
    lab.order("tune threshold 10 fanout 1", "ada")
    lab.order("tune threshold 12", "bob")
    lab.order("undo", "ada")
    assert (node.tuning.threshold, node.tuning.fanout) == (12, 3)
    view = lab.event_hub.view
    assert (view.undoable_tuning("ada"), view.undoable_tuning("bob").changes) == (None, (("threshold", "12"),))
    lab.order("undo", "bob")
    assert node.tuning == DEFAULT


async def test_heal_keeps_a_tuning(lab):
    for line in ("pause n3", "tune threshold 12", "heal"):
        lab.order(line)
    assert lab.event_hub.view.tuning.threshold == 12


async def test_set_applies_only_at_the_next_start_even_after_a_tuning(lab):
    running = FakeNode(lab, "n2")
    lab.order("tune threshold 12")
    lab.order("set threshold 5")
    restarted = restart(lab, "n3")
    lab.order("tune fanout 2")
    assert [(node.tuning.threshold, node.tuning.fanout) for node in (running, restarted)] == [(12, 2), (5, 2)]
    assert lab.order("tune").endswith("threshold 5")
    lab.order("tune threshold 12")  # the lab's value is unchanged, but n3's is not
    assert restarted.tuning.threshold == restart(lab, "n4").tuning.threshold == 12


async def test_reset_reverts_tunings_and_keeps_set(lab):
    for line in ("set fanout 2", "tune threshold 12 fanout 5"):
        lab.order(line)
    lab.executor.execute("ada", 0, "reset")
    async with asyncio.timeout(60):
        while lab.lab.fleet.epoch("n2") == 1:
            await asyncio.sleep(0)
            lab.kernel()
    view = lab.event_hub.view
    assert FakeNode(lab, "n2").spawned_with == view.tuning == msgspec.structs.replace(DEFAULT, fanout=2)
    assert (view.tunings[-1].cause, view.undoable_tunings) == ("reset", ())


@pytest.mark.exhaustive
async def test_tuning_beyond_the_undo_limit_stays_in_force(lab):
    lab.order("tune fanout 2")
    for _ in range(UNDOABLE_TUNINGS_MAX):
        lab.order("tune threshold 12")
    for _ in range(UNDOABLE_TUNINGS_MAX):
        lab.order("undo")
    lab.refused("undo")
    assert lab.event_hub.view.tuning == restart(lab, "n2").spawned_with == msgspec.structs.replace(DEFAULT, fanout=2)
