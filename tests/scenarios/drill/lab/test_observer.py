"""The log of a lab drill hides what only the supervisor knows, however the supervisor words it."""

from msgspec.structs import replace

from cluster.core.raft.descriptions import ROLE_TEMPLATES, RoleEvent
from cluster.core.types import MS, SECOND
from cluster.telemetry.events import DiskStalled, OpsCounted, ProcessChanged, SuspicionChanged
from cluster.telemetry.fold import fold_all
from scenarios.drill.lab.observer import _STALL_WORDS, LabObserver
from tests.tui.sample_views import healthy

SECRET = "caused by the injected fault"


def observed(view, events):
    observer = LabObserver()
    observer.begin(view)
    observer.update(fold_all(view, events))
    return [(line.process, line.text) for line in observer.snapshot().lines if not line.is_periodic]


def change(view, state, pid=4242, epoch=None):
    return ProcessChanged(view.now_us, "n2", state, pid, view.nodes["n2"].epoch if epoch is None else epoch, SECRET)


def test_exit_and_restart_are_logged_without_their_cause():
    view = healthy()
    lines = observed(view, [change(view, "down"), change(view, "up", 4343, 99)])
    assert [(process, text.split()[-1]) for process, text in lines] == [("n2", "4242"), ("n2", "4343")]
    assert not any(SECRET in text for _, text in lines)


def test_stalled_disk_is_logged_as_a_symptom():
    view = healthy()
    observer = LabObserver()
    observer.begin(view)
    observer.update(fold_all(view, [DiskStalled(node="n2", at_us=view.now_us, duration_us=600 * MS)]))
    (line,) = observer.snapshot().lines
    assert line.text == "slow write: steps down: fsync pending for 600 ms"
    assert not line.mentions("disk stall")
    assert _STALL_WORDS.search(ROLE_TEMPLATES[RoleEvent.STORAGE_STALLED])  # the reason for the resignation


def test_pause_and_resume_are_not_logged():
    view = healthy()
    assert observed(view, [change(view, "paused"), change(view, "up")]) == []
    assert observed(fold_all(view, [change(view, "paused")]), [change(view, "up")]) == []


def test_suspicion_reads_the_same_whether_it_is_right_or_wrong():
    alive = healthy()
    dead = fold_all(alive, [change(alive, "down")])
    suspicion = SuspicionChanged(
        node="n1",
        at_us=alive.now_us,
        subject="n2",
        detector="phi",
        is_suspected=True,
        phi_tenths=81,
        silence_us=500_000,
    )
    assert fold_all(alive, [suspicion]).log[-1].text != fold_all(dead, [suspicion]).log[-1].text
    assert observed(alive, [suspicion]) == observed(dead, [suspicion]) != []


def test_lines_are_numbered_per_file_and_have_levels():
    view = healthy()
    observer = LabObserver()
    observer.begin(view)
    observer.update(fold_all(view, [change(view, "down"), change(view, "up", 4343, 99)]))
    observer.add_external_line("crew", "fault repaired", view.now_us)
    lines = [(line.origin, line.number, line.level) for line in observer.snapshot().lines]
    assert lines == [("kv[n2]", 1, "ERROR"), ("kv[n2]", 2, "INFO"), ("crew", 1, "INFO")]


def test_signals_come_from_the_totals_of_the_clients():
    start = healthy()

    def after(seconds, ok, failed, p99_ms=40):
        at_us = start.now_us + seconds * SECOND
        return replace(start, now_us=at_us, ops=OpsCounted(at_us, ok + failed, ok, failed, 0, MS, p99_ms * MS, 30))

    observer = LabObserver()
    observer.begin(after(0, 100, 0))
    observer.update(after(1, 130, 0))
    observer.update(after(2, 130, 10, p99_ms=0))
    signals = [(signal.value, signal.samples) for signal in observer.snapshot().signals]
    assert signals == [(20, (30, 10)), (25, (0, 100)), (40, (40, None))]


def test_silence_of_a_hung_node_continues_across_batches():
    view = healthy()
    observer = LabObserver()
    observer.begin(replace(view, now_us=view.now_us + 75 * SECOND))
    observer.update(replace(view, now_us=view.nodes["n2"].state.at_us + 80 * SECOND))
    assert next(each.longest_gap_s for each in observer.snapshot().processes if each.name == "n2") == 80
