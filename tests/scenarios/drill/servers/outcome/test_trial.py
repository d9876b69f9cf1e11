"""The verdict of a trial, for scripted traffic in virtual time."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from scenarios.drill.servers.loading.causes_file import Trial
from scenarios.drill.servers.outcome import trial
from scenarios.drill.servers.shell.shells import ScriptResult
from scenarios.drill.servers.traffic import Request, Thresholds
from tests.scenarios.drill.servers.virtual_time import pass_virtual_time, run_in_virtual_time


def build_application(failing_s, interval_s):
    async def run(clock, on_request):
        while True:
            await pass_virtual_time(interval_s)
            on_request(Request("write", 1, clock(), clock(), "timeout" * (failing_s[0] < clock() < failing_s[1])))

    return SimpleNamespace(run_for_trial=run, thresholds=Thresholds())


@pytest.mark.parametrize(
    ("failing_s", "interval_s", "overload", "exit_code", "verdict"),
    [
        pytest.param((10, 30), 0.1, "", 0, "passed", id="slow recovery"),
        pytest.param((10, 99), 0.1, "", 0, "failed", id="storm"),
        pytest.param((13, 99), 0.1, "", 0, "failed", id="storm that starts after the script"),
        pytest.param((10, 99), 0.1, "cpu", 0, "unknown", id="storm on a busy CPU"),
        pytest.param((10, 99), 0.1, "timers", 0, "unknown", id="storm with late timers"),
        pytest.param((10, 12), 0.1, "cpu", 0, "passed", id="recovery on a busy host"),
        pytest.param((0, 0), 0.2, "", 0, "unknown", id="half of the traffic"),
        pytest.param((0, 0), 0.1, "", 1, "unknown", id="failed script"),
    ],
)
def test_trial_passes_only_if_the_full_traffic_recovers(
    monkeypatch, failing_s, interval_s, overload, exit_code, verdict
):
    load = SimpleNamespace(
        collect=AsyncMock(),
        were_timers_delayed=lambda scale: overload == "timers",
        was_cpu_busy=lambda: overload == "cpu",
    )
    monkeypatch.setattr(trial, "LoadSamples", lambda: load)

    async def run_script(script, timeout_s):
        await pass_virtual_time(11)
        return ScriptResult(exit_code, [])

    application = build_application(failing_s, interval_s)
    result = run_in_virtual_time(
        trial.run_trial(Trial(trigger="a stall", script="stall"), application, run_script, is_repaired=True)
    )
    assert result.verdict == verdict
