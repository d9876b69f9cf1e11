"""Drives one incident run, from starting its processes until they have all exited.

The module `launch` prepares the run's directories and ports. An `Orchestrator` then goes through these phases:
1. Start the proxies, the backend servers (such as Redis) and the incident's application processes.
2. Arm the failpoints: send each process the faults that it must inject itself.
3. Run the workload. Meanwhile, a `Timeline` injects the faults from the incident spec, and the operator can enter
   commands such as `pause w1`.
4. Shut down, once the clients are done or the time limit is reached.

In this module, a run fails if it cannot be completed, for example because a process crashes unexpectedly. That is
unrelated to violations, which the oracle finds afterwards in the records.
"""

import asyncio
import signal
import socket
import traceback
import zlib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from cluster.commands import parse
from cluster.commands.dialect import incident_dialect
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.owner import ZYGOTE_GONE
from cluster.processes.zygote import Continued, Exited, Refused, Report, Started, Stopped
from scenarios import process_messages as control
from scenarios.faults.links import LinkInjector
from scenarios.faults.manual import ManualFaults
from scenarios.faults.manual_links import ManualLinkFaults
from scenarios.faults.timeline import Actuators, Timeline
from scenarios.record_writer import LineFile, now_ns
from scenarios.records.outcome import UnexpectedExit
from scenarios.records.reader import RUNNER
from scenarios.run.delay_probe import PROBED_ENTRY_POINT, DelayProbe, ProbeConfig, ProbedLaunch
from scenarios.run.fault_prompt import FaultPrompt
from scenarios.run.freeze import RunFreezer
from scenarios.run.plan import RunPlan
from scenarios.run.processes import Processes
from scenarios.run.proxies import PROXY_APP, Proxies
from scenarios.run.restarts import ServerRestarts
from scenarios.run.servers import Servers
from scenarios.spec.processes import ProcessSpec, resolve_arguments
from scenarios.spec.settings import with_live_setting
from scenarios.watch.messages import FREEZE, RESUME, START_WORKLOAD

READY_TIMEOUT_S = 30.0
_PROCESS_ENTRY_POINT = "scenarios.kit.process:run"


class RunEnvironment(msgspec.Struct, frozen=True):
    """The directories, servers and proxies that were prepared for a run.

    Attributes:
        records_dir: The directory for the records, which is kept after the run.
        work_dir: The private working directory, which is removed.
        clock_path: The file through which the processes share the run's clock; "" if the run cannot be frozen.
    """

    records_dir: Path
    work_dir: Path
    servers: Servers
    proxies: Proxies
    clock_path: str
    probe: ProbeConfig


class _RunEnded(Exception):
    """Raised in the task group's body to cancel its tasks at the end of the run."""


class Orchestrator:
    """Runs one incident: starts its processes, passes their messages to the fault `Timeline`, and executes commands.

    Args:
        supervisor_file, faults_file, phases_file: The record files for process state changes (`supervisor.jsonl`),
            injected faults (`faults.jsonl`) and phase changes (`phases.jsonl`).
    """

    def __init__(
        self,
        plan: RunPlan,
        environment: RunEnvironment,
        supervisor_file: LineFile,
        faults_file: LineFile,
        phases_file: LineFile,
    ) -> None:
        spec = plan.spec
        params = plan.params
        self._spec = spec
        self._params = params
        self._settings = dict(params.settings)
        self._workload = plan.workload
        self._environment = environment
        self._is_partial = bool(plan.options.without) or plan.options.is_manual
        self._probe = DelayProbe(RUNNER, environment.probe)
        self._started: set[str] = set()
        self._ready: set[str] = set()
        self._armed: set[str] = set()
        self._done: set[str] = set()
        self._awaiting_go = plan.waits_for_go
        self._workload_started = False
        self._ending = False
        self._ended_ns = 0
        self._unexpected_exits: list[UnexpectedExit] = []
        self._failure = ""
        self._task: asyncio.Task[Any] | None = None
        self._state_changed = asyncio.Event()
        self._processes = Processes(
            environment.work_dir,
            environment.records_dir / "log",
            supervisor_file,
            self._handle_message,
            self._defer_report,
            self._fail,
        )
        injectors: tuple[LinkInjector, ...] = (
            *environment.proxies.injectors(self._processes.send),
            *environment.servers.injectors,
        )
        actuators = Actuators(
            self._processes.signal,
            self._restart,
            injectors,
            self._resolve_target,
            lambda name, ms: self._processes.send(name, control.SetSkew(ms)),
            self._processes.send,
        )
        self._timeline = Timeline(spec.faults, params.settings, params.scale, faults_file, actuators)
        self._restarts = ServerRestarts(
            environment.servers.restart_delays_ms(params.scale), self._restart, self._timeline.call_later
        )
        links = ManualLinkFaults(
            self._timeline.links,
            self._timeline.create_manual_step,
            self._resolve_target,
            environment.proxies.stream_links,
            environment.proxies.rpc_links,
        )
        self._manual_faults = ManualFaults(
            self._timeline, links, {proc.name for proc in spec.processes}, self._processes.send, self._change_setting
        )
        self._phases = phases_file
        self.freezer = RunFreezer(
            environment.clock_path, self._timeline.processes, self._processes, environment.servers
        )
        self._prompt = FaultPrompt(
            self._timeline,
            self.freezer,
            self._processes,
            self._execute_fault_command,
            self._record_phase,
            self._state_changed.set,
            plan.options.answers,
        )
        if plan.options.is_manual:
            self._timeline.request_approval = self._prompt.ask
        self._failpoints = plan.failpoints

    async def run(self, zygote_pid: int, channel: socket.socket) -> str:
        """Run the incident. Return why the run failed, or "" if it did not. `channel` is the socket to the zygote."""
        self._task = asyncio.current_task()
        for signum in (signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(signum) is not signal.SIG_IGN:  # respect nohup
                asyncio.get_running_loop().add_signal_handler(signum, self.interrupt)
        asyncio.get_running_loop().set_exception_handler(self._handle_loop_exception)
        self._probe.start()
        try:
            await self._processes.open(zygote_pid, channel)
            async with asyncio.TaskGroup() as tasks:
                try:
                    await self._run_phases(tasks)
                finally:
                    # First, so that no fault or operator starts a task or process during the shutdown.
                    self._ending = True
                    self._timeline.close()
                raise _RunEnded
        except* _RunEnded:
            pass
        except* EnvironmentFailed as failures:
            self._fail(str(failures.exceptions[0]))
        finally:
            self._ending = True
            self._ended_ns = now_ns()
            self._record_phase(
                "ending",
                done=not self._unfinished_clients(),
                partial=self._is_partial,
                warnings=self._timeline.describe_ineffective_steps(),
                idle_faults=self._timeline.list_idle_network_faults(),
            )
            clean = await self._processes.close()
            self._environment.servers.close()
            self._probe.stop()
        if self._failure == ZYGOTE_GONE:
            return f"{ZYGOTE_GONE}: {self._processes.zygote_exit_reason}"
        return self._failure or ("" if clean else "a process did not exit at the end of the run")

    @property
    def unexpected_exits(self) -> tuple[UnexpectedExit, ...]:
        """The exits during the run that neither a fault nor an operator caused."""
        return tuple(self._unexpected_exits)

    def interrupt(self) -> None:
        """Cancel the run for an orderly shutdown, as SIGINT does. Ignore later calls, which would abort the cleanup."""
        task = self._task
        self._task = None
        if task is not None:
            task.cancel()

    def _record_phase(self, phase: str, **fields: object) -> None:
        """Record a phase change. A write error fails the run instead of raising, so that the shutdown completes."""
        try:
            self._phases.write({"mono_ns": now_ns(), "phase": phase, **fields})
        except EnvironmentFailed as error:
            self._fail(str(error))

    def _handle_loop_exception(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Fail the run on an exception in a loop callback, which nothing awaits. Log a traceback if it is a bug."""
        error = context.get("exception")
        if isinstance(error, EnvironmentFailed):
            self._fail(str(error))
            return
        loop.default_exception_handler(context)
        # Include the exception's type, because many exceptions have no message.
        self._fail(context["message"] if error is None else traceback.format_exception_only(error)[-1].strip())

    async def _run_phases(self, tasks: asyncio.TaskGroup) -> None:
        """Start the proxies, servers and processes, arm the failpoints, and run the workload to its end."""
        self.freezer.begin(tasks)
        self._record_phase("servers")
        for name in self._environment.proxies.names:  # first, because one server may be a client of another
            self._start_process(name, PROXY_APP, self._environment.proxies.process_args(name))
        await self._wait_until_empty(lambda: self._started - self._ready, "did not become ready")
        await self._start_all_servers(tasks)
        self._record_phase("processes")
        # A process with `start_on` starts later, when another process reports the event that `start_on` names.
        first = [proc for proc in self._spec.processes if not proc.start_on]
        # Start clients last, because they connect immediately.
        for group in ([proc for proc in first if not proc.client], [proc for proc in first if proc.client]):
            for proc in group:
                self._start_app_process(proc)
            await self._wait_until_empty(lambda: self._started - self._ready, "did not become ready")
        wanted = {f"{arm.failpoint}@{name}" for name in sorted(self._started) for arm in self._arm_failpoints(name)}
        await self._wait_until_empty(lambda: wanted - self._armed, "could not be armed")
        await self._wait_for_go()
        self._timeline.start_initial_steps()
        await self._wait_while(lambda: self._prompt.has_open_question)
        await self._wait_until_empty(lambda: self._timeline.pending_initial_steps, "did not take effect")
        self._workload_started = True
        self._record_phase("running")
        self._timeline.start_timers()
        for name in sorted(self._started):
            self._processes.send(name, control.StartWorkload())
        await self._wait_for_workload()

    def _arm_failpoints(self, process: str) -> list[control.Arm]:
        """Send a process the `Arm` messages for its failpoints, and return those messages."""
        arms = self._timeline.arm_messages(process)
        for arm in arms:
            self._processes.send(process, arm)
        return arms

    async def _start_all_servers(self, tasks: asyncio.TaskGroup) -> None:
        """Start all backend servers, and wait until they respond to requests."""
        servers = self._environment.servers
        for injector in servers.injectors:
            injector.begin(tasks, self._on_rules_applied, self._fail)
        await servers.open()
        tasks.create_task(servers.watch())
        for name in servers.names:
            self._start_server(name)
            tasks.create_task(self._wait_for_server(name))
        await self._wait_until_empty(lambda: {*servers.names} - self._ready, "did not respond")

    async def _wait_for_server(self, name: str) -> None:
        await self._environment.servers.wait_until_serving(name)
        self._ready.add(name)
        self._state_changed.set()

    def _start_server(self, name: str) -> None:
        servers = self._environment.servers
        launch = servers.launch_parameters(
            name, self._environment.proxies.proxied_urls(name, {**servers.urls, **servers.peer_addresses_to_proxy})
        )
        self._start_probed(name, launch.entry, launch.payload)

    def _start_probed(self, name: str, entry: str, payload: bytes) -> None:
        launch = ProbedLaunch(name, entry, payload, self._environment.probe)
        self._processes.start(name, PROBED_ENTRY_POINT, msgspec.msgpack.encode(launch))

    def _start_app_process(self, proc: ProcessSpec) -> None:
        self._start_process(
            proc.name, proc.module, resolve_arguments(proc, self._settings, self._workload, self._params.scale)
        )

    def _start_process(self, name: str, app: str, args: dict[str, Any]) -> None:
        """Start an application process or proxy that runs the module `scenarios.<app>`."""
        environment = self._environment
        start = control.ProcessConfig(
            name=name,
            app=app,
            args=args,
            settings=self._settings,
            seed=zlib.crc32(f"{self._params.seed}/{name}".encode()),
            control_socket=self._processes.control_path,
            records_dir=str(environment.records_dir),
            work_dir=str(environment.work_dir),
            backends=environment.proxies.proxied_urls(name, environment.servers.urls),
            key_prefix=f"faultline:{environment.records_dir.name}:",
            routes=environment.proxies.rpc_routes(name),
            clock=environment.clock_path,
            scale=self._params.scale,
        )
        self._started.add(name)
        self._start_probed(name, _PROCESS_ENTRY_POINT, msgspec.msgpack.encode(start))

    def _restart(self, name: str) -> bool:
        """Start a process again with its data on disk. Return False if it is still running."""
        if self._processes.is_running(name):
            return False
        if name in self._environment.servers.names:
            self._start_server(name)
        elif name in self._environment.proxies.names:
            self._start_process(name, PROXY_APP, self._environment.proxies.process_args(name))
        else:
            self._start_app_process(next(proc for proc in self._spec.processes if proc.name == name))
        return True

    def _on_rules_applied(self, injector: str, version: int) -> None:
        """Record that `injector`, a proxy or a group of servers, has applied this `version` of the network faults."""
        self._timeline.on_rules_applied(injector, version)
        self._state_changed.set()

    # ---- operator commands ------------------------------------------------------------------------------------------

    def execute(self, text: str) -> str:
        """Execute a command line and return the response text. Raise `UsageError` if it is rejected."""
        if self._ending:
            raise UsageError("the run has finished")
        if text == START_WORKLOAD:
            self._awaiting_go = False
            self._state_changed.set()
            return "workload started"
        if text == FREEZE:
            self.freezer.request_freeze()
            return "run frozen"
        if text == RESUME:
            self.freezer.request_unfreeze()
            return "run resumed"
        if self._prompt.has_open_question:
            self._state_changed.set()
            return self._prompt.handle_command(text)
        return self._execute_fault_command(text)

    def _execute_fault_command(self, text: str) -> str:
        live_settings = {setting.name: setting.values for setting in self._spec.settings if setting.is_live}
        editors = tuple(proc.name for proc in self._spec.processes if proc.editor)
        return self._manual_faults.execute(
            parse(
                text,
                incident_dialect(
                    tuple(sorted(self._timeline.processes.states)), live_settings, self._failpoints, editors
                ),
            )
        )

    def _resolve_target(self, target: str) -> tuple[str, ...]:
        """Return the processes that a fault's target names, such as the servers of a backend."""
        return self._environment.proxies.servers_by_backend.get(target) or self._environment.servers.resolve_target(
            target
        )

    def _change_setting(self, setting: str, value: str) -> None:
        settings = with_live_setting(self._spec, self._settings, setting, value)
        self._environment.servers.apply_settings(settings)
        self._settings = settings
        for name in sorted(self._started):
            self._processes.send(name, control.ChangeSetting(setting, value))

    def _send_changed_settings(self, name: str) -> None:
        """Send a newly connected process all settings that have changed since the start of the run."""
        for setting, value in self._settings.items():
            if value != self._params.settings[setting]:
                self._processes.send(name, control.ChangeSetting(setting, value))

    # ---- waiting ------------------------------------------------------------------------------------------------

    async def _wait_until_empty(self, pending: Callable[[], set[str]], problem: str) -> None:
        """Wait until `pending()` returns no names. On timeout, fail the run, citing the names and `problem`."""
        timeout_s = READY_TIMEOUT_S * max(1.0, self._params.scale)  # election timeouts grow with the scale
        try:
            async with asyncio.timeout(timeout_s):
                while pending() and not self._failure:
                    self._state_changed.clear()
                    await self._state_changed.wait()
        except TimeoutError:
            self._fail(f"{', '.join(sorted(pending()))} {problem} within {timeout_s:.0f} s")
        if self._failure:
            raise _RunEnded

    async def _wait_for_go(self) -> None:
        """Wait for the UI's `START_WORKLOAD` command, if the `RunPlan` requires it.

        There is no timeout, but the run ends if the UI detaches.
        """
        if self._awaiting_go:
            self._record_phase("waiting")
        await self._wait_while(lambda: self._awaiting_go)

    async def _wait_while(self, condition: Callable[[], object]) -> None:
        """Wait while `condition()` is true. There is no timeout, because this waits for the operator."""
        while condition() and not self._failure:
            self._state_changed.clear()
            await self._state_changed.wait()
        if self._failure:
            raise _RunEnded

    async def _wait_for_workload(self) -> None:
        """Wait until all started clients are done and no fault is pending, or until the run's time limit."""
        # Reaching the time limit does not fail the run: the records show what was left undone.
        ends_ns = self._unstalled_now_ns() + round(self._spec.scenario.duration_s * self._params.scale * 1e9)
        while (
            (self._unfinished_clients() & self._started or self._timeline.pending_steps)
            and not self._failure
            and (left_ns := ends_ns - self._unstalled_now_ns()) > 0
        ):
            self._state_changed.clear()
            with suppress(TimeoutError):  # after a freeze or a stall, some of the run's time may remain
                async with asyncio.timeout(left_ns / 1e9):
                    await self._state_changed.wait()

    def _unstalled_now_ns(self) -> int:
        return now_ns() - self._probe.stalled_ns()

    def _unfinished_clients(self) -> set[str]:
        """Return the clients that have not finished, including those that have not started."""
        return {proc.name for proc in self._spec.processes if proc.client} - self._done

    # ---- messages from processes and reports from the zygote --------------------------------------------------------

    def _handle_message(self, message: control.ProcessMessage) -> None:
        """Handle a message from an application process or a proxy."""
        match message:
            case control.Hello(name=name):
                self._send_changed_settings(name)
                self._timeline.clocks.resend_offset(name)
                self._timeline.links.resend_rules(name)
            case control.SkewApplied(name=name, skew_ms=skew_ms):
                self._timeline.clocks.on_offset_applied(name, skew_ms)
            case control.Ready(name=name):
                self._ready.add(name)
                if self._workload_started:  # started late, or for the second time
                    self._arm_failpoints(name)
                    self._processes.send(name, control.StartWorkload())
            case control.Armed(name=name, failpoint=failpoint):
                self._armed.add(f"{failpoint}@{name}")
            case control.Traced(name=name, event=event):
                self._handle_trace_event(event, name)
            case control.FailpointFired(name=name, fault_index=step, operation_id=value):
                self._timeline.on_failpoint(name, step, value)
            case control.RulesApplied() | control.LinkUsed() | control.ResponseIntercepted():
                self._handle_proxy_message(message)
            case control.Done(name=name):
                self._handle_client_done(name)
            case control.RecordLost(reason=reason):
                self._fail(reason)
        self._state_changed.set()

    def _handle_proxy_message(
        self, message: control.RulesApplied | control.LinkUsed | control.ResponseIntercepted
    ) -> None:
        match message:
            case control.RulesApplied(name=name, version=version):
                self._timeline.on_rules_applied(name, version)
            case control.LinkUsed(version=version, source=source, target=target):
                self._timeline.links.on_link_used(version, (source, target))
            case control.ResponseIntercepted(fault_index=step, operation_id=value):
                self._timeline.on_response_fault(step, value)

    def _handle_client_done(self, name: str) -> None:
        if self._unfinished_clients() == {name}:
            self._timeline.on_workload_finished()
        self._done.add(name)

    def _handle_trace_event(self, event: str, process: str) -> None:
        """Trigger the faults and start the processes that wait for `process` to report `event`."""
        self._timeline.on_trace_event(event, process)
        if self._ending:
            return  # processes still send trace events while they shut down
        for proc in self._spec.processes:
            if proc.start_on == f"trace:{event}@{process}" and proc.name not in self._started:
                self._start_app_process(proc)

    def _defer_report(self, report: Report) -> None:
        """Handle a report from the zygote in the next iteration of the event loop."""
        # A trace event sent before the process stopped or exited may be read in this same loop iteration. Handle it
        # first, because it may trigger the fault that explains this report.
        asyncio.get_running_loop().call_soon(self._handle_report, report)

    def _handle_report(self, report: Report) -> None:
        """Pass a process state change to the fault handlers, and fail the run on an unexpected exit."""
        faults = self._timeline.processes
        self._environment.servers.handle_report(report)
        match report:
            case Stopped(name=name, at_us=at_us):
                if not (faults.on_stopped(name, at_us) or self._ending):
                    self._manual_faults.record_external_stop(name, at_us)
            case Continued(name=name, at_us=at_us):
                faults.on_continued(name, at_us)
            case Started(name=name, at_us=at_us):
                self._restarts.on_started(name)
                faults.on_started(name, at_us)
            case Exited(name=name, status=status, at_us=at_us) if not self._ending:
                self._ready.discard(name)
                # An early exit fails the run, unless a fault or the server's restart policy accounts for it.
                if faults.on_exited(name, status, at_us):
                    self._restarts.reset_backoff(name)
                elif not (
                    self._environment.servers.exited_voluntarily(name, status) and self._restarts.schedule_restart(name)
                ):
                    self._unexpected_exits.append(self._processes.unexpected_exit(report))
                    self._fail(f"{name} {self._processes.describe_exit(name, status)}")
            case Exited(name=name) if not (faults.is_exit_pending(name) or 0 < self._ended_ns < report.at_us * 1_000):
                # The exit happened during the run but was reported after it. List it without changing the verdict.
                self._unexpected_exits.append(self._processes.unexpected_exit(report))
            case Refused(name=name, reason=reason):
                self._fail(f"{name} could not be started: {reason}")
            case _:
                pass
        self._state_changed.set()

    def _fail(self, reason: str) -> None:
        """Mark the run as failed, which ends it. Only the first reason is kept."""
        self._failure = self._failure or reason
        self._state_changed.set()
