"""Each gossip and failure detector monitor catches a planted violation, and accepts the valid cases next to it."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from cluster.check.invariants import GOSSIP_MONITORS, Monitors
from cluster.check.invariants.gossip_convergence import GossipConvergence, stalled_rounds_max
from cluster.check.invariants.gossip_sample import EndpointView, GossipSample
from cluster.check.invariants.silent_nodes_suspected import suspicion_bound_us
from cluster.core.detect.detector import FailureDetector
from cluster.core.detect.phi import DETECTORS
from cluster.core.gossip.status import DetectorSettings
from cluster.core.policy import DetectPolicy, GossipPolicy
from cluster.core.types import MS, SECOND
from cluster.telemetry.event_types import gossip_invariants as names
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import ClockGap, FaultBegan, SuspicionChanged, TelemetryLost
from tests.cluster.examples import scaled_examples

SETTINGS = DetectorSettings.from_policies(GossipPolicy(), DetectPolicy())
KEY = "workload/1"


def sample(node, rounds, epoch=1, settings=SETTINGS, **views):
    """Build the sample that `node` reports after `rounds` rounds of 100 ms."""
    views.setdefault(node, EndpointView(epoch, rounds, 0))
    return GossipSample(node, rounds * 100 * MS, epoch, rounds, settings, views)


def n2_at(rounds, *state, **more):
    """Build a sample of n1 that has n2 at `state`."""
    return sample("n1", rounds, n2=EndpointView(*state, **more))


def verdict(at_us, *, convicted):
    return SuspicionChanged("n1", at_us, "n2", convicted, 90, "akka", 2 * SECOND)


DELETION = [
    sample("n2", 1, n2=EndpointView(1, 1, 1, keys=(KEY,))),
    n2_at(1, 1, 1, 1, keys=(KEY,)),
    sample("n2", 2, n2=EndpointView(1, 2, 4)),
]
LAST_HEARTBEAT = [n2_at(1, 1, 1, 0), n2_at(2, 1, 2, 0)]
PAUSE = [sample("n1", 1), ClockGap("n1", 3 * SECOND, 2 * SECOND)]
SUSPECTED = n2_at(10, 1, 2, 0, alive=False)

PLANTED = {
    "heartbeat regresses": (
        [n2_at(1, 1, 5, 2), n2_at(2, 1, 4, 2)],
        names.MONOTONIC_VERSIONS,
        ViolationDetail(("n1", "n2"), values=("1", "5", "2", "1", "4", "2")),
    ),
    "generation regresses": (
        [n2_at(1, 2, 5, 2), n2_at(2, 1, 9, 9)],
        names.MONOTONIC_VERSIONS,
        ViolationDetail(("n1", "n2"), values=("2", "5", "2", "1", "9", "9")),
    ),
    "version regresses": (
        [n2_at(1, 1, 5, 2), n2_at(2, 1, 6, 1)],
        names.MONOTONIC_VERSIONS,
        ViolationDetail(("n1", "n2"), values=("1", "5", "2", "1", "6", "1")),
    ),
    "restart keeps the generation": (
        [sample("n1", 9), sample("n1", 1, epoch=2, n1=EndpointView(1, 1, 0))],
        names.MONOTONIC_VERSIONS,
        ViolationDetail(("n1", "n1"), values=("1", "9", "0", "1", "1", "0")),
    ),
    "deletion is skipped": (
        [*DELETION, n2_at(3, 1, 2, 4, keys=(KEY,))],
        names.DELETED_KEYS,
        ViolationDetail(("n1", "n2"), KEY, ("4", "4")),
    ),
    "key returns in a reset": (
        [*DELETION, n2_at(3, 1, 2, 4), n2_at(4, 1, 3, 1, gc_version=9, keys=(KEY,))],
        names.DELETED_KEYS,
        ViolationDetail(("n1", "n2"), KEY, ("4", "4")),
    ),
    "silent node is not suspected": (
        [*LAST_HEARTBEAT, n2_at(48, 1, 2, 0)],
        names.SILENT_SUSPECTED,
        ViolationDetail(("n1", "n2"), values=("1", "2", str(suspicion_bound_us(SETTINGS)))),
    ),
    "node that never started is not suspected": (
        [n2_at(1, 0, 0, 0), n2_at(77, 0, 0, 0)],
        names.SILENT_SUSPECTED,
        ViolationDetail(("n1", "n2"), values=("0", "0", str(suspicion_bound_us(SETTINGS) + 3 * SECOND))),
    ),
    "conviction follows a pause": (
        [*PAUSE, verdict(3 * SECOND + 499 * MS, convicted=True)],
        names.LOCAL_PAUSE,
        ViolationDetail(("n1", "n2"), values=("2000000", "2000000")),
    ),
    "restarted node stays suspected": (
        [SUSPECTED, n2_at(11, 2, 1, 0, alive=False)],
        names.MARKED_UP,
        ViolationDetail(("n1", "n2"), values=("2", "1")),
    ),
}

VALID = {
    "new generation starts from zero": [n2_at(1, 1, 5, 2), n2_at(2, 2, 1, 0)],
    "reset lowers the version": [n2_at(1, 1, 5, 4), n2_at(2, 1, 6, 1, gc_version=9)],
    "restarted observer knows nothing": [n2_at(1, 1, 5, 2), sample("n1", 1, epoch=2, n2=EndpointView(0, 0, 0))],
    "previous process reports late": [sample("n1", 1, epoch=2), sample("n1", 9)],
    "deletion has not arrived yet": [*DELETION, n2_at(3, 1, 2, 3, keys=(KEY,))],
    "next generation reuses a key": [*DELETION, n2_at(3, 2, 2, 4, keys=(KEY,))],
    "silence is within the bound": [*LAST_HEARTBEAT, n2_at(47, 1, 2, 0)],
    "startup grace extends the bound": [n2_at(1, 0, 0, 0), n2_at(76, 0, 0, 0)],
    "pause restarts the silence": [*LAST_HEARTBEAT, PAUSE[1], n2_at(48, 1, 2, 0)],
    "lost events restart the silence": [*LAST_HEARTBEAT, TelemetryLost("n1", SECOND, 1), n2_at(48, 1, 2, 0)],
    "new settings restart the silence": [
        *LAST_HEARTBEAT,
        sample("n1", 48, settings=replace(SETTINGS, threshold=1), n2=EndpointView(1, 2, 0)),
    ],
    "conviction follows the suspension": [*PAUSE, verdict(3 * SECOND + 500 * MS, convicted=True)],
    "clock step ends the suspension": [
        *PAUSE,
        FaultBegan(3 * SECOND, 1, "skew", "skew n1 +5s", "", ("n1",), 0, "script"),
        verdict(3 * SECOND, convicted=True),
    ],
    "node is cleared and convicted again": [
        SUSPECTED,
        verdict(SUSPECTED.at_us + 1, convicted=False),
        n2_at(11, 1, 3, 0, alive=False),
    ],
    "first state clears nothing": [n2_at(40, 0, 0, 0, alive=False), n2_at(41, 1, 3, 0, alive=False)],
}


def feed(monitors, events):
    return [violation for event in events for violation in monitors.feed(event)]


@pytest.mark.parametrize("case", PLANTED)
def test_planted_violation_trips_only_its_monitor(case):
    events, name, detail = PLANTED[case]
    monitors = Monitors()
    assert feed(monitors, events[:-1]) == []
    (violation,) = monitors.feed(events[-1])
    assert (violation.check_name, violation.detail, violation.at_us) == (name, detail, events[-1].at_us)
    assert len(violation.observations) == 2
    assert [other for other, status in monitors.statuses().items() if status.state != "ok"] == [name]


@pytest.mark.preflight
def test_every_gossip_monitor_has_a_planted_violation():
    assert {name for _, name, _ in PLANTED.values()} == {monitor.name for monitor in GOSSIP_MONITORS}


@pytest.mark.parametrize("case", VALID)
def test_valid_case_passes(case):
    assert feed(Monitors(), VALID[case]) == []


@pytest.mark.parametrize(
    ("name", "events"),
    [
        (names.MONOTONIC_VERSIONS, LAST_HEARTBEAT),
        (names.DELETED_KEYS, [*DELETION, n2_at(3, 1, 2, 4)]),
        (names.SILENT_SUSPECTED, [*LAST_HEARTBEAT, SUSPECTED]),
        (names.LOCAL_PAUSE, PAUSE),
        (names.MARKED_UP, [SUSPECTED, n2_at(11, 2, 1, 0)]),
    ],
)
def test_invariant_has_no_status_until_it_is_exercised(name, events):
    monitors = Monitors()
    feed(monitors, events[:-1])
    assert name not in monitors.statuses()
    monitors.feed(events[-1])
    assert monitors.statuses()[name][:2] == ("ok", 1)


@settings(max_examples=scaled_examples(200), deadline=None)
@given(
    st.sampled_from(DETECTORS),
    st.floats(0.1, 1_000),
    st.lists(st.sampled_from((0, SECOND)) | st.integers(0, 2 * SECOND), max_size=40),
)
def test_no_heartbeat_history_exceeds_the_suspicion_bound(decider, threshold, intervals_us):
    policy = DetectPolicy(decider=decider, threshold=threshold, window=4)
    detector = FailureDetector(policy, ["n2"])
    now = 0
    for interval_us in (0, *intervals_us):
        now += interval_us
        detector.record_heartbeat("n2", now)
    bound_us = suspicion_bound_us(DetectorSettings.from_policies(GossipPolicy(), policy))
    detector.check(now + bound_us - policy.local_pause_us)
    assert not detector.alive("n2")


# ---- convergence ----------------------------------------------------------------------------------------------------

LIMIT = stalled_rounds_max(2)


def healed():
    """Return a convergence monitor that waits only for n1 to have n2 at generation 1, heartbeat 5, version 3."""
    convergence = GossipConvergence()
    convergence.begin([sample("n1", 0), sample("n2", 5, n2=EndpointView(1, 5, 3))])
    monitors = Monitors([convergence])
    monitors.feed(sample("n2", 6, n1=EndpointView(1, 0, 0)))
    return convergence, monitors


@pytest.mark.parametrize(
    ("stuck", "key"),
    [
        (EndpointView(0, 0, 0), ""),
        (EndpointView(1, 4, 3), ""),
        (EndpointView(1, 5, 2), ""),
        (EndpointView(1, 5, 3, keys=(KEY,)), KEY),
    ],
)
def test_node_that_stays_behind_violates_convergence(stuck, key):
    convergence, monitors = healed()
    assert feed(monitors, [n2_at(1, *stuck), n2_at(1 + LIMIT, *stuck)]) == []
    (violation,) = monitors.feed(n2_at(2 + LIMIT, *stuck))
    assert violation.check_name == names.CONVERGENCE
    assert violation.detail == ViolationDetail(("n1", "n2"), key, ("1", "5", "3", *stuck.detail_values))
    assert not convergence.is_converged


def test_slow_progress_and_active_faults_do_not_violate_convergence():
    convergence, monitors = healed()
    assert feed(monitors, [n2_at(1, 1, 5, 1), n2_at(2 * LIMIT, 1, 5, 2)]) == []
    convergence.restart_measurement()
    assert monitors.feed(n2_at(4 * LIMIT, 1, 5, 2)) == []
    assert not convergence.is_converged
    assert monitors.feed(n2_at(5 * LIMIT, 1, 5, 3)) == []
    assert (convergence.is_converged, convergence.checked) == (True, 2)
