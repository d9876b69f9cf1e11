"""The harm that is listed under each fault, compared with the clients' own records."""

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.impact.builder import INTERVALS_MAX, find_worst, list_main_faults
from cluster.telemetry.impact.meter import take_reading
from cluster.telemetry.impact.model import Harm
from cluster.telemetry.view import EMPTY, CommitProgress
from tests.cluster.telemetry.impact.runs import simulate_with_clients
from tests.cluster.telemetry.run_story.runs import simulate
from tests.cluster.telemetry.run_story.test_builder import fault, lab, suspect


class Run:
    """Builds a lab's events, half a second at a time. As in an old recording, they have no `ServiceReport`."""

    def __init__(self, **usual):
        self.events = []
        self.ms = self.ok = self.failed = self.gap_ms = 0
        self.serve(4, **usual)

    def serve(self, intervals, ok=20, failed=0, gap_ms=0, latency_ms=2, pending=0):
        for _ in range(intervals):
            self.ms += 500
            self.ok += ok
            self.failed += failed
            self.gap_ms += gap_ms
            counts = (self.ok + self.failed + pending, self.ok, self.failed, 0)
            latency_us = latency_ms * MS if ok else 0
            self.events.append(e.OpsCounted(self.ms * MS, *counts, latency_us, latency_us, 40, self.gap_ms * MS))
        return self

    def reject(self, intervals):
        return self.serve(intervals, ok=0, failed=20, gap_ms=500)

    def begin(self, number, command="pause n2"):
        self.events.append(fault(self.ms + 1, number, command))
        return self

    def end(self, number):
        self.events.append(e.FaultEnded((self.ms - 1) * MS, number, "expired", ""))
        return self

    def view(self):
        return lab(*self.events)

    def tally(self, number):
        return self.view().impact.tallies[number]


def long_run(faults):
    """Return a run whose first fault is the worst."""
    run = Run().begin(1, "crash n3").reject(6)
    run.events.append(suspect(run.ms - 100, "n1", "n3"))
    run.end(1).serve(3)
    for number in range(2, faults + 1):
        run.begin(number).reject(1).end(number).serve(3)
    return run


def test_waiting_clients_count_at_once_and_only_once():
    run = Run().begin(1).serve(1, pending=4).serve(4, ok=0, pending=4)
    assert run.tally(1).alone.outage_us == 2 * SECOND
    assert run.serve(1).serve(1, gap_ms=2300).tally(1).alone.outage_us == 2300 * MS


def test_gaps_between_slow_responses_are_not_an_outage():
    run = Run().begin(1).serve(4, ok=4, gap_ms=400, latency_ms=400, pending=4).serve(1, gap_ms=400)
    assert run.tally(1).alone == Harm(slower_us=2 * SECOND, latency_us=400 * MS)


def test_usual_failures_and_idle_clients_are_not_harm():
    run = Run(failed=4).begin(1).serve(2, failed=6).serve(4, ok=0)
    assert run.tally(1).total == Harm()
    assert run.serve(1, failed=20).tally(1).alone == Harm(failed=20, failing_us=250 * MS)


def test_recovery_is_not_blamed_on_the_fault_that_remains():
    run = Run().begin(1, "skew n1").serve(6).begin(2).reject(2).end(2).reject(4)
    assert run.tally(1).alone == run.tally(2).alone == Harm()
    assert run.tally(2).shared.outage_us == 3 * SECOND


def test_short_fault_within_an_outage_does_not_explain_it():
    run = Run().begin(1).reject(2).begin(2).reject(1).end(2).reject(7)
    worst = find_worst(run.view().impact)
    assert (worst.harm.outage_us, list_main_faults(worst)) == (5 * SECOND, [1])


def test_only_an_unbroken_outage_counts_long_after_the_fault():
    run = Run().begin(1).reject(1).end(1).reject(19).serve(2).reject(4)
    assert run.tally(1).alone.outage_us == 10 * SECOND


def test_freeze_is_not_an_outage():
    run = Run().begin(1).serve(1, pending=4)
    run.events.append(e.FreezeChanged(run.ms * MS, frozen=True))
    run.serve(10, ok=0, pending=4)
    run.events.append(e.FreezeChanged(run.ms * MS, frozen=False))
    assert run.serve(2).tally(1).total == Harm()


@pytest.mark.exhaustive
def test_long_run_is_bounded_and_keeps_its_worst_fault():
    view = long_run(700).view()
    kept = [past.fault.id for past in (*view.older_faults, *view.past_faults)]
    assert kept == sorted(view.impact.tallies) == [1, *range(202, 701)]
    assert len(view.impact.intervals) == INTERVALS_MAX


def sum_gaps_us(history, first_s, last_s):
    """Add up the long waits for a success. The clients pause between requests, which is not a wait."""
    total_us = pending = 0
    waiting_since_us = None
    for line in history:
        pending += 1 if line.kind == "invoke" else -1
        if line.kind == "ok":
            wait_us = line.at_us - waiting_since_us
            if wait_us >= 150 * MS and first_s <= line.at_us / SECOND < last_s:
                total_us += wait_us
            waiting_since_us = None
        if pending and waiting_since_us is None:
            waiting_since_us = line.at_us
    return total_us


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", range(3))
def test_outages_agree_with_the_history(seed):
    script = (
        "at 3 pause leader 2s; at 8 crash majority for 2s; at 14 skew n1 +1ms for 2s; "
        "at 19 crash n1,n2 for 8s; at 22 pause n3 4s"
    )
    events, history = simulate_with_clients(script, 30, seed)
    impact = fold_all(EMPTY, events).impact
    for number, period in {1: (2, 7), 2: (7, 13), 3: (13, 18), 4: (18, 30), 5: (21, 30)}.items():
        assert impact.tallies[number].total.outage_us == pytest.approx(sum_gaps_us(history, *period), abs=300 * MS)
    assert [impact.tallies[number].partners for number in range(1, 6)] == [(), (), (), (5,), (4,)]
    assert list_main_faults(find_worst(impact)) == [4, 5]


@pytest.mark.exhaustive
def test_run_without_client_statistics_has_an_outage_while_it_lacks_a_quorum():
    view = fold_all(EMPTY, simulate("at 1 pause followers.1 2s; at 5 crash majority for 3s", 10))
    worst = find_worst(view.impact)
    assert list(worst.costs_us) == [2]
    assert worst.harm.outage_us == pytest.approx(3 * SECOND, abs=SECOND)


def test_run_without_client_statistics_has_an_outage_while_its_leader_cannot_commit():
    view = lab(fault(500, 1, "loss n2 90%"))
    stalled = replace(view, commit_progress=CommitProgress(term=1, commit=5, since_us=SECOND))
    assert not take_reading(stalled, 1_500 * MS).is_blocked
    assert take_reading(stalled, 2 * SECOND).is_blocked
