"""Playback of a finished run delivers the same records in timestamp order."""

from msgspec.structs import replace

from scenarios.watch.playback import Playback
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tests.tui.golden.recorded_runs import load_recorded_runs

STEP_NS = 100_000_000


def test_playback_ends_with_the_same_view_as_the_live_run() -> None:
    for news in load_recorded_runs().news.values():
        playback, run, steps = Playback(news), RunView(), 0
        at_ns = playback.workload_start_ns - 1
        while not playback.is_over:
            before = run.now_ns
            run = apply_updates(run, playback.advance_to(at_ns))
            assert run.now_ns >= before
            assert run.outcome is None or playback.is_over
            at_ns, steps = at_ns + STEP_NS, steps + 1
        whole = apply_updates(RunView(), news)
        assert steps > 20
        assert replace(run, now_ns=0, open_requests={}) == replace(whole, now_ns=0, open_requests={})


def test_records_are_not_delivered_twice() -> None:
    playback = Playback(load_recorded_runs().news["broken"])
    first, second = playback.advance_to(playback.workload_start_ns), playback.advance_to(playback.workload_start_ns)
    assert len(first) > 2
    assert len(second) == 1
