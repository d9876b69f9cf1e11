"""The bounded store of a lab's recent trace."""

import random

from cluster.core.types import SECOND
from cluster.lab.session import rolling_trace
from cluster.lab.session.rolling_trace import RollingTrace
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.events import FreezeChanged, SupervisorTick
from cluster.telemetry.fold import fold_all
from tests.cluster.telemetry.sample_events import fault
from tests.tui.sample_raft_gossip import healthy

END_US = 1 << 62


class Lab:
    def __init__(self):
        self.view = healthy()
        self.trace = RollingTrace(lambda: self.view)
        self.sent = []
        self._rng = random.Random(1)

    def emit(self, *events):
        self.view = fold_all(self.view, events)
        self.trace.add_events(events)

    def run(self, seconds, *, is_traced=True):
        for _ in range(seconds * 4):
            self.emit(SupervisorTick(self.view.latest_event_us + SECOND // 4, 0))
            if is_traced:
                self.sent.append(TraceBatch("n1", self._rng.randbytes(1_000)))
                self.trace.add_reports(self.sent[-1])

    def read_from(self, position):
        found = []
        while items := self.trace.read(position + len(found), END_US):
            found += items
        return found


def test_size_is_bounded_and_the_newest_items_are_intact(monkeypatch):
    monkeypatch.setattr(rolling_trace, "STORED_BYTES_MAX", 100_000)
    lab = Lab()
    lab.run(200)
    kept = lab.read_from(lab.trace.find_segment(0, 0).position)
    assert 20 < len(kept) <= 104
    assert kept == lab.sent[-len(kept) :]
    assert lab.trace.read(0, END_US) == ()


def test_segment_opens_with_the_faults_whose_start_was_discarded(monkeypatch):
    monkeypatch.setattr(rolling_trace, "STORED_BYTES_MAX", 50_000)
    lab = Lab()
    lab.run(1)
    began = fault(7, "isolate n2", lab.view.now_us, targets=("n2",))
    lab.emit(began)
    lab.run(60)
    oldest = lab.trace.find_segment(0, 0)
    assert began in oldest.opening
    assert began not in lab.read_from(oldest.position)


def test_period_without_tracing_is_not_covered():
    lab = Lab()
    times = []
    for is_traced in (False, True, False, True):
        lab.run(3, is_traced=is_traced)
        times.append(lab.view.now_us)
        lab.run(3, is_traced=is_traced)
        assert lab.trace.is_receiving == is_traced
    assert list(map(lab.trace.covers, times)) == [False, True, False, True]


def test_freeze_uses_none_of_the_lead():
    lab = Lab()
    lab.run(10)
    frozen_us = lab.view.now_us
    lab.emit(FreezeChanged(frozen_us, True))
    lab.run(60, is_traced=False)
    assert lab.trace.is_receiving
    lab.emit(FreezeChanged(lab.view.latest_event_us, False))
    lab.run(1)
    assert lab.trace.find_segment(lab.view.now_us, 4).start_us <= frozen_us - 2 * SECOND


def test_reader_notices_missed_items():
    lab = Lab()
    lab.run(2)
    position = len(lab.read_from(0))
    lab.trace.clear()
    lab.run(2)
    assert not lab.trace.has_position(position)
