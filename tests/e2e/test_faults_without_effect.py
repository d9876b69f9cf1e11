"""A live lab reports the faults that had no effect, and only those."""

import json

import pytest

from cluster.clock.monotonic import now_us
from cluster.core.types import MS
from cluster.telemetry.events import FaultEnded
from tests.e2e.cli_process import faultline
from tests.tui.cli.test_warnings import faults_without_effect

pytestmark = pytest.mark.processes


# Fault -> the node that shows its effect, and how.
EFFECTS = {
    "disk n2 hang": ("n2", lambda state: state.disk_busy_us > 100 * MS),
    "latency n2 > n3 50ms": ("n2", lambda state: dict(state.rtt).get("n3", 0) > 40 * MS),
    "skew n3 +1s": ("n3", lambda state: state.skew_us),
    "isolate n3": ("n3", lambda state: state.dropped),
}


async def wait_for_state(lab, node, holds):
    """Wait until the node reports a new state that satisfies `holds`."""
    since_us = now_us()
    await lab.until(lambda view: (state := view.nodes[node].state) and state.at_us > since_us and holds(state))


async def heal_and_check_effect(lab, fault):
    """End a fault, and return whether it had an effect."""
    await lab.order(f"heal {fault.id}")
    (ended,) = [event for event in lab.all_of(FaultEnded) if event.id == fault.id]
    return not ended.no_effect


async def test_faults_on_an_idle_disk_or_a_crashed_node_have_no_effect(labs):
    lab = await labs.open()
    await lab.order("crash n1,n3")  # n2 cannot win a pre-vote, so no election writes to its disk
    await lab.until(lambda view: view.nodes["n1"].process == view.nodes["n3"].process == "down")
    await wait_for_state(lab, "n2", lambda state: state.role == "precandidate" and not state.disk_busy_us)
    faults = [await lab.fault(command) for command in EFFECTS]
    await wait_for_state(lab, "n2", lambda state: state.dropped)
    for fault in faults:
        assert not await heal_and_check_effect(lab, fault), fault


async def test_faults_on_running_nodes_have_an_effect(labs):
    lab = await labs.open()
    for command, evidence in EFFECTS.items():
        fault = await lab.fault(command)
        await wait_for_state(lab, *evidence)
        assert await heal_and_check_effect(lab, fault), fault


async def test_link_fault_has_an_effect_once_its_receiver_restarts(labs):
    lab = await labs.open()
    await lab.order("crash n3")
    await lab.until(lambda view: view.nodes["n3"].process == "down")
    fault = await lab.fault("loss n2 > n3 100%")
    await wait_for_state(lab, "n2", lambda state: state.dropped)
    await lab.order("restart n3")
    await lab.until(lambda view: view.nodes["n3"].process == "up")
    await wait_for_state(lab, "n2", lambda state: state.dropped)
    dropped = lab.view.nodes["n2"].state.dropped
    await wait_for_state(lab, "n2", lambda state: state.dropped != dropped)
    assert await heal_and_check_effect(lab, fault)


def test_fault_without_effect_makes_the_run_vacuous(runtime):
    arguments = ("live", "--headless", "-n", "3", "--for", "1s", "--json", "--script", "-")
    done = faultline(runtime, *arguments, stdin=b"at 0 crash n3\nat 0 latency n2 > n3 5ms for 500ms")
    assert done.returncode == 3, done.stderr
    assert faults_without_effect(json.loads(done.stdout)) == ["latency n2 > n3 5ms for 500ms"]


@pytest.mark.exhaustive
def test_warning_about_operation_types_agrees_with_the_history(runtime, tmp_path):
    """Writes succeed only in the moment between the final heal and the shutdown, if at all."""
    file = str(tmp_path / "run.flt")
    arguments = ("live", "--headless", "-n", "3", "--for", "2s", "--record", file, "--script", "-")
    report = faultline(runtime, *arguments, stdin=b"at 0 disk all hang for 1min").stdout
    history = map(json.loads, faultline(runtime, "export", file, "--to", "history").stdout.splitlines())
    has_write = any((line["f"], line["type"]) == ("write", "ok") for line in history)
    assert ("no write operation succeeded" in report) is not has_write
