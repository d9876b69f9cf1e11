"""Changing the detector's policy at runtime, and inspecting its state."""

import pytest
from msgspec.structs import replace

from cluster.core.detect.detector import STARTUP_GRACE_FACTOR, FailureDetector
from cluster.core.detect.events import VerdictChanged
from cluster.core.types import MS, SECOND
from tests.cluster.core.detect.test_detector import POLICY, beating


def verdicts(detector, now):
    return [(event.convicted, event.detector) for event in detector.check(now) if isinstance(event, VerdictChanged)]


def test_longer_acceptable_pause_moves_the_limit_and_keeps_the_window():
    detector, now = beating()
    before = detector.inspect("n2", now)
    detector.retune(replace(POLICY, acceptable_pause_us=POLICY.acceptable_pause_us + SECOND), now)
    after = detector.inspect("n2", now)
    assert (after.samples, after.mean_us, after.std_us) == (before.samples, before.mean_us, before.std_us)
    limit_us = before.silence_limits_us[0] + SECOND
    assert verdicts(detector, now + limit_us - 1) == []
    assert verdicts(detector, now + limit_us) == [(True, "akka")]


def test_stricter_policy_convicts_for_the_current_silence():
    detector, now = beating()
    assert verdicts(detector, now + 200 * MS) == []
    detector.retune(replace(POLICY, decider="timeout", timeout_us=150 * MS), now + 200 * MS)
    assert verdicts(detector, now + 200 * MS) == [(True, "timeout")]


def test_new_decider_reports_what_it_had_convicted_in_shadow():
    detector, now = beating(replace(POLICY, decider="cassandra"))
    assert verdicts(detector, now + SECOND) == []
    detector.retune(POLICY, now + SECOND)
    assert verdicts(detector, now + SECOND) == [(True, "akka")]


def test_conviction_survives_a_more_tolerant_policy_until_the_next_heartbeat():
    detector, now = beating()
    now += 600 * MS
    assert verdicts(detector, now) == [(True, "akka")]
    detector.retune(replace(POLICY, decider="cassandra", threshold=100), now)
    assert (verdicts(detector, now), detector.alive("n2")) == ([], False)
    detector.record_heartbeat("n2", now + 1)
    assert verdicts(detector, now + 1) == [(False, "cassandra")]


def test_longer_interval_scales_the_window_and_its_outlier_cutoff():
    detector, now = beating()
    samples = detector.inspect("n2", now).samples
    detector.retune(replace(POLICY, first_estimate_us=2 * SECOND), now)
    detector.record_heartbeat("n2", now + 2 * SECOND)
    after = detector.inspect("n2", now + 2 * SECOND)
    assert (after.mean_us, after.samples, after.outliers) == (2 * SECOND, samples + 1, 0)


def test_snapshot_separates_the_heartbeat_age_from_the_counted_silence():
    detector, now = beating()
    detector.record_local_pause(2 * SECOND, now + 2_050 * MS)
    snapshot = detector.inspect("n2", now + 2_100 * MS)
    assert (snapshot.heartbeat_age_us, snapshot.silence_us, snapshot.suspended_us) == (2_100 * MS, 100 * MS, 450 * MS)
    assert snapshot.std_us < snapshot.effective_std_us == POLICY.std_floor_us
    assert detector.inspect("n9", now) is None


def test_snapshot_shows_the_startup_grace_period():
    detector = FailureDetector(POLICY, ["n2"])
    detector.check(0)
    (snapshot,) = detector.inspect_all(SECOND)
    assert (snapshot.heartbeat_age_us, snapshot.phi_tenths, snapshot.silence_us) == (-1, -1, 0)
    assert snapshot.grace_us == STARTUP_GRACE_FACTOR * POLICY.timeout_us - SECOND


def test_smaller_window_drops_samples():
    detector, now = beating()
    detector.retune(replace(POLICY, window=5), now)
    assert detector.inspect("n2", now).samples == 5


@pytest.mark.parametrize(
    ("interval_us", "silence_us", "counted_us"),
    [(25 * MS, 90_001, 22_500), (400 * MS, 90_001, 90_001), pytest.param(25 * MS, SECOND, SECOND, id="convicted")],
)
def test_only_a_shorter_interval_scales_the_silence_of_a_live_node(interval_us, silence_us, counted_us):
    detector, now = beating()
    now += silence_us
    detector.check(now)
    detector.retune(replace(POLICY, first_estimate_us=interval_us), now)
    assert detector.inspect("n2", now).silence_us == counted_us


def test_snapshots_and_verdicts_report_the_current_phi():
    detector, now = beating(replace(POLICY, decider="timeout"))  # φ rises by 8 per second
    snapshot = detector.inspect("n2", now + 500 * MS)
    assert (snapshot.phi_tenths, snapshot.suspended_us, snapshot.grace_us) == (40, 0, 0)
    assert detector.check(now + SECOND)[-1] == VerdictChanged("n2", True, 8, "timeout", SECOND)
    detector.record_heartbeat("n2", now + 2 * SECOND)
    assert detector.check(now + 2 * SECOND) == [VerdictChanged("n2", False, 16, "timeout", 2 * SECOND)]
