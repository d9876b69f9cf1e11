"""A failure survives Ctrl-C, and one of servers repeats in another time zone."""

import asyncio
import json
import os
import signal
import sys
import threading
import weakref
from pathlib import Path

import pytest

import cluster
from cluster.telemetry.display.check_names import display_check
from cluster.user_systems.sim.search import sweep_repros
from cluster.user_systems.sim.search.shrink import Shrinker
from cluster.user_systems.sim.servers.run import ServerRun
from tests.programs import needs
from tui.cli import run
from tui.cli.debug.sweep_progress import interrupt_on_termination

pytestmark = pytest.mark.exhaustive
CACHE = """
[server.cache]
ports = ["client"]
client = "redis://127.0.0.1:{client}"
command = ["redis-server", "--bind", "127.0.0.1", "--port", "{client}", "--dir", "{data}"]
ready = { tcp = "127.0.0.1:{client}", send = "INFO\\r\\n", expect = "used_memory" }
"""
BUGGY = Path(cluster.__file__).parent / "examples" / "buggy_broadcast.py"
SWEEP = ("--script", "crash.txt", "--for", "2s", "--rate", "20", "--seeds", "0..0")


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("cache.toml").write_text(CACHE)
    Path("crash.txt").write_text("at 1.5 crash cache for 100ms")

    def run_sim(*arguments):
        run(["sim", "--json", "cache.toml", *arguments])
        return json.loads(capsys.readouterr().out)

    return run_sim


@needs("native", "redis-server")
@pytest.mark.parametrize("is_shrunk", [False, True])
def test_interrupt_keeps_the_repro_without_another_run(sim, monkeypatch, is_shrunk):
    def run_again(*_):
        assert is_shrunk, "a run began after the interrupt"
        raise KeyboardInterrupt  # the user does not wait for the shrunk run's recording

    find_divergence = sweep_repros.find_divergence
    with monkeypatch.context() as patch:

        def interrupt(*arguments):
            if is_shrunk and not any(Path().glob("repro-*.json")):
                return find_divergence(*arguments)
            patch.setattr(sweep_repros, "find_divergence", find_divergence)
            patch.setattr(ServerRun, "run", run_again)
            raise KeyboardInterrupt

        patch.setattr(sweep_repros, "find_divergence", interrupt)
        report = sim(*SWEEP)
    failure = report["violations"][0]
    assert (report["exit_code"], failure["minimized"], failure["repro_outdated"]) == (130, False, False)
    assert bool(failure["page"]) == is_shrunk
    replay = sim("--repro", failure["repro"])["replay"]
    assert (replay["same"], replay["reproduced"]) == (True, True)


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(("cache.toml", *SWEEP), marks=needs("native", "redis-server"), id="servers"),
        pytest.param(("cache.toml", *SWEEP, "--explore", "1h"), marks=needs("native", "redis-server"), id="explore"),
        pytest.param(
            (str(BUGGY), "-w", "broadcast", "-n", "2", "--rate", "5", "--for", "5s", "--stop", "1"), id="nodes"
        ),
    ],
)
@pytest.mark.usefixtures("sim")
def test_interrupt_while_shrinking_saves_the_smallest_run(monkeypatch, capsys, arguments):
    keep = Shrinker._keep
    sizes, kinds = [], []

    def interrupt_after_progress(search, outcome):
        keep(search, outcome)
        sizes.append(len(outcome.started))
        if sizes[-1] < sizes[0]:
            kinds.append(search.kind)
            raise KeyboardInterrupt

    monkeypatch.setattr(Shrinker, "_keep", interrupt_after_progress)
    assert run(["sim", "--json", "--jobs", "1", *arguments]) == 130
    report = json.loads(capsys.readouterr().out)
    [failure] = (each for each in report["violations"] if [(each["monitor"], each["code"])] == kinds)
    assert failure["operations"] == sizes[-1]
    assert display_check(failure["monitor"]) in report["reason"]
    assert failure["story"]
    run(["sim", "--json", "--repro", failure["repro"], arguments[0]])
    replayed = json.loads(capsys.readouterr().out)
    assert (replayed["replay"]["same"], replayed["replay"]["reproduced"]) == (True, True)
    assert replayed["operations"] == sizes[-1]


@needs("native", "redis-server")
def test_failed_cleanup_does_not_replace_an_interrupt(sim, monkeypatch):
    def run_and_clean_up(*_):
        try:
            raise KeyboardInterrupt
        finally:
            os.rmdir(".")

    monkeypatch.setattr(ServerRun, "run", run_and_clean_up)
    assert sim(*SWEEP)["exit_code"] == 130


def test_abandoned_tasks_print_nothing(monkeypatch, recwarn):
    async def hold_tasks():
        try:
            await asyncio.sleep(0)
        except GeneratorExit as error:  # as a `TaskGroup` does
            raise BaseExceptionGroup("unhandled errors", [error]) from None

    complaints = []
    monkeypatch.setattr(sys, "unraisablehook", complaints.append)
    with interrupt_on_termination():
        hold_tasks().send(None)
        hold_tasks()
    assert (complaints, recwarn.list) == ([], [])


@needs("native", "redis-server")
def test_time_zone_does_not_change_a_run(sim, monkeypatch):
    options = ("--faults", "none", "--for", "1s", "--seeds", "0..0")
    monkeypatch.delenv("TZ", raising=False)
    expected = sim(*options)["trace_hash"]
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    assert sim(*options)["trace_hash"] == expected


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_termination_signal_is_an_interrupt(request, number):
    previous = signal.signal(number, signal.SIG_DFL)  # `nohup` ignores SIGHUP
    request.addfinalizer(lambda: signal.signal(number, previous))
    with interrupt_on_termination():
        assert callable(signal.getsignal(number)), "the signal would end the test run"
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(number)


@pytest.mark.processes
def test_interrupt_in_a_finalizer_is_not_lost(request):
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores SIGINT
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, previous))

    def collect_and_wait():
        weakref.finalize(set(), signal.raise_signal, signal.SIGINT)
        threading.Event().wait(30)

    with interrupt_on_termination(), pytest.raises(KeyboardInterrupt):
        collect_and_wait()
