"""The log of a lab drill hides what only the supervisor knows, however the supervisor words it."""

from __future__ import annotations

from cluster.telemetry.events import ProcessChanged, Verdict
from cluster.telemetry.fold import fold_all
from scenarios.drill.lab.observer import LabObserver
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


def test_pause_and_resume_are_not_logged():
    view = healthy()
    assert observed(view, [change(view, "paused"), change(view, "up")]) == []
    assert observed(fold_all(view, [change(view, "paused")]), [change(view, "up")]) == []


def test_suspicion_reads_the_same_whether_it_is_right_or_wrong():
    alive = healthy()
    dead = fold_all(alive, [change(alive, "down")])
    suspicion = Verdict(
        node="n1", at_us=alive.now_us, subject="n2", detector="phi", convicted=True, phi_tenths=81, silence_us=500_000
    )
    assert fold_all(alive, [suspicion]).log[-1].text != fold_all(dead, [suspicion]).log[-1].text
    assert observed(alive, [suspicion]) == observed(dead, [suspicion]) != []
