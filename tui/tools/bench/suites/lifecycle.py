"""Time to reset a lab, and to clean up after a crash.

Cleanup is the time from a SIGKILL of the UI process, the supervisor or the zygote until all processes of the lab have
exited. Node exit is the time that a node takes to exit by itself once its control connection closes. Each lab has a
paused node and a partition.
"""

import asyncio
import sys
import time
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from subprocess import DEVNULL, PIPE, Popen
from typing import Final

import click
import msgspec
import psutil

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.processes import read_process
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tui.tools.bench.baselines.faultline import Faultline
from tui.tools.bench.lab import BenchLab
from tui.tools.bench.pilot import dashboard_environment
from tui.tools.bench.report import Progress, Report, Target, summarise, table

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--trials"], type=click.IntRange(1, 1_000), default=20, show_default=True, help="Trials of each measure."
    ),
]

NODES: Final = 5
FAULTS: Final = ("isolate n1", "pause n2 1h")
TIMEOUT_S: Final = 30.0
POLL_INTERVAL_S: Final = 0.005
# Performance targets, all upper limits for the slowest trial.
TARGET_CLEANUP_MS: Final = 1_000.0
TARGET_RESET_MS: Final = 3_000.0
TARGET_NODE_EXIT_MS: Final = 500.0

Trial = Callable[[], Coroutine[None, None, float]]  # returns seconds


def measure(report_progress: Progress, *, trials: int) -> Report:
    """Run `trials` trials of each measure, each with new processes."""
    measures: tuple[tuple[str, Trial, float], ...] = (
        ("cleanup after killing the UI", partial(_time_cleanup, "ui"), TARGET_CLEANUP_MS),
        ("cleanup after killing the supervisor", partial(_time_cleanup, "supervisor"), TARGET_CLEANUP_MS),
        ("cleanup after killing the zygote", partial(_time_cleanup, "zygote"), TARGET_CLEANUP_MS),
        ("reset", _time_reset, TARGET_RESET_MS),
        ("node exit", _time_node_exit, TARGET_NODE_EXIT_MS),
    )
    summaries = {}
    targets = []
    for name, run_trial, limit_ms in measures:
        report_progress(name)
        times_s = [asyncio.run(run_trial()) for _ in range(trials)]
        summaries[name] = summarise([1_000 * took_s for took_s in times_s], timed_out=times_s.count(TIMEOUT_S))
        targets.append(Target(f"slowest {name}", limit_ms, summaries[name].max, "ms"))
    rows = [
        (name, str(summary.count), f"{summary.p50:.0f}", f"{summary.max:.0f}", str(summary.timed_out))
        for name, summary in summaries.items()
    ]
    lines = ("Duration, ms", *table(("measure", "n", "p50", "max", "timed out"), rows))
    return Report({"duration_ms": msgspec.to_builtins(summaries)}, lines, tuple(targets))


async def _time_cleanup(victim: str) -> float:
    with _start_headless_lab() as ui:
        if await _time_until(lambda: _has_paused_descendant(ui)) == TIMEOUT_S:
            raise EnvironmentFailed(f"the lab did not pause a node within {TIMEOUT_S:g} s")
        supervisor = _find_child_with_children(ui)
        victims = {"ui": ui, "supervisor": supervisor, "zygote": _find_child_with_children(supervisor)}
        processes = [ui, *ui.children(recursive=True)]
        victims[victim].kill()
        try:
            return await _time_exit([process.pid for process in processes])
        finally:
            for process in processes:
                with suppress(psutil.NoSuchProcess):
                    process.kill()


@contextmanager
def _start_headless_lab() -> Iterator[psutil.Process]:
    """Start a lab whose script injects `FAULTS`, and yield its UI process."""
    options = ["--headless", "-n", str(NODES), "--for", "60s", "--script", "-"]
    command = [sys.executable, "-P", "-m", "tui", "live", *options]
    with Popen(command, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL, env=dashboard_environment()) as ui:
        try:
            assert ui.stdin is not None
            ui.stdin.writelines(f"at 0 {fault}\n".encode() for fault in FAULTS)
            ui.stdin.close()
            yield psutil.Process(ui.pid)
        finally:
            ui.kill()


def _has_paused_descendant(parent: psutil.Process) -> bool:
    try:
        return any(process.status() == psutil.STATUS_STOPPED for process in parent.children(recursive=True))
    except psutil.NoSuchProcess:
        return False


def _find_child_with_children(parent: psutil.Process) -> psutil.Process:
    return next(child for child in parent.children() if child.children())


async def _time_reset() -> float:
    """Return the seconds from the `reset` of a frozen lab to the response, which follows the new leader's election."""
    responses: list[CommandDone] = []

    def on_event(event: Event) -> None:
        if isinstance(event, CommandDone) and event.text == "reset":
            responses.append(event)

    async with asyncio.TaskGroup() as tasks:
        lab = await BenchLab.open(LabSpec(nodes=NODES), tasks)
        try:
            lab.listen(on_event)
            await lab.require(_is_ready, "all nodes and a leader", TIMEOUT_S)
            for command in (*FAULTS, "crash n3", "freeze"):
                await lab.submit(command)
            await lab.require(lambda view: view.frozen, "the freeze", TIMEOUT_S)
            await lab.submit("reset")
            took_s = await _time_until(lambda: any(response.ok for response in responses))
        finally:
            await lab.close()
    return took_s


def _is_ready(view: ClusterView) -> bool:
    return find_running_leader(view) is not None and all(node.process == "up" for node in view.nodes.values())


async def _time_node_exit() -> float:
    cluster = Faultline()  # it has no zygote, which would kill the node first
    try:
        await cluster.start(1)
        cluster.close_control_connections()
        return await _time_exit(cluster.pids)
    finally:
        await cluster.stop()


async def _time_exit(pids: list[int]) -> float:
    return await _time_until(lambda: all(read_process(pid) is None for pid in pids))


async def _time_until(condition: Callable[[], bool]) -> float:
    """Return the seconds until `condition` holds, or `TIMEOUT_S` if it takes longer."""
    began_s = time.monotonic()
    while time.monotonic() - began_s < TIMEOUT_S:
        if condition():
            return time.monotonic() - began_s
        await asyncio.sleep(POLL_INTERVAL_S)
    return TIMEOUT_S
