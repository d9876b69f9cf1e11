"""The supervisor process: sets up one lab, runs it and shuts it down.

The *UI process* starts the supervisor. Clients, such as dashboards and scripts, then attach to the lab.

Until the first operator attaches, the lab ends if the UI process exits. From then on, the lab ends when the last
operator detaches, unless it is *kept* (`--keep`).

Invariants:
- The zygote, which forks the nodes and workload clients, is forked before this process has an event loop or a thread.
- The lab is shut down in one place, `_serve`. Other code only requests the shutdown.
- On any exit, the run directory is removed and no child process remains.
"""

import asyncio
import os
import resource
import secrets
import signal
import sys
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import BinaryIO

import msgspec

from cluster.clock import lab_clock
from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.errors import EnvironmentFailed, ProtocolError, UsageError
from cluster.lab.session.startup import STARTUP_RESPONSE, read_spec
from cluster.lab.supervisor import data_dir, startup
from cluster.lab.supervisor.attach import LabAttachServer
from cluster.lab.supervisor.checkers import drain_sockets
from cluster.lab.supervisor.collector import Collector
from cluster.lab.supervisor.debugging import DebugRelay, handle_debug_request
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.executor import CommandExecutor
from cluster.lab.supervisor.lab import Lab
from cluster.lab.supervisor.launcher import LabResources
from cluster.lab.supervisor.output_files import OutputFiles
from cluster.lab.supervisor.profiles import check_spec, count_clients, voters_of
from cluster.lab.supervisor.shutdown import end_lab
from cluster.processes import ports, rundir
from cluster.processes.accounts import create_shared_dir
from cluster.processes.limits import THREADS_PER_NODE, check_limits, describe_limit_error
from cluster.processes.owner import ZYGOTE_GONE, ProcessOwner
from cluster.processes.scheduling_delay import sleep_and_measure_delay
from cluster.processes.zygote import fork_zygote
from cluster.runtime.garbage_collection import imports_without_gc
from cluster.runtime.standard_streams import install_lossy_stderr
from cluster.telemetry.event_types.servers import count_ports
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.specs import LabSpec, StartupFailed, StartupSucceeded
from cluster.text.phrases import format_count
lazy from cluster.server_file.host import switches_user  # a built-in lab starts faster without it
lazy from cluster.user_systems.programs import postgres_sockets

EXIT_CLEAN = 0
EXIT_USAGE = 2
EXIT_ENVIRONMENT = 4
EXIT_NOT_CLEAN = 1
_PERIODIC_WORK_INTERVAL_S = 0.25


def run(spec: LabSpec, ui_pipe: int, response_pipe: BinaryIO) -> int:
    """Run a lab until it ends, and return the exit code.

    Args:
        ui_pipe: A pipe that reaches EOF when the UI process exits.
        response_pipe: Receives the startup response, `StartupSucceeded` or `StartupFailed`.
    """
    with ExitStack() as stack:
        try:
            spec = data_dir.apply_stored_membership(spec)
            check_spec(spec)
            _check_resource_limits(spec)
            spec = with_seed(spec)
            base = rundir.base_dir(spec.run_base)
            rundir.remove_stale(base)
            run_dir = rundir.create_run_dir(base)
            stack.callback(run_dir.close)
            resources = _allocate_resources(spec, run_dir, stack)
            zygote_log = run_dir.path / "log" / "zygote.log"
            zygote_pid, channel = fork_zygote(
                spec.preloads, str(zygote_log), has_external_children=spec.user_nodes is not None
            )
            output_files = OutputFiles(spec, run_dir)
            stack.callback(output_files.close)
            _redirect_stderr(run_dir.path / "log" / "supervisor.log")
        except (UsageError, ProtocolError) as error:
            return _report_startup_failure(response_pipe, str(error), is_usage_error=True)
        except EnvironmentFailed as error:
            return _report_startup_failure(response_pipe, str(error), is_usage_error=False)
        except OSError as error:
            return _report_startup_failure(
                response_pipe,
                describe_limit_error(error) or f"{error.filename or 'the system'}: {error.strerror}",
                is_usage_error=False,
            )
        clean = asyncio.run(
            _serve(spec, resources, ProcessOwner(zygote_pid, channel, zygote_log), output_files, ui_pipe, response_pipe)
        )
        return EXIT_CLEAN if clean else EXIT_NOT_CLEAN


def _check_resource_limits(spec: LabSpec) -> None:
    """Check that the limits on open files and processes are high enough for the lab."""
    # The supervisor has one connection per node. A voter has two per other voter, plus those of its workload clients.
    files = 24 + max(spec.nodes, 2 * len(voters_of(spec)))
    files += 2 * (count_clients(spec) - spec.clients)  # the further clients of a lab with zones
    threads = THREADS_PER_NODE * spec.nodes + count_clients(spec)
    if spec.user_nodes is not None:  # the router has four pipe ends and a log per node
        files = 24 + 6 * spec.nodes
        threads = spec.nodes + 2
    others = 6  # the UI process, this process and the zygote
    check_limits(f"a lab of {format_count(spec.nodes, 'node')}", files=files, processes=threads + others)


def with_seed(spec: LabSpec) -> LabSpec:
    """Return the spec with a random seed if it has none. The seed is short enough to retype."""
    return msgspec.structs.replace(spec, seed=1 + secrets.randbelow(0xFFFF)) if spec.seed is None else spec


def _report_startup_failure(response_pipe: BinaryIO, reason: str, *, is_usage_error: bool) -> int:
    """Send `StartupFailed` to the UI process, and return the exit code for a usage or an environment error."""
    response_pipe.write(STARTUP_RESPONSE.encode(StartupFailed(reason, is_usage_error)))
    response_pipe.flush()
    return EXIT_USAGE if is_usage_error else EXIT_ENVIRONMENT


def _allocate_resources(spec: LabSpec, run_dir: rundir.RunDir, stack: ExitStack) -> LabResources:
    """Lock the data directory, create the clock file and allocate ports. `stack` releases the lock and ports."""
    nodes_dir = run_dir.path / "nodes"
    first_epoch = 0
    if spec.data_dir:
        nodes_dir = rundir.require_utf8(rundir.absolute_path(spec.data_dir))
        first_epoch = data_dir.lock_data_dir(nodes_dir, spec, stack)
    clock_path = str(run_dir.path / "clock")
    lab_clock.create_clock_page(clock_path)
    node_ports = (0,) * spec.nodes  # user-supplied nodes use only pipes
    if spec.user_nodes is None:
        allocated = ports.allocate(spec.nodes, spec.base_port)
        stack.callback(allocated.close)
        node_ports = allocated.ports
    server_ports: tuple[int, ...] = ()
    socket_dirs = {}
    if spec.user_nodes is not None and (file := spec.user_nodes.servers) is not None:
        allocated = ports.allocate(count_ports(file))
        stack.callback(allocated.close)
        server_ports = allocated.ports
        if any(switches_user(program) for program in file.programs):
            nodes_dir = stack.enter_context(create_shared_dir())  # other users cannot enter the run directory
        for server in file.servers:
            if server.node in file.socket_nodes:
                socket_dirs[server.node] = stack.enter_context(postgres_sockets.create_directory(server))
    return LabResources(
        run=run_dir.name,
        socket_path=run_dir.socket_path,
        log_dir=str(run_dir.path / "log"),
        nodes_dir=str(nodes_dir),
        ports=node_ports,
        secret=secrets.token_bytes(32),
        first_epoch=first_epoch,
        clock_path=clock_path,
        server_ports=server_ports,
        socket_dirs=socket_dirs,
    )


def _redirect_stderr(path: Path) -> None:
    """Redirect standard error to a file, because the terminal belongs to the UI process."""
    log = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC, 0o600)
    os.dup2(log, 2)
    os.close(log)
    install_lossy_stderr()  # a full disk must not prevent an orderly shutdown after a bug


class _UiPipe(asyncio.Protocol):
    """The pipe from the UI process. Only its EOF matters."""

    def __init__(self, closed: asyncio.Event) -> None:
        self._closed = closed

    def connection_lost(self, exc: Exception | None) -> None:
        self._closed.set()


async def _serve(
    spec: LabSpec,
    resources: LabResources,
    children: ProcessOwner,
    output_files: OutputFiles,
    ui_pipe: int,
    response_pipe: BinaryIO,
) -> bool:
    """Assemble the lab, run it until it is asked to end, and return whether it shut down cleanly."""
    loop = asyncio.get_running_loop()
    ending: asyncio.Future[str] = loop.create_future()

    def end(reason: str) -> None:
        if not ending.done():
            ending.set_result(reason)

    event_hub = EventHub()
    tasks = asyncio.TaskGroup()
    if spec.user_nodes is None:
        lab = Lab(spec, resources, event_hub, children, tasks, output_files.write_history_line)
        executor = CommandExecutor(lab)
        start = partial(_start_built_in_lab, lab)
        secrets: tuple[str, ...] = ()
        on_release = None
    else:
        with imports_without_gc():  # a built-in lab starts faster without these
            from cluster.user_systems.live.executor import UserNodeExecutor  # noqa: PLC0415
            from cluster.user_systems.live.lab import UserNodeLab  # noqa: PLC0415

        lab = UserNodeLab(
            spec, resources, event_hub, children, tasks, output_files.write_history_line, output_files.write_event, end
        )
        executor = UserNodeExecutor(lab)
        start = partial(lab.start, executor.execute)
        secrets = lab.target.secrets
        on_release = lab.set_release if lab.target.servers else None
    attach_server = LabAttachServer(
        event_hub,
        on_command=executor.execute,
        on_shutdown_requested=partial(end, "the operator ended the lab"),
        on_last_operator_left=partial(_end_unless_kept, lab, end),
        on_debug_request=partial(handle_debug_request, lab.nodes, lab.time),
        secrets=secrets,
        on_release=on_release,
    )
    relay = DebugRelay(lab.nodes, lab.time, attach_server, output_files.write_trace_frame)
    collector = Collector(
        lab.fleet,
        event_hub,
        lab.nodes,
        lab.clients,
        attach_server.greet,
        relay.forward_trace_batch,
        relay.forward_breakpoint_hit,
        lab.injector.record_effect,
    )
    event_hub.listen(output_files.write_event)
    event_hub.listen(lab.checkers.handle_event)
    event_hub.listen(lab.handle_event)

    def on_zygote_lost() -> None:
        end(ZYGOTE_GONE)
        lab.fleet.handle_zygote_lost()

    await children.connect(lab.handle_process_report, on_zygote_lost)
    reason = ""
    failed = False
    try:
        async with tasks:
            await collector.open(resources.socket_path)
            _end_on_signals(loop, end, lab)
            await _watch_ui_pipe(loop, ui_pipe, attach_server, end, tasks)
            response_pipe.write(
                STARTUP_RESPONSE.encode(StartupSucceeded(str(Path(resources.socket_path).parent), os.getpid()))
            )
            response_pipe.close()
            start()
            tasks.create_task(_run_periodic_work(lab, output_files, attach_server))
            reason = await ending
            tasks.cancel()
    except* Exception as failures:  # noqa: BLE001 - a bug must still lead to an orderly shutdown, and be reported
        traceback.print_exception(failures)
        reason = f"the supervisor failed: {failures.exceptions[0]}"
        failed = True
    output_files.flush()
    clean = await end_lab(lab, children, collector, attach_server, output_files, reason)
    lab.save_commit_index()
    return clean and not failed


def _start_built_in_lab(lab: Lab) -> None:
    lab.start_voters()
    startup.complete(lab)


def _end_unless_kept(lab: Lab, request_shutdown: Callable[[str], None]) -> bool:
    """End the lab after its last operator has detached, unless it is set to keep running. Return whether it ends."""
    if lab.keeps_running:
        return False
    request_shutdown("the last operator detached")
    return True


def _end_on_signals(loop: asyncio.AbstractEventLoop, request_shutdown: Callable[[str], None], lab: Lab) -> None:
    for signum in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(signum, request_shutdown, f"the supervisor received {signum.name}")
    loop.add_signal_handler(
        signal.SIGHUP, lambda: None if lab.keeps_running else request_shutdown("the terminal was closed")
    )


async def _watch_ui_pipe(
    loop: asyncio.AbstractEventLoop,
    ui_pipe: int,
    attach_server: LabAttachServer,
    request_shutdown: Callable[[str], None],
    tasks: asyncio.TaskGroup,
) -> None:
    """End the lab if the UI process exits before any operator has attached."""
    closed = asyncio.Event()
    await loop.connect_read_pipe(lambda: _UiPipe(closed), os.fdopen(ui_pipe, "rb", buffering=0))

    async def watch() -> None:
        await closed.wait()
        if not attach_server.has_had_operator:
            request_shutdown("the UI process exited")

    tasks.create_task(watch())


async def _run_periodic_work(lab: Lab, output_files: OutputFiles, attach_server: LabAttachServer) -> None:
    """Emit ticks and counters, run the checkers and flush the recording, until cancelled."""
    tick = 0
    delay_us = 0
    machine_clock = LabClock()  # the supervisor runs at full speed while the lab is frozen or slowed down
    while True:
        usage = resource.getrusage(resource.RUSAGE_SELF)
        lab.event_hub.emit(SupervisorTick(now_us(), round((usage.ru_utime + usage.ru_stime) * 1e6), delay_us))
        received_until_us = await drain_sockets()
        lab.checkers.tick(now_us(), received_until_us)
        if tick % 2 == 0:
            lab.event_hub.emit(lab.checkers.stats.build_event(now_us()))
        output_files.flush()
        lab.save_commit_index()
        if attach_server.has_had_operator:  # before that, no operator would see the event
            output_files.report_write_failures(lab.event_hub)
        tick += 1
        delay_us = await sleep_and_measure_delay(_PERIODIC_WORK_INTERVAL_S, machine_clock)


def main() -> int:
    """Run the supervisor. The spec arrives on standard input, which stays open while the UI runs."""
    response_pipe = os.fdopen(os.dup(sys.stdout.fileno()), "wb")
    null = os.open(os.devnull, os.O_RDWR)
    os.dup2(null, 1)
    ui_pipe = os.dup(0)
    stream = os.fdopen(0, "rb", closefd=False)
    try:
        spec = read_spec(stream)
    except ProtocolError as error:
        return _report_startup_failure(response_pipe, str(error), is_usage_error=True)
    os.dup2(null, 0)
    os.close(null)
    return run(spec, ui_pipe, response_pipe)
