"""The Phi screen's sentence about the detector that is not active."""

import pytest
from msgspec.structs import replace

from cluster.commands.tuning import Tuning
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.telemetry.reducers.heartbeat_reports import PeerSample
from cluster.telemetry.view import SuspicionCause
from tests.tui.sample_raft_gossip import healthy
from tui.modes.lab.panes.detector.explanation import explain_reading
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.reading import Reading


@pytest.mark.parametrize(
    ("active", "phi_ms", "comparison"),
    [
        ("akka", 400, "A 1.0 s timeout would have noticed 600 ms later."),
        ("akka", 1_300, "A 1.0 s timeout would have noticed 300 ms sooner."),
        ("timeout", 400, "φ would have noticed 600 ms sooner."),
        ("timeout", 1_300, "φ would have noticed 300 ms later."),
    ],
)
def test_other_detector_notices_a_crash_sooner_only_if_its_limit_is_shorter(active, phi_ms, comparison):
    sample = PeerSample(
        lab_us=10 * SECOND,
        epoch=1,
        silence_us=0,
        mean_us=100 * MS,
        std_us=10 * MS,
        alive=True,
        arrivals_us=(),
        tuning=replace(Tuning.from_policy(Policy()), detector=active, timeout_us=SECOND),
    )
    reading = Reading(
        NodePair("n1", "n2"),
        sample,
        silence_us=2 * SECOND,
        suspected_after_us={"akka": phi_ms * MS, "timeout": SECOND},
        causes=[SuspicionCause.CRASHED],
        ended_us=sample.lab_us,
    )
    outage, remark = explain_reading(healthy(), reading).sentences
    assert outage == "n2 was down, and silent for 2.0 s. n1 suspected it until its next heartbeat."
    assert remark == comparison
