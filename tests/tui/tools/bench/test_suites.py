"""The command line of every benchmark, and the report of the dashboard benchmark."""

import importlib
import json

import click
import pytest

from tests.tui import sample_views as views
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted
from tui.app import FaultlineApp
from tui.cli import run
from tui.cli.setup.bench import list_benchmarks
from tui.shell.input.copying import screen_text
from tui.tools.bench.debugger_pilot import KEY_HELD_LABEL
from tui.tools.bench.pilot import StartupTimes, count_sides, is_ready, selected_node, shows_paused_node
from tui.tools.bench.report import Report
from tui.tools.bench.screen import Screen
from tui.tools.bench.suites import dashboard


@pytest.mark.parametrize("kind", list_benchmarks())
def test_suite_has_help_parameters_and_measure(kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    module = importlib.import_module(f"tui.tools.bench.suites.{kind}")
    assert all(isinstance(parameter, click.Option) for parameter in module.PARAMETERS)
    assert callable(module.measure)
    assert run(["bench", kind, "--help"]) == 0
    assert "--json" in capsys.readouterr().out


def test_unknown_suite_is_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["bench", "dashbord"]) == 2
    assert "did you mean" in capsys.readouterr().err


@pytest.mark.parametrize(
    "wrong", [["--size", "big"], ["--for", "soon"], ["--nodes", "3", "--voters", "5"], ["--presses", "-1"]]
)
def test_invalid_option_is_a_usage_error(wrong: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["bench", "dashboard", *wrong]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1


def report() -> Report:
    cpu = {
        "1 live": {
            "front": 30.0,
            "supervisor": 4.0,
            "zygote": 0.0,
            "cluster": 50.0,
            "bench": 1.0,
            "others": 9.0,
            "kB_per_s": 80.0,
        }
    }
    keys = {"screen: cursor": [10.0, 20.0, None], "cluster: pause": [40.0, 50.0, 55.0]}
    return dashboard._build_report(50, 5, (200, 50), [StartupTimes(900.0, 1_200.0, 1_300.0)], cpu, keys)


def test_timed_out_key_is_recorded_as_its_timeout() -> None:
    found = report().document["key_ms"]["screen: cursor"]
    assert (found["late"], found["max"]) == (1, 3_000.0)


def test_report_marks_missed_targets() -> None:
    met = {target.label: target.is_met for target in report().targets}
    assert met["dashboard CPU usage on screen 1 live"] is False
    assert met["median time until all nodes and a leader are shown"] is True
    assert met["p99 input latency, all screen keys"] is False
    assert met["median input latency, all cluster keys"] is True


def test_held_key_has_higher_cpu_target_than_idle_screen() -> None:
    cpu = {name: {"front": 12.0} for name in ("4 time", KEY_HELD_LABEL)}
    found = dashboard._build_report(
        5, 5, (200, 50), [StartupTimes(900.0, 1_200.0, 1_300.0)], cpu, {"time: row": [10.0, 200.0]}
    )
    met = {target.label: target.is_met for target in found.targets}
    assert met["dashboard CPU usage on screen 4 time"] is False
    assert met[f"dashboard CPU usage on screen {KEY_HELD_LABEL}"] is True
    assert met["p99 input latency, all time keys"] is False


def test_report_has_json_and_text_forms() -> None:
    found = report()
    assert json.loads(json.dumps(found.document)) == found.document
    assert any(line.startswith("  1 live") for line in found.lines)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("build_view", "selected", "ready", "sides", "paused"),
    [
        (views.fresh, "n2", False, 1, False),
        (views.crashed_follower, "n2", False, 1, False),
        (views.paused_leader, "n2", False, 1, True),
        (views.isolated_leader, "n2", True, 2, False),
        (lambda: views.healthy(50, 5), "n12", True, 1, False),
    ],
)
async def test_cluster_state_and_cursor_are_read_from_screen(build_view, selected, ready, sides, paused) -> None:
    screen = Screen(200, 50)
    app = FaultlineApp(FakeSession(), build_view(), ui_state(selected_node=selected))
    async with app.run_test(size=(screen.columns, screen.lines)) as pilot:
        await painted(pilot)
        screen.feed(screen_text(app.visible_panes()).replace("\n", "\r\n"))
    assert (is_ready(screen), count_sides(screen), shows_paused_node(screen)) == (ready, sides, paused)
    assert selected_node(screen) == selected
