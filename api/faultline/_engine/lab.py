"""Implements the methods of `faultline.Lab` and `faultline.SyncLab`."""

import asyncio
import shutil
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands import display_command, model, parse
from cluster.commands.words import ParseError, did_you_mean
from cluster.core.kv.ops import READ_MODES
from cluster.core.types import SECOND
from cluster.lab.session.commander import APPLY_TIMEOUT_S
from cluster.lab.session.driver import READY_TIMEOUT_S
from cluster.lab.session.journal import check_recording_path
from cluster.lab.session.live import LiveSession
from cluster.processes.exits import read_log_tail
from cluster.telemetry.control import PYTHON_CLIENT
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.queries.roster import find_running_leader
from cluster.text.escaping import escape_controls
from cluster.text.output_marks import LOG_HEADER
from cluster.text.plaintext import mask_controls
from faultline._base_lab import CommandResult, Endpoint, Fault, LabState
from faultline._engine.client import LabClient
from faultline._engine.events import EventTranslator
from faultline._engine.log_files import claim_logs
from faultline._engine.options import LabOptions, choose, convert_options
from faultline._engine.report import build_report, convert_latency
from faultline._errors import (
    CommandFailed,
    CommandRejected,
    EnvironmentFailed,
    ExpectationMissed,
    LabStopped,
    UsageError,
    WaitTimeout,
)
from faultline._events import Event
from faultline._report import Latency, Report

_ERRORS = {CommandOutcome.REJECTED: CommandRejected, CommandOutcome.MISSED: ExpectationMissed}


class EngineLab:
    """One lab. Each public method except `stop` is a request. `send` sends an update to the user's process."""

    def __init__(self, send: Callable[[Mapping[str, object]], None]) -> None:
        self._send = send
        self._started_client: LabClient | None = None
        self._state: LabState | None = None
        self._temporary_logs = ""
        self._is_stopping = False
        self._fault_ids: dict[int, asyncio.Future[int]] = {}  # by key; 0 if the command started no fault

    @property
    def _client(self) -> LabClient:
        """The connection to the lab. Raise `LabStopped` if the lab has stopped."""
        assert self._started_client is not None, "the user's process waits for the start"
        if self._started_client.has_ended:
            raise self._started_client.describe_end()
        return self._started_client

    # ---- start and end ----------------------------------------------------------------------------------------------

    async def start(self, options: Mapping[str, object]) -> None:
        parsed = convert_options(options, LabOptions)
        self._spec = parsed.build_spec()
        user_nodes = self._spec.user_nodes
        self._ready_timeout_s = (
            user_nodes.init_timeout_us / SECOND if user_nodes else parsed.ready_timeout or READY_TIMEOUT_S
        )
        try:
            self._prepare_output_paths()
            session = await LiveSession.open(self._spec, PYTHON_CLIENT)
        except OSError as error:
            raise EnvironmentFailed(f"the lab did not start: {error}") from error
        translator = EventTranslator(session.initial)
        client = self._started_client = LabClient(session, lambda batch: self._publish(translator.translate(batch)))
        client.receiver.add_done_callback(lambda _: self._report_unexpected_end())
        self._publish(translator.list_earlier_events())
        try:
            await client.wait_for_start(self._ready_timeout_s)
        except (EnvironmentFailed, UsageError) as error:
            await self._stop_processes()  # completes the logs
            raise type(error)(f"{error}{self._keep_and_quote_logs(str(error))}") from None

    def _prepare_output_paths(self) -> None:
        if self._spec.record:
            check_recording_path(self._spec.record)
        user_nodes = self._spec.user_nodes
        if user_nodes is not None and user_nodes.log_dir:
            claim_logs(self._spec, Path(user_nodes.log_dir))
        elif user_nodes is not None:  # not in the run directory, which is deleted even if the startup fails
            self._temporary_logs = tempfile.mkdtemp(prefix="faultline-logs-")
            self._spec = replace(self._spec, user_nodes=replace(user_nodes, log_dir=self._temporary_logs))

    def _keep_and_quote_logs(self, failure: str) -> str:
        """Keep the logs. Return the last lines of those that the message `failure` names, and their location."""
        if self._spec.user_nodes is None:
            return ""
        self._temporary_logs = ""
        log_dir = Path(self._spec.user_nodes.log_dir)
        lines = []
        for log in sorted(log_dir.glob("*.log")):
            if str(log) not in failure:
                continue
            if tail := [line for line in read_log_tail(log) if line != LOG_HEADER.decode().rstrip()]:
                lines += [f"last lines of {log.name}:", *(f"  {mask_controls(line)}" for line in tail)]
        return "\n".join(("", *lines, f"logs: {log_dir}"))

    async def finish(self) -> Report:
        client = self._client
        await client.run_final_checks()
        await self._stop_processes()
        report = build_report(client)
        if self._temporary_logs in report.reason:  # it names the log of a node that crashed
            self._temporary_logs = ""
        return report

    async def stop(self) -> None:
        try:
            await self._stop_processes()
        finally:
            if self._temporary_logs:
                shutil.rmtree(self._temporary_logs, ignore_errors=True)

    async def _stop_processes(self) -> None:
        self._is_stopping = True
        if self._started_client is not None:
            await self._started_client.stop()

    # ---- updates ----------------------------------------------------------------------------------------------------

    def _publish(self, events: Sequence[Event]) -> None:
        client = self._client
        view = client.view
        assert view.lab is not None
        state = LabState(
            title=f"{view.lab.run}, seed {view.lab.seed}",
            nodes=tuple(map(view.name_of, view.nodes)),
            zones={zone.name: zone.nodes for zone in view.zones.zones},
            endpoints={
                server.name: _build_endpoint(client, server) for server in view.servers if server.client_address
            },
        )
        if events or state != self._state:  # a new pid always comes with an event
            self._state = state
            self._send({"state": state, "events": [(type(event).__name__, event) for event in events]})

    def _report_unexpected_end(self) -> None:
        if self._started_client is not None and not self._is_stopping:
            self._send({"failure": escape_controls(str(self._started_client.describe_end()))})

    # ---- commands ---------------------------------------------------------------------------------------------------

    async def wait_for_leader(self, other_than: str | None, timeout_s: float) -> str:
        client = self._client
        nodes = tuple(map(client.view.name_of, client.view.nodes))
        if other_than is not None and other_than not in nodes:
            raise UsageError(f"unknown node {other_than!r}{did_you_mean(str(other_than), nodes)}")

        def find_leader() -> str:
            leader = client.view.name_of(find_running_leader(client.view) or "")
            return "" if leader == other_than else leader

        wanted = "no leader" if other_than is None else f"no leader other than {other_than}"
        await _wait(client, find_leader, timeout_s, f"{wanted} was elected")
        return find_leader()

    async def run(self, command: str) -> CommandResult:
        client = self._client
        parsed = parse(command, client.view.dialect)
        if isinstance(parsed, model.Keep):
            raise UsageError("'keep' is not available in Python: a lab always stops at the end of its block")
        result = await _execute(client, command, command)
        if isinstance(parsed, model.FaultChange):
            await _wait_until_applied(client, command)
        return result

    async def start_fault(self, command: str, key: int) -> Fault:
        """Inject a fault. `end_fault` must follow with the same key, even if this request fails or is still running."""
        fault_id = 0
        started = self._fault_ids[key] = asyncio.get_running_loop().create_future()
        try:
            client = self._client
            parsed = parse(command, client.view.dialect)
            if isinstance(parsed, model.Aimable) and parsed.after:
                raise UsageError(f"{command[:80]!r} begins only at its request: pass it to `lab.run` instead")
            if not isinstance(parsed, model.ExpiringCommand):
                raise UsageError(f"{command[:80]!r} is not a fault that can be healed: pass it to `lab.run` instead")
            text = command
            if isinstance(parsed, model.Pause) and not parsed.for_us:  # it would end after ten seconds
                text = replace(parsed, for_us=model.FAULT_DEFAULT_US).canonical()
            fault_id = (await _execute(client, text, command)).fault_id or 0
        finally:
            if not started.cancelled():
                started.set_result(fault_id)
        await _wait_until_applied(client, command)
        return _find_fault(client, fault_id)

    async def end_fault(self, key: int) -> None:
        fault_id = await self._fault_ids.pop(key)
        if fault_id in self._client.view.faults:
            with suppress(CommandRejected):  # the fault has just expired
                await self.run(f"heal {fault_id}")

    async def take_idle_faults(self) -> tuple[list[str], list[str]]:
        """Return `IdleServerFaults.take_descriptions` once the counters are current. This also works after `finish`."""
        client = self._started_client
        assert client is not None
        requested_us = now_us()

        def is_decided() -> bool:
            return not client.idle_faults.needs_counters() or client.view.traffic.counts.at_us > requested_us

        try:
            if not self._is_stopping:
                await _wait(client, is_decided, APPLY_TIMEOUT_S, "the proxies did not report their traffic")
        except LabStopped:
            return [], []  # the last counters are missing
        return client.idle_faults.take_descriptions(client.view)

    async def heal(self) -> None:
        client = self._client
        await client.resume_if_frozen()
        await client.execute("heal")  # rejected if there is nothing to heal
        # A driver may have finished, and must not repeat its work.
        drivers = {server.node for server in client.view.servers if server.is_driver}
        for name in [
            name for name, node in client.view.nodes.items() if node.process == "down" and name not in drivers
        ]:
            await client.execute(f"restart {name}")  # rejected if healing has restarted it
        needs_leader = not client.view.has_user_nodes or any(server.has_role for server in client.view.servers)

        def is_ready() -> bool:
            view = client.view
            are_up = all(node.process == "up" or name in drivers for name, node in view.nodes.items())
            return are_up and client.are_faults_applied() and (not needs_leader or bool(find_running_leader(view)))

        await _wait(client, is_ready, self._ready_timeout_s, "the cluster did not recover")

    async def latency(self) -> dict[str, Latency]:
        view = self._client.view
        if not view.zones:
            raise UsageError('this lab has no zones: start it with zones="three-regions", for example')
        latencies = dict.fromkeys(view.zones.client_zones, Latency(None, None))
        for service in view.ops.service.zones if view.ops and view.ops.service else ():
            if service.zone in latencies:
                latencies[service.zone] = convert_latency(service.write_us, service.read_us)
        return latencies

    async def put(self, key: str, value: str, zone: str | None) -> None:
        # With an explicit zone, a value that ends in "from eu" stays whole.
        zone = self._check_zone(zone) or self._client.view.zones.zone_of_client(1)
        await self._run_put_or_get(model.Put(key, value, zone))

    async def get(self, key: str, mode: str, at: str | None, zone: str | None) -> CommandResult:
        node = ""
        if at is not None:
            targets = self._client.view.dialect.parse_target(str(at))
            if not targets or len(targets) > 1:
                raise UsageError(f"at= must be one node, role or zone, not {str(at)[:40]!r}")
            node = targets[0]
        command = model.Get(key, choose("mode", str(mode), READ_MODES), node, self._check_zone(zone))
        if command != model.Get(key) and self._client.view.has_user_nodes:
            raise UsageError("mode= and at= apply only to the built-in cluster: omit them")
        return await self._run_put_or_get(command)

    def _check_zone(self, zone: str | None) -> str:
        if zone is None:
            return ""
        self._client.view.zones.require(str(zone))
        return zone

    async def _run_put_or_get(self, command: model.Put | model.Get) -> CommandResult:
        """Run a put or a get, which is sent to the lab as a line of text.

        Raise `UsageError` if that text cannot represent the key or the value exactly, such as a key with a space.
        """
        text = command.canonical()
        try:
            is_exact = parse(text, self._client.view.dialect) == command
        except ParseError:
            is_exact = False
        if not is_exact:
            raise UsageError(
                f"cannot run {text[:80]!r}: the key must be one word, and the value must be one non-empty line "
                "without leading or trailing spaces"
            )
        return await self.run(text)


async def _execute(client: LabClient, text: str, typed: str) -> CommandResult:
    """Run the command `text`. An error names it as the user `typed` it."""
    result = await client.execute_with_names(text)
    if not result.outcome.succeeded:
        raise _ERRORS.get(result.outcome, CommandFailed)(typed, result.detail)
    return CommandResult(result.detail, result.value, result.fault or None)


async def _wait(client: LabClient, condition: Callable[[], object], timeout_s: float, failure: str) -> None:
    """Wait for `condition`. On timeout, raise `WaitTimeout` with the text `failure` and the active faults."""
    try:
        await client.wait_until(condition, timeout_s)
    except TimeoutError:
        view = client.view
        faults = name_servers(view, "; ".join(display_command(active.fault.text) for active in view.faults.values()))
        raise WaitTimeout(f"{failure} within {timeout_s:g} s (active faults: {faults or 'none'})") from None


async def _wait_until_applied(client: LabClient, command: str) -> None:
    """Wait until the current set of faults is in effect. `command` is named in the error on timeout."""
    await _wait(client, client.are_faults_applied, APPLY_TIMEOUT_S, f"{command!r} did not take effect")


def _find_fault(client: LabClient, fault_id: int) -> Fault:
    view = client.view
    faults = [*(active.fault for active in view.faults.values()), *(past.fault for past in view.past_faults)]
    fault = next(fault for fault in faults if fault.id == fault_id)
    return Fault(fault.id, name_servers(view, display_command(fault.text)), tuple(map(view.name_of, fault.targets)))


def _build_endpoint(client: LabClient, server: ServerInfo) -> Endpoint:
    assert client.view.lab is not None
    node = client.view.nodes[server.node]
    host, _, client_port = server.client_address.rpartition(":")
    return Endpoint(
        host=host,
        port=int(client_port),
        group=server.group,
        ports={port.name: port.port for port in server.ports},
        proxy_ports={port.name: port.proxy_port for port in server.ports if port.proxy_port},
        pid=None if node.process == "down" else node.pid or None,
        data_dir=None if server.is_attached else Path(server.data_dir),
        log=None if server.is_attached else Path(client.view.lab.log_dir, f"{server.name}.log"),
    )
