"""Runs one incident with real processes and faults, and derives the verdict from its records.

Invariants:
- The broken and fixed variants run the same faults and workload from the same seed. Only the settings differ.
- The runner does not know an incident's expected outcome. The oracle decides it from the record files.
- No process, port or working directory of the run remains afterwards, even if the runner is killed.
"""

from __future__ import annotations

import asyncio
import os
import random
import secrets
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import msgspec

from cluster.clock import lab_clock
from cluster.core.errors import EnvironmentFailed
from cluster.processes import rundir
from cluster.processes.cleaner import remove_on_exit
from cluster.processes.limits import check_limits
from cluster.processes.zygote import fork_zygote
from scenarios.catalog import Incident
from scenarios.packs.code import process_module
from scenarios.record_writer import LineFile, write_atomically
from scenarios.records import RecordsDamaged, RunParams
from scenarios.records.outcome import Outcome, UnexpectedExit
from scenarios.records.retention import in_use, prune
from scenarios.records.version import write_version
from scenarios.run import proxies
from scenarios.run.external_servers import check_external_servers, check_servers_can_freeze
from scenarios.run.freeze import FreezeOptions
from scenarios.run.orchestrator import Orchestrator, RunEnvironment
from scenarios.run.servers import check_urls, modules_to_preload, prepare_servers
from scenarios.run.traces import Traces
from scenarios.spec.backends import server_names
from scenarios.spec.faults import failpoints_of
from scenarios.spec.model import IncidentSpec, resolve_settings, spec_for_settings, without_faults
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from scenarios.watch.description import describe_run
from scenarios.watch.messages import RunFinished
from scenarios.watch.request import Accepted
from scenarios.watch.request import RunOptions as RunOptions
from scenarios.watch.server import RunAttachServer

SEED_MAX = 2**32 - 1
_CHANGED_SUFFIX = "-changed"  # ends the directory name of a run with modified settings, faults or workload
# The lowest resource limits with which the smallest incident runs. A server that needs more reports that itself.
_OPEN_FILES_MIN = 64
_PROCESSES_MIN = 16


class UiProcess(msgspec.Struct, frozen=True):
    """The UI process that started this run.

    Attributes:
        pipe_fd: A pipe from the UI process. The run ends when it is closed.
        send_accepted: Sends the startup response, which names the socket to attach to.
    """

    pipe_fd: int
    send_accepted: Callable[[Accepted], None]


# Computes and stores the verdict, given why the run failed ("" if it did not) and the unexpected exits.
StoreVerdict = Callable[[str, tuple[UnexpectedExit, ...]], Outcome]


def choose_seed(seed: int | None) -> int:
    """Return `seed`, or a random seed if it is None."""
    return 1 + secrets.randbelow(0xFFFF) if seed is None else seed


def run(incident: Incident, options: RunOptions, runs_dir: Path, ui: UiProcess | None = None) -> Outcome:
    """Run an incident, check its records and write the verdict, in a new directory under `runs_dir`.

    Raise `UsageError` for invalid options, and `EnvironmentFailed` if the machine or a server cannot support the run.

    This forks, so call it while the process has one thread and no event loop.
    """
    spec = incident.spec
    rundir.require_utf8(runs_dir)
    check_limits(spec.slug, files=_OPEN_FILES_MIN, processes=_PROCESSES_MIN)
    settings = resolve_settings(spec, options.variant, options.settings)
    urls = check_urls(spec.backends, options.backends, spec.slug)
    check_external_servers(spec, settings, urls)
    if options.is_manual and options.answers is None:
        check_servers_can_freeze(spec, settings, urls)
    params = RunParams(spec.slug, options.variant, settings, choose_seed(options.seed), options.scale)
    workload = [] if "workload" in options.without else incident.workload_module.workload(random.Random(params.seed))
    unchanged = not options.without and not options.is_manual and settings == spec.variant_settings(options.variant)
    label = options.variant if unchanged else options.variant + _CHANGED_SUFFIX
    records_dir = _create_records_dir(runs_dir, f"{spec.slug}-{label}")
    with in_use(records_dir):
        prune(runs_dir)
        write_version(records_dir)
        write_atomically(records_dir / "params.json", msgspec.json.encode(params) + b"\n")
        write_atomically(records_dir / "truth.json", msgspec.json.encode({"workload": workload}) + b"\n")
        spec = spec_for_settings(spec, settings)
        if "faults" in options.without:
            spec = without_faults(spec)
        if incident.pack is not None:
            spec = _with_pack_modules(spec, incident.pack)
        began_s = time.monotonic()

        def store_verdict(run_error: str, exits: tuple[UnexpectedExit, ...]) -> Outcome:
            return _compute_and_store_verdict(
                incident, records_dir, round(time.monotonic() - began_s, 3), run_error, exits
            )

        processes = {proc.name for proc in spec.processes}
        failpoints = tuple(name for name in failpoints_of(incident.spec.faults) if name.partition("@")[2] in processes)
        return _run_processes(spec, params, workload, urls, records_dir, store_verdict, ui, failpoints, options)


def _with_pack_modules(spec: IncidentSpec, pack_dir: Path) -> IncidentSpec:
    """Return the spec with importable module names for the processes of a pack (an incident that is not built in)."""
    processes = tuple(msgspec.structs.replace(proc, app=process_module(pack_dir, proc.app)) for proc in spec.processes)
    return msgspec.structs.replace(spec, processes=processes)


def _compute_and_store_verdict(
    incident: Incident, records_dir: Path, duration_s: float, run_error: str, exits: tuple[UnexpectedExit, ...]
) -> Outcome:
    """Compute and store the verdict. If the user changed the run, add `-changed` to the name of its directory."""
    try:
        outcome = compute_verdict(incident, records_dir, duration_s, run_error, exits)
    except RecordsDamaged as damage:  # even the parameters are unreadable, so the directory was removed from outside
        raise EnvironmentFailed(f"{records_dir}/{damage}") from None
    if outcome.manual_action_log and not records_dir.name.endswith(_CHANGED_SUFFIX):
        records_dir = records_dir.rename(records_dir.with_name(records_dir.name + _CHANGED_SUFFIX))
        outcome = msgspec.structs.replace(outcome, run_dir=str(records_dir))
    try:
        write_verdict(records_dir, outcome)
    except EnvironmentFailed as error:  # the records are complete, so the verdict is still valid
        return msgspec.structs.replace(outcome, write_error=str(error))
    return outcome


def _create_records_dir(runs_dir: Path, label: str) -> Path:
    """Create a directory for the run's records, with a name that sorts by time."""
    while True:
        now_s = time.time()
        path = (
            runs_dir / f"{time.strftime('%Y%m%d-%H%M%S', time.localtime(now_s))}.{int(now_s * 1000) % 1000:03d}-{label}"
        )
        try:
            path.mkdir(mode=0o700, parents=True)
            (path / "log").mkdir(mode=0o700)
        except FileExistsError:
            continue
        except OSError as error:
            raise EnvironmentFailed(f"cannot create {path}: {error.strerror}") from error
        return path


def _run_processes(
    spec: IncidentSpec,
    params: RunParams,
    workload: Any,
    urls: dict[str, tuple[str, ...]],
    records_dir: Path,
    store_verdict: StoreVerdict,
    ui: UiProcess | None,
    failpoints: tuple[str, ...],
    options: RunOptions,
) -> Outcome:
    """Set up the working directory, servers, proxies and zygote, then run the event loop and return the outcome."""
    with ExitStack() as stack:
        base = rundir.base_dir(purpose="incidents")
        rundir.remove_stale(base)
        work_dir = rundir.create_run_dir(base)
        stack.enter_context(remove_on_exit(work_dir.path))
        stack.callback(work_dir.close)
        waits = options.waits_for_go and ui is not None
        freeze_options = (
            FreezeOptions(str(work_dir.path / "clock"), options.answers, options.is_manual)
            if options.is_manual or waits
            else None
        )
        if freeze_options is not None:
            lab_clock.create_clock_page(freeze_options.clock)
        traces = Traces(records_dir / "trace")
        stack.callback(traces.close)
        servers = prepare_servers(
            spec.backends,
            params,
            urls,
            work_dir.path,
            traces.write,
            stack,
            freeze_options.clock if freeze_options is not None else "",
        )
        groups = {name: server_names(name, backend) for name, backend in spec.backends.items()}
        links = proxies.prepare_proxies(spec.links, params, groups, servers.urls, work_dir.path, stack, servers.peers)
        apps = [*([proxies.PROXY_APP] if links.names else []), *(proc.module for proc in spec.processes)]
        modules = (
            "scenarios.kit.process",
            *dict.fromkeys(f"scenarios.{app}" for app in apps),
            *modules_to_preload(spec.backends),
        )
        zygote_pid, channel = fork_zygote(modules, str(work_dir.path / "log" / "zygote.log"))
        logs = [LineFile(records_dir / f"{name}.jsonl") for name in ("supervisor", "faults", "phases")]
        for log in logs:
            stack.callback(log.close)
        environment = RunEnvironment(records_dir, work_dir.path, servers, links)
        orchestrator = Orchestrator(
            spec,
            params,
            workload,
            environment,
            logs[0],
            logs[1],
            logs[2],
            failpoints,
            freeze_options,
            waits_for_go=waits,
        )
        server = RunAttachServer(
            work_dir.path,
            records_dir,
            describe_run(spec, params, records_dir, workload, failpoints),
            orchestrator.execute,
            orchestrator.freezer.frozen_ns,
        )
        try:
            return asyncio.run(
                _run_and_serve(orchestrator, zygote_pid, channel, server, store_verdict, records_dir, ui)
            )
        except asyncio.CancelledError:
            raise KeyboardInterrupt from None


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
