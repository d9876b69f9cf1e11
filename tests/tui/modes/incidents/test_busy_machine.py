"""Time scaling and warnings on an overloaded machine."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import Incident, load_incident
from scenarios.records.outcome import Outcome
from scenarios.run.runner import RunOptions
from scenarios.verdict.verdicts import compute_verdict
from scenarios.watch.messages import RunFinished, RunUpdate
from scenarios.watch.request import RunRequest
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tests.tui.golden.recorded_runs import load_recorded_runs
from tests.tui.modes.incidents.test_runs import SLUG, Kept, opened, requests
from tui.cli import run
from tui.modes.incidents import runs as runs_module

BUSY = "high CPU load may have affected this run: retry, or use --scale 4"


@pytest.mark.parametrize(("asked", "scales", "says"), [(None, [4.0, 4.0], 2), (2.0, [2.0, 2.0], 0)])
async def test_busy_machine_raises_the_scale_unless_one_is_given(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, asked: float | None, scales: list[float], says: int
) -> None:
    begun = requests(monkeypatch)
    monkeypatch.setattr(runs_module, "measure_scale", lambda _: 4)
    house = await opened(tmp_path, scale=asked)
    await house.incident_runs.run(SLUG, ("broken", "canonical"))
    await house.incident_runs.run(SLUG, ("broken",), manual=True)
    assert [request.options.scale for request in begun] == [scales[0], *scales]
    demo = load_incident(SLUG).spec.demo
    assert demo is not None
    monkeypatch.setattr(runs_module, "measure_scale", lambda _: 1)
    await house.incident_runs.run(SLUG, ("broken",), for_demo=True)  # the demo's minimum scale
    assert begun[-1].options.scale == demo.scale > 1
    assert house.said == [("this machine is busy: running with --scale 4 (longer timeouts)", False)] * says


@pytest.mark.parametrize(("verdict", "wanted", "said"), [("FAIL", 4, [(BUSY, True)]), ("FAIL", 1, []), ("PASS", 4, [])])
async def test_failed_fixed_run_warns_about_increased_load(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, verdict: str, wanted: int, said: list[tuple[str, bool]]
) -> None:
    class Judging(Kept):
        """A fake session that replays a recorded run, with `verdict` for the fixed side."""

        def __init__(self, side: str) -> None:
            self._side = side

        @classmethod
        async def open(cls, request: object) -> Kept:
            assert isinstance(request, RunRequest)
            return cls(request.options.variant)

        async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
            yield tuple(
                replace(one, outcome=replace(one.outcome, verdict=verdict))
                if isinstance(one, RunFinished) and self._side == "canonical"
                else one
                for one in load_recorded_runs().news[self._side]
            )

    monkeypatch.setattr(runs_module, "RunSession", Judging)
    monkeypatch.setattr("scenarios.run.time_scale.measure_scale", lambda _: wanted)
    house = await opened(tmp_path, scale=1.0)
    await house.incident_runs.run(SLUG, ("broken", "canonical"))
    assert house.said == said


@pytest.mark.parametrize("wanted", [1, 4])
def test_command_line_pair_warns_about_increased_load(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], wanted: int
) -> None:
    twice = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]

    def instead(incident: Incident, asked: RunOptions, _runs: Path) -> Outcome:
        return compute_verdict(incident, stale_lock_run(tmp_path / asked.variant, twice), 1.0)

    monkeypatch.setattr("tui.cli.incident.run_in_series.run", instead)
    monkeypatch.setattr("scenarios.run.time_scale.measure_scale", lambda _: wanted)
    assert run(["pair", SLUG, "--scale", "1", "--seed", "7", "--runs", str(tmp_path)]) != 0
    assert (BUSY in capsys.readouterr().err) == (wanted == 4)
