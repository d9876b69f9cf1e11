"""A clock that steps by an hour and back silences no node and causes no lasting conviction."""

import pytest

from cluster.core.detect.phi import silence_limit_us
from cluster.core.types import SECOND, Micros, NodeId
from cluster.sim.environment import sample_environment
from cluster.sim.run import run
from cluster.sim.run_policy import build_policy
from cluster.sim.setup import Setup
from cluster.telemetry.events import SuspicionChanged

pytestmark = pytest.mark.exhaustive

FROM_US: Micros = 3 * SECOND


def convicted_for_us(setup: Setup) -> dict[tuple[NodeId, NodeId], Micros]:
    """Return the longest conviction per (observer, subject), including those still open at the end of the run."""
    told: list[object] = []
    outcome = run(setup, told.append)
    assert outcome.violation is None
    end_us: Micros = told[-1].at_us  # type: ignore[attr-defined]
    assert end_us > FROM_US + 20 * SECOND
    since: dict[tuple[NodeId, NodeId], Micros] = {}
    longest: dict[tuple[NodeId, NodeId], Micros] = {}
    for verdict in [event for event in told if isinstance(event, SuspicionChanged)]:
        pair = (verdict.node, verdict.subject)
        if verdict.is_suspected:
            since[pair] = verdict.at_us
        else:
            longest[pair] = max(longest.get(pair, 0), verdict.at_us - since.pop(pair))
    return longest | {pair: end_us - at_us for pair, at_us in since.items()}


@pytest.mark.parametrize(
    "fault",
    [
        "skew n2 +1h for 2s",
        "skew n2 -1h for 2s",
        pytest.param("skew leader +1h for 1s", marks=pytest.mark.slow),
        pytest.param("skew all +1h for 500ms", marks=pytest.mark.slow),
    ],
)
def test_clock_step_causes_no_lasting_conviction(fault: str) -> None:
    setup = Setup(
        seed=4, schedule=(f"at 3 {fault}",), steps=12_000, uniform_environment=True, clients=1, think_us=50_000
    )
    policy = build_policy(setup, sample_environment(setup)).detect
    estimate_us, spread_us = policy.first_estimate_us, policy.std_floor_us
    detection_us = silence_limit_us(
        "akka", policy.threshold, estimate_us, spread_us, policy.acceptable_pause_us, policy.timeout_us
    )
    convictions = convicted_for_us(setup)
    assert convictions, "a clock that is set forward is taken for silence, or this test shows nothing"
    assert max(convictions.values()) <= detection_us, convictions
