"""`Lab`: a real local cluster that a test or a script controls."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, Self, TypeAlias

from msgspec.structs import replace

from cluster.commands import display_command, model, parse
from cluster.commands.words import ParseError, did_you_mean
from cluster.session.journal import check_recording_path
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.servers import ServerInfo
from faultline._client import LabClient
from faultline._errors import (
    CommandFailed,
    CommandRejected,
    EnvironmentFailed,
    ExpectationMissed,
    LabStopped,
    UsageError,
    WaitTimeout,
    is_deliberate,
)
from faultline._events import Event
from faultline._options import LabOptions, StrPath
from faultline._report import Report, build_report

__tracebackhide__ = is_deliberate

LEADER_TIMEOUT_S = 30.0
_APPLY_TIMEOUT_S = 30.0
_CHANGES_FAULTS = model.Fault | model.Heal | model.Undo | model.Resume | model.Restart
_ERRORS = {CommandOutcome.REJECTED: CommandRejected, CommandOutcome.MISSED: ExpectationMissed}


@dataclass(frozen=True)
class CommandResult:
    """The result of a successful command.

    Attributes:
        detail: The lab's response, for people to read.
        value: The value that a `get` read, or None.
        fault_id: The ID of the fault that the command started, or None.
    """

    detail: str
    value: str | None
    fault_id: int | None


@dataclass(frozen=True)
class Fault:
    """An injected fault. In `command` and `nodes`, roles such as `leader` are replaced with nodes."""

    id: int
    command: str
    nodes: tuple[str, ...]


@dataclass(frozen=True)
class Endpoint:
    """Where a real server, such as etcd, accepts clients. Network faults never affect a test's own connections.

    Attributes:
        port: The client port.
        group: The NAME of the `[server.NAME]` table that describes the server in the TOML file (`Lab(servers=FILE)`).
        ports: All ports of the server, by their names in that file.
        proxy_ports: The ports of the fault injection proxies, by the name of the port that each forwards to. The
            servers connect to each other through these proxies.
    """

    host: str
    port: int
    group: str
    ports: Mapping[str, int]
    proxy_ports: Mapping[str, int]

    @property
    def address(self) -> str:
        """The client address as HOST:PORT."""
        return f"{self.host}:{self.port}"


class Lab:
    """A cluster of real processes with a client workload and checkers. It runs inside an `async with` block.

    The cluster is the built-in Raft store by default. With `program`, each node runs your own program. With `servers`,
    the nodes are real servers such as etcd, which a TOML *server file* describes.

    Entering the block waits until the cluster is ready. Leaving it, for any reason, stops every process. A lab can be
    entered only once.

    Args:
        nodes: The number of nodes, by default 5. With `servers`, the server file sets the number instead.
        program: The command of a node that speaks the Maelstrom protocol, as for `faultline own`.
        servers: The path of a server file.
        workload: The client workload for `program` or `servers`, such as "broadcast". With `servers`, "none" runs no
            clients.
        rate: The workload's operations per second. With 0, it is off until a `workload` command.
        seed: The seed for all random choices, by default a random one.
        record: The path of a new recording for `faultline replay`.
        log_dir: The directory in which to keep the output of a program or of servers.
        voters: The number of voting nodes of the built-in cluster.
        profile: The timing profile of the built-in cluster: "demo", "lan" or "wan".
        bugs: Protocol bugs to inject into the built-in cluster, as for `--break`.
        tuning: Gossip and failure detector settings of the built-in cluster, as for `--set`.
        leader_message: The message that identifies a program's leader, as `TYPE` or `TYPE.TERM_FIELD`.
        consistency: The consistency models for a program's transactions, separated by commas.
        strict: Whether a warning about `program` or `servers` makes the verdict "violation".

    Raises:
        UsageError: An option is invalid, or does not apply to this kind of cluster.
        EnvironmentFailed: A server's program is not installed.
    """

    def __init__(
        self,
        *,
        nodes: int | None = None,
        program: StrPath | Sequence[StrPath] | None = None,
        servers: StrPath | None = None,
        workload: str | None = None,
        rate: float | None = None,
        seed: int | None = None,
        record: StrPath | None = None,
        log_dir: StrPath | None = None,
        voters: int | None = None,
        profile: Literal["demo", "lan", "wan"] | None = None,
        bugs: str | Sequence[str] | None = None,
        tuning: Mapping[str, str | float] | None = None,
        leader_message: str | None = None,
        consistency: str | None = None,
        strict: bool = False,
    ) -> None:
        self._spec = LabOptions(
            nodes=nodes,
            program=program,
            servers=servers,
            workload=workload,
            rate=rate,
            seed=seed,
            record=record,
            log_dir=log_dir,
            voters=voters,
            profile=profile,
            bugs=bugs,
            tuning=tuning,
            leader_message=leader_message,
            consistency=consistency,
            strict=strict or None,
        ).build_spec()
        self._was_entered = False
        self._client: LabClient | None = None
        self._report: Report | None = None
        self._finish_lock = asyncio.Lock()

    def __repr__(self) -> str:
        if self._client is None or (lab := self._client.view.lab) is None:
            return "<faultline.Lab, not started>"
        return f"<faultline.Lab {lab.run}, seed {lab.seed}>"

    async def __aenter__(self) -> Self:
        if self._was_entered:
            raise UsageError("a Lab can be started only once: create a new one")
        self._was_entered = True
        try:
            self._prepare_output_paths()
            client = self._client = await LabClient.open(self._spec)
        except OSError as error:
            raise EnvironmentFailed(f"the lab did not start: {error}") from error
        try:
            await client.wait_for_start()
        except BaseException:
            await client.stop()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self._get_client().stop()

    def _prepare_output_paths(self) -> None:
        if self._spec.record:
            check_recording_path(self._spec.record)
        if self._spec.user_nodes is not None and self._spec.user_nodes.log_dir:
            os.makedirs(self._spec.user_nodes.log_dir, exist_ok=True)

    def _terminate(self) -> None:
        """Stop the lab if it is still running, without using its event loop."""
        if self._client is not None:
            self._client.terminate()

    def _get_client(self) -> LabClient:
        """Return the connection to the lab, which may have stopped. Raise `UsageError` if it was never started."""
        if self._client is None:
            raise UsageError("the lab has not started: use it inside `async with faultline.Lab(...) as lab`")
        return self._client

    def _get_running_client(self) -> LabClient:
        """Return the connection to the lab. Raise an error unless the lab is running, in the current event loop."""
        client = self._get_client()
        if client.is_stopping:
            raise UsageError(
                "the lab has finished: it cannot be used after `finish()` or outside its `async with` block"
            )
        if client.has_ended:
            raise client.describe_end()
        _require_same_loop(client)
        return client

    # ---- state ------------------------------------------------------------------------------------------------------

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of the nodes, such as "n1" or "etcd1"."""
        view = self._get_client().view
        return tuple(map(view.name_of, view.nodes))

    @property
    def endpoints(self) -> Mapping[str, Endpoint]:
        """The client endpoint of each server that has a port, by name. It is empty unless the lab runs servers."""
        servers = self._get_client().view.servers
        return {server.name: _build_endpoint(server) for server in servers if server.client_address}

    @property
    def recording(self) -> Path | None:
        """The path of the recording, if there is one. The file is complete once the lab has stopped."""
        return Path(self._spec.record) if self._spec.record else None

    async def leader(self) -> str:
        """Return the leader, after waiting for one if necessary. This is `wait_for_leader` with its defaults."""
        return await self.wait_for_leader()

    async def wait_for_leader(self, *, other_than: str | None = None, timeout: float = LEADER_TIMEOUT_S) -> str:
        """Wait until a node other than `other_than` is the leader, and return its name.

        If several running nodes claim to be the leader, the one with the highest term counts. An isolated leader
        therefore remains the leader until it steps down or another node is elected. Raise `WaitTimeout` after `timeout`
        seconds.
        """
        client = self._get_running_client()
        if other_than is not None and other_than not in self.nodes:
            raise UsageError(f"unknown node {other_than!r}{did_you_mean(str(other_than), self.nodes)}")

        def find_leader() -> str:
            leader = client.view.name_of(find_running_leader(client.view) or "")
            return "" if leader == other_than else leader

        wanted = "no leader" if other_than is None else f"no leader other than {other_than}"
        await _wait(client, find_leader, timeout, f"{wanted} was elected")
        return find_leader()

    async def events(self) -> AsyncIterator[Event]:
        """Yield the lab's events from its start, and end when it stops. Each call returns an independent stream.

        Raise `LabStopped` after the last event if the lab stopped unexpectedly.
        """
        client = self._get_client()
        log = client.event_log
        position = 0

        def has_next() -> bool:
            return position < log.total

        while has_next() or not client.has_ended:
            if has_next():
                event, position = log.read(position)
                yield event
            else:
                _require_same_loop(client)
                await client.wait_until(lambda: has_next() or client.has_ended, None)
        if not client.is_stopping:
            raise client.describe_end()

    # ---- commands ---------------------------------------------------------------------------------------------------

    async def run(self, command: str) -> CommandResult:
        """Run one command of the dashboard's command line, such as "crash leader", and wait for its result.

        A command that starts or ends a fault returns once the change is in effect.

        Raises:
            UsageError: The text is not a valid command.
            CommandRejected: The command had no effect.
            CommandFailed: The command was not confirmed, and may still take effect.
            ExpectationMissed: The condition of an `expect` command did not hold.
        """
        client = self._get_running_client()
        parsed = parse(command, client.view.dialect)
        if isinstance(parsed, model.Keep):
            raise UsageError("'keep' is not available in Python: a lab always stops at the end of its block")
        with _discard_response_on_exit(client, await client.submit(command)) as request:
            result = _result_or_raise(await client.wait_for_response(request))
        if isinstance(parsed, _CHANGES_FAULTS):
            await _wait_until_applied(client, command)
        return result

    @asynccontextmanager
    async def fault(self, command: str) -> AsyncIterator[Fault]:
        """Inject a fault, such as "isolate leader", for the duration of an `async with` block.

        The fault is in effect when the block starts. Leaving the block, for any reason, heals this fault and no other.
        A crashed node then restarts in the background. The fault also expires by itself: after the duration in
        the command, such as "for 3s", or else after a default of at most ten minutes.
        """
        client = self._get_running_client()
        parsed = parse(command, client.view.dialect)
        if not isinstance(parsed, model.ExpiringCommand):
            raise UsageError(f"{command[:80]!r} is not a fault that can be healed: pass it to `lab.run` instead")
        if isinstance(parsed, model.Pause) and not parsed.for_us:  # it would end after ten seconds
            command = replace(parsed, for_us=model.FAULT_DEFAULT_US).canonical()
        with _discard_response_on_exit(client, await client.submit(command)) as request:
            try:
                fault_id = _result_or_raise(await client.wait_for_response(request)).fault_id
                await _wait_until_applied(client, command)
                yield _find_fault(client, fault_id)
            except BaseException:
                try:
                    await self._heal(client, request)
                except LabStopped:
                    pass  # the original exception explains more
                raise
            await self._heal(client, request)

    async def _heal(self, client: LabClient, request: int) -> None:
        """End the fault that the command numbered `request` started, if any."""
        if client.is_stopping or client.has_ended:
            return
        # If the caller was cancelled, the command's response may not have arrived yet.
        fault_id = (await client.wait_for_response(request)).fault
        if fault_id in client.view.faults:
            await self.run(f"heal {fault_id}")

    async def put(self, key: str, value: str | int) -> None:
        """Write a key through a workload client. If this raises `CommandFailed`, the write may still take effect."""
        await self._run_put_or_get(model.Put(key, str(value)))

    async def get(self, key: str) -> str | None:
        """Read a key through a workload client. Return None if it does not exist."""
        return (await self._run_put_or_get(model.Get(key))).value

    async def _run_put_or_get(self, command: model.Put | model.Get) -> CommandResult:
        """Run a put or a get, which is sent to the lab as a line of text.

        Raise `UsageError` if that text cannot represent the key or the value exactly, such as a key with a space.
        """
        text = command.canonical()
        try:
            is_exact = parse(text, self._get_running_client().view.dialect) == command
        except ParseError:
            is_exact = False
        if not is_exact:
            raise UsageError(
                f"cannot run {text[:80]!r}: the key must be one word, and the value must be one non-empty line "
                "without leading or trailing spaces"
            )
        return await self.run(text)

    async def finish(self) -> Report:
        """Heal all faults, run the final checks, stop the lab and return the report. Later calls return it again.

        A violation is not an exception: assert on the report.
        """
        async with self._finish_lock:
            if self._report is None:
                client = self._get_running_client()
                await client.run_final_checks()
                await client.stop()
                self._report = build_report(client)
            return self._report


# The type of the pytest fixture `make_lab`.
LabFactory: TypeAlias = type[Lab]


def _require_same_loop(client: LabClient) -> None:
    if asyncio.get_running_loop() is not client.loop:
        raise UsageError("the lab was started in another event loop; in pytest, start it in the test with `make_lab`")


@contextmanager
def _discard_response_on_exit(client: LabClient, request: int) -> Iterator[int]:
    """Yield the request number `request`, and discard the stored response to it when the block ends."""
    try:
        yield request
    finally:
        client.forget(request)


def _result_or_raise(response: CommandDone) -> CommandResult:
    result = response.result
    if not result.outcome.succeeded:
        raise _ERRORS.get(result.outcome, CommandFailed)(response.text, result.detail)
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
    await _wait(client, client.are_faults_applied, _APPLY_TIMEOUT_S, f"{command!r} did not take effect")


def _find_fault(client: LabClient, fault_id: int | None) -> Fault:
    view = client.view
    faults = [*(active.fault for active in view.faults.values()), *(past.fault for past in view.past_faults)]
    fault = next(fault for fault in faults if fault.id == fault_id)
    return Fault(fault.id, name_servers(view, display_command(fault.text)), tuple(map(view.name_of, fault.targets)))


def _build_endpoint(server: ServerInfo) -> Endpoint:
    host, _, client_port = server.client_address.rpartition(":")
    return Endpoint(
        host=host,
        port=int(client_port),
        group=server.group,
        ports={port.name: port.port for port in server.ports},
        proxy_ports={port.name: port.proxy_port for port in server.ports if port.proxy_port},
    )
