"""The outages and slow periods of a live run, from each of its sources."""

from contextlib import closing

import pytest

from cluster.core.types import MS, SECOND
from cluster.lab.session.milestones import MilestoneJournal, find_milestones
from cluster.lab.session.recorded_reenactment import add_needed_history, read_used_events
from cluster.lab.session.recording import Recording
from cluster.lab.session.reenactment_worker import read_events
from cluster.sim.reenactment.live_run import LiveRun
from cluster.telemetry.events import OpsCounted
from tests.cluster.telemetry.impact.runs import simulate_with_clients
from tests.released.samples import TENTH, unpacked


def read_milestones(folder, events):
    folder.mkdir()
    with closing(MilestoneJournal(folder)) as journal:
        for event in events:
            journal.write(event)
        with closing(Recording(find_milestones(folder))) as recording:
            return read_events(recording, events[-1].at_us)


@pytest.mark.exhaustive
def test_milestones_and_history_give_the_same_periods(tmp_path):
    script = "at 1 pause leader 150ms; at 3 disk all slow 200ms for 2s; at 7 crash majority for 4s"
    events, history = simulate_with_clients(script, 14, nodes=3)
    without_reports = [event for event in events if not isinstance(event, OpsCounted)]
    measured = LiveRun([*without_reports, *history]).find_service()
    assert len(measured.outages) >= 2
    assert measured.slow_periods
    assert LiveRun(read_milestones(tmp_path / "all", events)).find_service() == measured
    assert LiveRun(without_reports).find_service() is None

    begin_us = measured.outages[-1].begin_us
    for age_us in (800 * MS, 3 * SECOND):  # undecided, and under way
        so_far = [event for event in events if event.at_us <= begin_us + age_us]
        run = LiveRun(read_milestones(tmp_path / str(age_us), so_far))
        (outage,) = run.find_service(begin_us - 1).outages
        assert outage.begin_us == begin_us
    assert outage.end_us == run.end_us
    clipped = run.find_service(begin_us + SECOND, begin_us + 2 * SECOND)
    assert (clipped.outage_us, clipped.is_down) == (SECOND, True)


@pytest.mark.exhaustive
def test_stopped_clients_measure_nothing():
    events, history = simulate_with_clients("at 2 workload off", 6, nodes=3)
    run = LiveRun([*(event for event in events if not isinstance(event, OpsCounted)), *history])
    assert run.find_service(0, 2 * SECOND).outages == ()
    assert run.find_service(4 * SECOND) is None


@pytest.mark.exhaustive
def test_recording_without_reports_is_measured_from_its_history(tmp_path):
    folder = unpacked("live-run.tar.gz", tmp_path, TENTH)
    with closing(Recording(str(folder / "recording-1-live.flt"))) as recording:
        run = LiveRun(add_needed_history(read_used_events(recording), recording))
        counts = [event for event in recording.events(0, recording.event_count) if isinstance(event, OpsCounted)]
    assert run.find_service().longest_outage_us == counts[-1].longest_gap_us > 100 * MS
