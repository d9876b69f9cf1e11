"""Executes one run of an incident: sets up its temporary resources, runs its event loop, and releases the resources.

The resources are a working directory, the ports of the servers and proxies, and the zygote. An `Orchestrator` drives
the run. Meanwhile, a `RunAttachServer` streams the run's records to clients such as the UI.
"""

import asyncio
import os
import socket
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Protocol

import msgspec

from cluster.clock import lab_clock
from cluster.processes import rundir
from cluster.processes.cleaner import remove_on_exit
from cluster.processes.zygote import fork_zygote
from scenarios.packs.importer import qualify_process_module
from scenarios.record_writer import LineFile, now_ns
from scenarios.records.outcome import Outcome, UnexpectedExit
from scenarios.records.reader import DELAYS_FILE
from scenarios.run.delay_probe import ProbeConfig
from scenarios.run.orchestrator import Orchestrator, RunEnvironment
from scenarios.run.plan import RunPlan
from scenarios.run.proxies import PROXY_APP, Proxies, prepare_proxies
from scenarios.run.servers import modules_to_preload, prepare_servers
from scenarios.spec.backends import server_names
from scenarios.spec.model import IncidentSpec
from scenarios.verdict.stalls import stall_threshold_ns
from scenarios.watch.description import describe_run
from scenarios.watch.messages import RunFinished
from scenarios.watch.request import Accepted
from scenarios.watch.server import RunAttachServer


class Traces:
    """One trace file per process, created on its first event.

    The oracle uses the trace to confirm that a run exercised the failure, and the dashboard displays it.

    A trace is never used as evidence of a violation.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._files: dict[str, LineFile] = {}

    def write(self, process: str, event: str, fields: Mapping[str, Any]) -> None:
        """Append an event. A `mono_ns` in `fields` overrides the current time."""
        if process not in self._files:
            self._files[process] = LineFile(self._folder / f"{process}.jsonl")
        self._files[process].write({"mono_ns": now_ns(), "process": process, "event": event, **fields})

    def close(self) -> None:
        for file in self._files.values():
            file.close()


class UiProcess(msgspec.Struct, frozen=True):
    """The UI process that started this run.

    Attributes:
        pipe_fd: A pipe from the UI process. The run ends when it is closed.
        send_accepted: Sends the startup response, which names the socket to attach to.
    """

    pipe_fd: int
    send_accepted: Callable[[Accepted], None]


class StoreVerdict(Protocol):
    """Computes and stores the verdict. `run_error` is why the run could not be completed, or ""."""

    def __call__(self, run_error: str, exits: tuple[UnexpectedExit, ...]) -> Outcome: ...


def launch(plan: RunPlan, records_dir: Path, store_verdict: StoreVerdict, ui: UiProcess | None) -> Outcome:
    """Execute the plan, and return the outcome from `store_verdict`."""
    with ExitStack() as stack:
        environment = _prepare_environment(plan, records_dir, stack)
        zygote_pid, channel = fork_zygote(
            _zygote_modules(plan.spec, environment.proxies), str(environment.work_dir / "log" / "zygote.log")
        )
        supervisor_file, faults_file, phases_file = (
            stack.enter_context(closing(LineFile(records_dir / f"{name}.jsonl")))
            for name in ("supervisor", "faults", "phases")
        )
        orchestrator = Orchestrator(plan, environment, supervisor_file, faults_file, phases_file)
        server = RunAttachServer(
            environment.work_dir,
            records_dir,
            describe_run(plan.spec, plan.params, records_dir, plan.workload, plan.failpoints),
            orchestrator.execute,
            orchestrator.freezer.frozen_ns,
        )
        try:
            return asyncio.run(
                _run_and_serve(orchestrator, zygote_pid, channel, server, store_verdict, records_dir, ui)
            )
        except asyncio.CancelledError:
            raise KeyboardInterrupt from None


def _prepare_environment(plan: RunPlan, records_dir: Path, stack: ExitStack) -> RunEnvironment:
    """Create the working directory and the clock, and prepare the servers and proxies. `stack` releases them."""
    spec = plan.spec
    work_dir = _create_work_dir(stack)
    clock_path = str(work_dir / "clock") if plan.can_freeze else ""
    if clock_path:
        lab_clock.create_clock_page(clock_path)
    traces = Traces(records_dir / "trace")
    stack.callback(traces.close)
    servers = prepare_servers(
        spec.backends, plan.params, plan.backend_overrides, work_dir, traces.write, stack, clock_path
    )
    names = {name: server_names(name, backend) for name, backend in spec.backends.items()}
    proxies = prepare_proxies(
        spec.links, plan.params, names, servers.urls, work_dir, stack, servers.peer_addresses_to_proxy
    )
    LineFile(records_dir / DELAYS_FILE).close()  # creates the file with the permissions of a record
    probe = ProbeConfig(str(records_dir / DELAYS_FILE), clock_path, stall_threshold_ns(plan.params.scale))
    return RunEnvironment(records_dir, work_dir, servers, proxies, clock_path, probe)


def _create_work_dir(stack: ExitStack) -> Path:
    """Create a private directory that is removed when `stack` closes, or when this process is killed."""
    base = rundir.base_dir(purpose="incidents")
    rundir.remove_stale(base)
    work_dir = rundir.create_run_dir(base)
    stack.enter_context(remove_on_exit(work_dir.path))
    stack.callback(work_dir.close)
    return work_dir.path


def _zygote_modules(spec: IncidentSpec, proxies: Proxies) -> tuple[str, ...]:
    """Return the modules that the zygote imports once, before it forks the run's processes."""
    apps = [*([PROXY_APP] if proxies.names else []), *(proc.module for proc in spec.processes)]
    return (
        "scenarios.kit.process",
        *dict.fromkeys(map(qualify_process_module, apps)),
        *modules_to_preload(spec.backends),
    )


async def _run_and_serve(
    orchestrator: Orchestrator,
    zygote_pid: int,
    channel: socket.socket,
    server: RunAttachServer,
    store_verdict: StoreVerdict,
    records_dir: Path,
    ui: UiProcess | None,
) -> Outcome:
    """Run the incident while `server` streams its records to attached clients, and then store the verdict.

    The remaining records are sent first, because storing the verdict may rename their directory.
    """
    await server.open()
    if ui is not None:
        asyncio.get_running_loop().add_reader(ui.pipe_fd, _on_ui_pipe_readable, ui.pipe_fd, orchestrator.interrupt)
        ui.send_accepted(Accepted(server.path, str(records_dir)))
    try:
        run_error = await orchestrator.run(zygote_pid, channel)
        await server.send_remaining_records()
    finally:
        server.close()
    outcome = store_verdict(run_error, orchestrator.unexpected_exits)
    await server.end(RunFinished(outcome))
    return outcome


def _on_ui_pipe_readable(pipe_fd: int, on_eof: Callable[[], None]) -> None:
    """Call `on_eof` when the pipe from the UI process reaches EOF."""
    if not os.read(pipe_fd, 1):
        asyncio.get_running_loop().remove_reader(pipe_fd)
        on_eof()
