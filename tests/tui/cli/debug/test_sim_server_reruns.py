"""A failure of servers survives Ctrl-C, and repeats in another time zone."""

import json
import signal
import threading
import weakref
from pathlib import Path

import pytest

from cluster.external.sim.search import sweep_repros
from cluster.external.sim.servers.run import ServerRun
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
    find_divergence = sweep_repros.find_divergence
    with monkeypatch.context() as patch:

        def interrupt(*arguments):
            if is_shrunk and not any(Path().glob("repro-*.json")):
                return find_divergence(*arguments)
            patch.setattr(sweep_repros, "find_divergence", find_divergence)
            patch.setattr(ServerRun, "run", lambda *_: pytest.fail("a run began after the interrupt"))
            raise KeyboardInterrupt

        patch.setattr(sweep_repros, "find_divergence", interrupt)
        report = sim(*SWEEP)
    failure = report["violations"][0]
    assert (report["exit_code"], failure["minimized"], failure["repro_outdated"]) == (130, False, False)
    assert bool(failure["page"]) == is_shrunk
    replay = sim("--repro", failure["repro"])["replay"]
    assert (replay["same"], replay["reproduced"]) == (True, True)


@needs("native", "redis-server")
def test_time_zone_does_not_change_a_run(sim, monkeypatch):
    options = ("--faults", "none", "--for", "1s", "--seeds", "0..0")
    monkeypatch.delenv("TZ", raising=False)
    expected = sim(*options)["trace_hash"]
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    assert sim(*options)["trace_hash"] == expected


@pytest.mark.processes
def test_interrupt_in_a_finalizer_is_not_lost(request):
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores SIGINT
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, previous))

    def collect_and_wait():
        weakref.finalize(set(), signal.raise_signal, signal.SIGINT)
        threading.Event().wait(30)

    with interrupt_on_termination(), pytest.raises(KeyboardInterrupt):
        collect_and_wait()
