"""The metrics of a lab, from sample views and from real processes."""

import os
import re
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.telemetry.view import EMPTY, ClusterView
from tests.programs import needs
from tests.scenarios.faultline_runs import ROOT
from tests.tui import sample_views
from tests.tui.metrics.scraping import (
    Series,
    decreased_counters,
    parse,
    promtool_problems,
    render,
    request,
)
from tui.metrics import drill, lab
from tui.metrics.series import Metric, SeriesStore
from tui.metrics.server import ADDRESS


def test_lab_that_has_not_opened_has_no_metrics() -> None:
    assert not [*lab.sample_lab(EMPTY)]


@needs("promtool")
@pytest.mark.parametrize("build", [sample_views.fresh, sample_views.fifty, sample_views.violated_check])
def test_promtool_accepts_the_metrics(build: Callable[[], ClusterView]) -> None:
    assert not promtool_problems(render(lab.sample_lab(build())))


def test_crashed_leader_has_a_state_but_no_stale_gauges() -> None:
    view = sample_views.crashed_leader()
    (crashed,) = (node.node for node in view.nodes.values() if node.process == "down")
    series = parse(render(lab.sample_lab(view)))
    assert (series[lab.NODE_STATE.name, crashed, "down"], series[lab.NODE_STATE.name, crashed, "up"]) == (1, 0)
    assert {key[1] for key in series if key[0] == lab.NODE_LEADER.name} == view.nodes.keys() - {crashed}


def test_node_counters_continue_after_a_restart() -> None:
    view = sample_views.healthy()
    node = view.nodes["n1"]
    assert node.state is not None
    store = SeriesStore()
    for epoch, sent in ((7, 100), (8, 30)):
        restarted = replace(node, epoch=epoch, state=replace(node.state, epoch=epoch, sent=sent))
        store.update(lab.sample_lab(replace(view, nodes={"n1": restarted})))
    assert (store.read()[lab.NODE_SENT], store.read()[lab.NODE_STARTS]) == ({("n1",): 130}, {("n1",): 2})


def test_manual_lists_exactly_the_exported_metrics() -> None:
    defined = {item.name for module in (lab, drill) for item in vars(module).values() if isinstance(item, Metric)}
    assert set(re.findall(r"faultline_\w+", (ROOT / "docs/reference/reference.md").read_text())) == defined


@contextmanager
def running(tmp_path: Path, *arguments: str) -> Iterator[tuple[subprocess.Popen[str], int]]:
    """Run a command with `--metrics 0`, and yield its process and port."""
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "XDG_STATE_HOME": str(tmp_path)}
    with subprocess.Popen(
        [sys.executable, "-P", "-m", "tui", *arguments, "--metrics", "0"],
        cwd=tmp_path,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            assert process.stderr is not None
            found = re.search(r":(\d+)/metrics", process.stderr.readline())
            assert found is not None
            yield process, int(found[1])
        finally:
            process.kill()


def scrape_until(process: subprocess.Popen[str], port: int, is_done: Callable[[Series], bool]) -> str:
    """Scrape until a condition holds, checking that no counter falls. Return the last exposition."""
    previous: Series = {}
    while True:
        text = request(port)[1]
        series = parse(text)
        assert not decreased_counters(previous, series)
        if is_done(series):
            return text
        previous = series
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(0.2)


@needs("promtool")
@pytest.mark.processes
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "command",
    [("live",), ("own", sys.executable, str(ROOT / "cluster/examples/echo.py"), "-w", "echo")],
    ids=["live", "own"],
)
def test_real_lab_is_scraped_across_a_restart_and_kill_leaves_no_listener(
    command: tuple[str, ...], tmp_path: Path
) -> None:
    (tmp_path / "script.txt").write_text("at 1 crash n1 for 500ms\n")
    options = ("-n", "3", "--headless", "--script", "script.txt", "--for", "200s")

    def has_restarted(series: Series) -> bool:
        is_serving = series.get((lab.REQUESTS.name, "ok"), 0) > 0 and (lab.NODE_CPU.name, "n1") in series
        return is_serving and series[lab.NODE_STARTS.name, "n1"] == 2

    with running(tmp_path, *command, *options) as (process, port):
        assert not promtool_problems(scrape_until(process, port, has_restarted))
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((ADDRESS, port), timeout=60).close()


@needs("promtool")
@pytest.mark.processes
@pytest.mark.exhaustive
def test_scripted_drill_is_scraped(tmp_path: Path) -> None:
    (tmp_path / "script.txt").write_text("at 1 ack\n")
    with running(tmp_path, "drill", "stale-lock-holder", "--script", "script.txt") as (process, port):
        text = scrape_until(process, port, lambda series: any(key[0] == drill.EVENTS.name for key in series))
    assert not promtool_problems(text)
    assert {key[0].split("_")[1] for key in parse(text)} == {"drill"}
