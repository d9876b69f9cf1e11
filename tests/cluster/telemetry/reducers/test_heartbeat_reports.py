"""Heartbeat reports, from a node's failure detector to the samples in a view."""

import pytest
from msgspec.structs import replace

from cluster.core.detect.detector import FailureDetector
from cluster.core.policy import DetectPolicy
from cluster.core.types import MS, NODES_MAX, SECOND
from cluster.net.wire import CONTROL
from cluster.telemetry import events as e
from cluster.telemetry.control import Welcome
from cluster.telemetry.fold import fold_all
from cluster.telemetry.node_reports.heartbeat_log import HeartbeatLog
from cluster.telemetry.reducers.heartbeat_reports import (
    ARCHIVE_BYTES_MAX,
    ARCHIVE_US,
    ARRIVALS_MAX,
    HISTORY_BYTES_MAX,
    HISTORY_US,
    NO_HEARTBEAT,
    PeerReport,
    encode_report,
    peer_samples,
)
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import TUNING, opened, state

PEER = PeerReport(True, 40, 250, 130, [290, 40])
REPORT = encode_report(TUNING, {"n2": PEER})


def view_of(*events):
    return fold_all(EMPTY, [opened(), *events])


def detector_with_arrivals(arrivals_us):
    detector, log = FailureDetector(DetectPolicy(), ["n2", "n3"]), HeartbeatLog(TUNING)
    for at_us in arrivals_us:
        detector.record_heartbeat("n2", at_us)
        log.record(["n2"], at_us)
    return detector, log


def test_sample_reproduces_the_detector_state():
    # The deviation is below its floor, so rounding it to milliseconds does not affect φ.
    arrivals_us = (100 * MS, 190 * MS, 300 * MS, 400 * MS)
    detector, log = detector_with_arrivals(arrivals_us)
    now, offset_us = 780 * MS, 5 * SECOND  # the node's clock differs from the machine's
    view = view_of(state("n1", now + offset_us, heartbeats=log.take_report(detector.inspect_all(now), now)))
    (sample,), snapshot = peer_samples(view, "n1", "n2"), detector.inspect("n2", now)
    assert sample.arrivals_us == tuple(at_us + offset_us for at_us in arrivals_us)
    assert (sample.mean_us, sample.std_us) == (snapshot.mean_us, round(snapshot.std_us, -3))
    assert sample.phi_tenths == snapshot.phi_tenths > 10
    assert sample.silence_limits_us == list(snapshot.silence_limits_us)
    (silent,) = peer_samples(view, "n1", "n3")
    assert (silent.silence_us, silent.phi_tenths, silent.arrivals_us) == (NO_HEARTBEAT, -1, ())


def test_silence_is_not_rounded_up_to_the_timeout():
    detector, log = detector_with_arrivals([0])
    view = view_of(
        *(state("n1", now, heartbeats=log.take_report(detector.inspect_all(now), now)) for now in (999_800, SECOND))
    )
    assert [sample.silence_us for sample in peer_samples(view, "n1", "n2")] == [999 * MS, SECOND]


def test_report_has_the_suspension_after_the_observers_pause():
    detector, log = detector_with_arrivals([0])
    detector.record_local_pause(SECOND, SECOND)
    now = 1_200 * MS
    view = view_of(state("n1", now, heartbeats=log.take_report(detector.inspect_all(now), now)))
    assert peer_samples(view, "n1", "n2")[0].suspended_us == 300 * MS


def test_each_report_has_only_the_newest_arrivals_since_the_last():
    arrivals_us = tuple(range(MS, 21 * MS, MS))
    detector, log = detector_with_arrivals(arrivals_us)
    view = view_of(
        *(state("n1", now, heartbeats=log.take_report(detector.inspect_all(now), now)) for now in (30 * MS, 40 * MS))
    )
    assert [sample.arrivals_us for sample in peer_samples(view, "n1", "n2")] == [arrivals_us[-ARRIVALS_MAX:], ()]


def test_history_spans_a_fixed_length_of_lab_time():
    reports = [state("n1", second * SECOND, heartbeats=REPORT) for second in range(1, 41)]
    freeze = [e.FreezeChanged(40 * SECOND, True), e.FreezeChanged(500 * SECOND, False)]
    samples = peer_samples(view_of(*reports, *freeze, state("n1", 501 * SECOND, heartbeats=REPORT)), "n1", "n2")
    assert [sample.lab_us for sample in samples] == list(range(41 * SECOND - HISTORY_US, 42 * SECOND, SECOND))


def test_history_of_the_largest_lab_is_bounded_and_fits_in_one_frame():
    nodes = tuple(f"n{number}" for number in range(1, NODES_MAX + 1))
    body = encode_report(TUNING, dict.fromkeys(nodes, PEER))
    reports = [state(node, tick * 500 * MS, heartbeats=body) for tick in range(1, 25) for node in nodes]
    view = fold_all(EMPTY, [opened(nodes=nodes), *reports])
    size = sum(len(report.body) for reports in view.heartbeat_reports.values() for report in reports)
    assert HISTORY_BYTES_MAX * 0.9 < size <= HISTORY_BYTES_MAX
    assert peer_samples(view, "n7", "n100")[-1].lab_us == 12 * SECOND
    CONTROL.encode(Welcome("ada", view))


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\xc1",
        REPORT[:-1],
        encode_report(replace(TUNING, detector="other"), {"n2": PEER}),
        encode_report(replace(TUNING, std_floor_us=0), {"n2": PEER}),
        encode_report(TUNING, {"n2": replace(PEER, mean_ms=-1)}),
        encode_report(TUNING, {"n3": PEER}),
    ],
    ids=["old recording", "garbage", "truncated", "detector", "floor", "mean", "other peer"],
)
def test_report_without_usable_data_gives_no_sample(body):
    assert peer_samples(view_of(state("n1", 5, heartbeats=body)), "n1", "n2") == []


@pytest.mark.parametrize("node_count", [3, NODES_MAX])
def test_archive_is_bounded_and_spans_minutes(node_count):
    nodes = tuple(f"n{number}" for number in range(1, node_count + 1))
    body = encode_report(TUNING, dict.fromkeys(nodes, PEER))
    reports = [state("n1", second * SECOND, heartbeats=body) for second in range(1, 600)]
    archived = fold_all(EMPTY, [opened(nodes=nodes), *reports]).heartbeat_archive["n1"]
    assert ARCHIVE_US <= archived[-1].lab_us - archived[0].lab_us < 2 * ARCHIVE_US
    assert len(archived) * len(body) * node_count <= ARCHIVE_BYTES_MAX
