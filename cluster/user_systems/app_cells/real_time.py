"""`RealTimeRunner`: runs the baseline and each cell in a live lab, as `faultline own --headless` does."""

import asyncio
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.failure_story.diagnosis import Diagnosis, LateResult
from cluster.lab.session.driver import LabDriver
from cluster.lab.session.live import LiveSession
from cluster.lab.session.recording import Recording
from cluster.processes.cleaner import temporary_directory
from cluster.reports.user_node_report import derive_user_node_verdict
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.traffic import PHASE_FAILED, PHASE_FINISHED, PHASE_RUNNING, PHASE_STARTING
from cluster.telemetry.events import Event, FaultEnded
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from cluster.user_systems.app_cells.runs import Fault, Run
from cluster.user_systems.app_cells.unseen import DirectPort, list_unseen_routes
from cluster.user_systems.servers.bypasses import sample_sockets

# A busy machine can take far longer than the baseline did to reach a request. Only a missed one waits this long.
_SLOWNESS_FACTOR: Final = 3
_SLACK_S: Final = 10.0
_STOP_TIMEOUT_S: Final = 20.0  # for the lab to stop its servers, and to finish its recording


class RealTimeRunner(msgspec.Struct, frozen=True):
    spec: LabSpec

    @property
    def file(self) -> ServerFile:
        assert self.spec.user_nodes is not None
        assert self.spec.user_nodes.servers is not None
        return self.spec.user_nodes.servers

    def run_baseline(self, work_us: Micros) -> Run:
        connected: list[DirectPort] = []
        run = _run(self.spec, work_us, None, connected)
        work = run.records.result.work
        run.unseen = list_unseen_routes(self.file, connected, work.kinds if work else ())
        return run

    def repeat_baseline(self, baseline: Run, work_us: Micros) -> Run:
        return self.run_baseline(work_us)

    def run_cell(self, fault: Fault) -> Run:
        assert self.spec.user_nodes is not None
        options = replace(fault.apply(self.spec.user_nodes), opening_fault=fault.command if fault.after else "")
        return _run(replace(self.spec, user_nodes=options), fault.tail_us, fault, [])

    def continue_run(self, run: Run, check: str) -> LateResult | None:
        return None  # it could take an hour

    def encode_failure(self, run: Run, diagnosis: Diagnosis) -> tuple[str, bytes]:
        return ".flt", run.recording


def _run(spec: LabSpec, calm_us: Micros, fault: Fault | None, connected: list[DirectPort]) -> Run:
    """Without a fault, add the connections that avoid the proxies to `connected`."""
    with temporary_directory("faultline-app-") as directory:
        path = Path(directory, "run.flt")
        verdict = asyncio.run(_drive(replace(spec, record=str(path)), calm_us, fault, connected))
        if verdict.code is ExitCode.USAGE:
            raise UsageError(verdict.reason)
        if verdict.kind is Verdict.ERROR:
            raise EnvironmentFailed(verdict.reason)
        with closing(Recording(str(path))) as recording:
            if not recording.is_complete:
                raise EnvironmentFailed("the run's recording is incomplete; check the space for temporary files")
            items = list(recording.events(0, recording.event_count))
        run = Run(items=items, verdict=verdict.kind, reason="", recording=path.read_bytes())
        if verdict.kind is not Verdict.VIOLATION:
            run.reason = run.records.result.vacuous_reason or verdict.reason
        return run


async def _drive(spec: LabSpec, calm_us: Micros, fault: Fault | None, connected: list[DirectPort]) -> RunVerdict:
    session = await LiveSession.open(spec)
    driver = _CellDriver(session)
    async with asyncio.TaskGroup() as tasks:
        receiver = tasks.create_task(driver.receive_events())
        work = tasks.create_task(driver.work(calm_us, fault))
        ending = tasks.create_task(driver.wait_until(lambda: driver.has_ended))
        try:
            await asyncio.wait({receiver, ending}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            work.cancel()
            ending.cancel()
            await session.close(end=True)
        await asyncio.wait({receiver}, timeout=_STOP_TIMEOUT_S)
        receiver.cancel()
    connected += driver.connected
    return driver.derive_verdict()


class _CellDriver(LabDriver):
    def __init__(self, session: LiveSession) -> None:
        super().__init__(session)
        self._has_fault_ended = False
        self.connected: list[DirectPort] = []

    @property
    def _phase(self) -> str:
        return self.reporter.view.traffic.phase

    @property
    def has_ended(self) -> bool:
        return self._phase in (PHASE_FINISHED, PHASE_FAILED)

    def handle_batch(self, batch: tuple[Event, ...]) -> None:
        self._has_fault_ended |= any(isinstance(event, FaultEnded) for event in batch)

    async def work(self, calm_us: Micros, fault: Fault | None) -> None:
        """Let the drivers work until `calm_us` after the fault, and then start the ending."""
        await self.wait_until(lambda: self._phase != PHASE_STARTING)
        if self._phase != PHASE_RUNNING:
            return
        if fault:
            await self._await_fault(fault)
        await asyncio.sleep(calm_us / SECOND)
        if fault is None:
            await self._sample_connections()
        await self.session.submit("finish")

    async def _sample_connections(self) -> None:
        view = self.reporter.view
        groups = {view.nodes[server.node].pid: server.node for server in view.servers}
        groups.pop(0, None)  # a program that is not running
        names = {(server.node, port.port): port.name for server in view.servers for port in server.ports}
        sockets = await asyncio.to_thread(sample_sockets, groups)
        for caller, target, number in sockets.direct:
            self.connected.append(DirectPort(caller, target, names.get((target, number), "")))

    async def _await_fault(self, fault: Fault) -> None:
        if not fault.after:
            await asyncio.sleep(fault.at_us / SECOND)
            await self.session.submit(fault.command)
        patience_s = _SLOWNESS_FACTOR * fault.at_us / SECOND + _SLACK_S
        with suppress(TimeoutError):  # the result then says that the fault never struck
            await self.wait_until(lambda: self._has_fault_ended or self.reporter.view.faults, patience_s)
            await self.wait_until(lambda: self._has_fault_ended)

    def derive_verdict(self) -> RunVerdict:
        view = self.reporter.view
        error = self.connection_error
        if not self.has_ended:
            error = error or f"the lab ended early: {view.closed}"
        return derive_user_node_verdict(view, (), environment_error=error)
