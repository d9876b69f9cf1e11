"""Which suspicions of a re-enactment count as repetitions of the live ones."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.sim.reenactment.fidelity import describe_fidelity
from cluster.sim.reenactment.live_run import LiveRun
from cluster.sim.reenactment.window import Window
from cluster.telemetry.events import SuspicionChanged

NODES = ("n1", "n2", "n3")
POLICY = Policy()
TOLERANCE_US = 2 * POLICY.gossip.interval_us
LIVE_US = 5 * SECOND


def suspect(node, subject, at_us):
    return SuspicionChanged(node, at_us, subject, is_suspected=True, phi_tenths=80, detector="akka", silence_us=SECOND)


def build_trial(*suspicions):
    """Stand in for a `Trial` that has no election, and no violation."""
    return SimpleNamespace(
        plan=SimpleNamespace(start=SimpleNamespace(leader="n1", term=1, policy=POLICY)),
        window=Window(start_us=0, warm_us=0, known_us=2 * LIVE_US, end_us=2 * LIVE_US, is_late=False),
        suspicions=list(suspicions),
        difference=None,
        live_elections=[],
        violated_checks=[],
        rejected_lines=(),
    )


@pytest.mark.parametrize(
    ("simulated", "repeated", "ending"),
    [
        pytest.param(suspect("n1", "n2", LIVE_US + TOLERANCE_US), 1, ".", id="same"),
        pytest.param(suspect("n1", "n3", LIVE_US), 0, ", and adds 1.", id="other subject"),
        pytest.param(suspect("n3", "n2", LIVE_US), 0, ", and adds 1.", id="other observer"),
        pytest.param(suspect("n1", "n2", LIVE_US + TOLERANCE_US + 1), 0, ", and adds 1.", id="too late"),
        pytest.param(suspect("n1", "n2", LIVE_US - TOLERANCE_US - 1), 0, ", and adds 1.", id="too early"),
    ],
)
def test_suspicion_is_repeated_only_with_its_observer_its_subject_and_its_time(simulated, repeated, ending):
    opened = build_opened_event(run="live", seed=0, nodes=NODES, voters=NODES, policy=POLICY)
    live = LiveRun([replace(opened, at_us=0), suspect("n1", "n2", LIVE_US)])
    sentences = describe_fidelity(live, [], build_trial(simulated))
    assert sentences[1] == f"It repeats {repeated} of 1 live suspicion within {TOLERANCE_US // MS} ms{ending}"
