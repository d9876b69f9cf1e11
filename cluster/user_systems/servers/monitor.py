"""Monitors one server.

After each start, the monitor waits until the server is ready and checks its listening sockets. It then periodically
probes the server's *role*, that is, whether the server is the leader, and its opinions of its peers. At the end of
the run, it checks that the server still works.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from typing import Final

import psutil

from cluster.core.types import SECOND
from cluster.runtime.platform.socket_owners import access_descriptors
from cluster.server_file.addresses import LOOPBACK, format_address, is_loopback
from cluster.server_file.model import MembersProbe, Probe, Server
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.events import NodeReady
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.router.process_groups import find_members
from cluster.user_systems.servers import probes
from cluster.user_systems.servers.matching import PatternTimeout
from cluster.user_systems.servers.members import MemberTracker, PatternAudit, explain_no_opinions
from cluster.user_systems.servers.roles import ShardRoles

ROLE_INTERVAL_S: Final = 0.25
_MEMBERS_COMMAND_INTERVAL_S = 0.5  # starting a program costs far more than a request
_READY_INTERVAL_S = 0.05
_RESPONSE_CHARS_MAX = 300  # how much of a probe's response a warning quotes
_SLOW_ADVICE = "if it is only slow, raise ready_timeout"


class ServerMonitor:
    """Monitors one server across its restarts.

    It sends readiness and problems to the supervisor through `outbox`, and passes each probed role to `roles`.
    `explain_start` returns a suffix for the message that the server is not ready. The servers of a table share `audit`.
    """

    def __init__(
        self,
        server: Server,
        options: UserNodeOptions,
        clock: LiveClock,
        outbox: Outbox,
        roles: ShardRoles,
        audit: PatternAudit,
        explain_start: Callable[[], str],
        is_ready_over_udp: Callable[[], bool] = lambda: False,
    ) -> None:
        self._server = server
        self._options = options
        self._clock = clock
        self._outbox = outbox
        self._roles = roles
        self._audit = audit
        self.interval_s = ROLE_INTERVAL_S  # between role probes, and at most between ready probes
        self._explain_start = explain_start
        self._is_ready_over_udp = is_ready_over_udp
        self.has_been_ready = False
        self._is_starting = False
        self.is_start_overdue = False
        self._slow_probes: set[str] = set()  # those with a pattern that has timed out
        self._last_role: probes.RoleResult | str = "no response yet"  # or the reason why the probe failed
        self._members: MemberTracker | None = None
        self._last_members: probes.ProbeFailed | str = probes.ProbeFailed("no response yet")

    async def run(self, epoch: int, pid: int, on_ready: Callable[[], None]) -> None:
        """Monitor the newly started server process `pid`. The caller must cancel this coroutine when `pid` exits.

        `epoch` increases with each start of the server. `on_ready` is called once the server is ready and has passed
        `check_listeners`. For an attached server, `epoch` and `pid` are 0.
        """
        probes.PROBED_NODE.set(self._server.node)
        self._is_starting = True
        self.is_start_overdue = False
        await self._wait_until_ready()
        self._is_starting = self.is_start_overdue = False
        if not self._server.is_attached and not await self.check_listeners(pid):
            return
        self.has_been_ready = True
        on_ready()
        self._outbox.emit(NodeReady(self._server.node, self._clock.machine_us, epoch, pid, 0, 0))
        async with asyncio.TaskGroup() as tasks:
            if self._server.members is not None:
                tasks.create_task(self._watch_members(self._server.members))
            while self._server.role is not None:
                await self._probe_role(self._server.role)
                await asyncio.sleep(self.interval_s)

    async def check_listeners(self, pid: int) -> bool:
        """Return whether the server listens only on loopback. If it does not, report a usage error.

        The check covers the process group that `pid` leads. With `--allow-external`, skip the check and return True.
        A listener on a private network is not seen, and no other host can reach it.
        """
        address = "" if self._options.allows_external else await asyncio.to_thread(find_external_listener, pid)
        self._clock.update()
        if address:
            text = f"{self._server.name} listens on {address}; bind to {LOOPBACK} or pass --allow-external"
            self._outbox.report_problem(self._server.node, "listener", text, ProblemKind.MISCONFIGURED)
        return not address

    def describe_last_role_probe(self) -> str:
        """Explain why the latest role probe did not identify a leader."""
        result = self._last_role
        if isinstance(result, str):
            return result
        assert self._server.role is not None
        response = f"the HTTP {result.status} response" if result.status else "the response"
        return f"{response} does not match '{self._server.role.leader}': {self._quote(result.text)}"

    @property
    def awaits_members(self) -> bool:
        """Whether the server has a members probe that has not yet reported any peer as alive."""
        has_probe = self._server.members is not None and "members" not in self._slow_probes
        return has_probe and not (self._members and self._members.has_seen_alive)

    def check_members(self) -> None:
        """Warn if the members probe has reported no peer as alive, and explain its latest result."""
        probe = self._server.members
        if probe is None or not self.awaits_members:
            return
        result = self._last_members
        if isinstance(result, probes.ProbeFailed):
            reason = result.describe(self._server.masked)
        else:
            reason = self._quote(result) or "(empty)"
            with suppress(probes.ProbeFailed), self._report_slow_pattern("members"):
                reason = f"{explain_no_opinions(self._server.node, probe, result)}: {reason}"
        text = f"the members probe finds no live peer; check it in the server file: {reason}"
        self._outbox.report_problem(self._server.node, "members", text, ProblemKind.WARNING)

    def check_patterns(self) -> None:
        """Warn if this server's responses suggest that a pattern of the members probe is wrong."""
        doubt = self._audit.find_doubt(self._server.members) if self._server.members else None
        if doubt is not None and doubt.node == self._server.node:
            text = f"check the members probe: {doubt.text} {self._quote(doubt.entry)}".rstrip()
            self._outbox.report_problem(self._server.node, "patterns", text, ProblemKind.NOTICE)

    async def check_recovery(
        self, try_read: Callable[[], Awaitable[str | None]], is_running: Callable[[], bool]
    ) -> None:
        """Report a server that does not work again within the time that it may take to start. All faults have ended.

        `try_read` is the workload's method for this server. An exit has its own report.
        """
        probes.PROBED_NODE.set(self._server.node)
        timeout_us = self._options.init_timeout_us
        deadline_us = self._clock.lab_us + timeout_us
        while is_running():
            if self.is_start_overdue and not self._options.observes_recovery:
                return  # the start has had its own warning
            await self._clock.wait_until_running()
            reason = "it is still not ready" if self._is_starting else await self._explain_unrecovered(await try_read())
            if not reason:
                return
            has_had_time = self.is_start_overdue or not self._is_starting
            if has_had_time and self._clock.lab_us >= deadline_us:
                wait = f"{timeout_us / SECOND:g} s after the run ended"
                text = f"{self._server.name} never recovered: {wait}, {reason}; {_SLOW_ADVICE}"
                kind = ProblemKind.UNRECOVERED if self._options.observes_recovery else ProblemKind.WARNING
                self._outbox.report_problem(self._server.node, "recovery", text, kind)
                return
            await asyncio.sleep(ROLE_INTERVAL_S)

    async def _explain_unrecovered(self, read_error: str | None) -> str:
        if read_error == "":
            return ""
        if read_error == "timeout":  # a hung server still passes the default probe, because its kernel accepts
            return "its reads still time out"
        # A correct follower may reject reads, so the probes decide. `ready` can describe the first role only, such as
        # a replica's link to its primary, so the role probe replaces it unless a read has failed too.
        prefers_role = read_error is None and self._server.role is not None
        reason = await self._explain_unready(prefers_role=prefers_role)
        return reason and f"its {'role' if prefers_role else 'ready'} probe still fails: {reason}"

    @contextmanager
    def _report_slow_pattern(self, probe_name: str) -> Iterator[None]:
        """Turn a `PatternTimeout` into `ProbeFailed`, and warn the first time."""
        try:
            yield
        except PatternTimeout as error:
            reason = mask_passwords(str(error), self._server.masked)
            if probe_name not in self._slow_probes:
                self._slow_probes.add(probe_name)
                text = f"the {probe_name} probe timed out: {reason}"
                self._outbox.report_problem(self._server.node, f"slow {probe_name}", text, ProblemKind.WARNING)
            raise probes.ProbeFailed(reason) from None

    def _quote(self, response: str) -> str:
        text = " ".join(mask_passwords(response, self._server.masked).split())
        return text[:_RESPONSE_CHARS_MAX] + ("..." if len(text) > _RESPONSE_CHARS_MAX else "")

    async def _wait_until_ready(self) -> None:
        timeout_us = self._options.init_timeout_us
        deadline_us = self._clock.lab_us + timeout_us
        interval_s = _READY_INTERVAL_S
        # A readiness probe often requires a healthy cluster, which a server that restarts during a fault may lack.
        while reason := await self._explain_unready(prefers_role=self.has_been_ready):
            self._clock.update()
            if self._clock.lab_us >= deadline_us and not self.is_start_overdue:
                self.is_start_overdue = True
                address = f" at {self._server.address}" if self._server.is_attached else ""
                text = f"{self._server.name}{address} not ready after {timeout_us / SECOND:g} s: {reason}"
                text += self._explain_start()
                severity = ProblemKind.WARNING if self.has_been_ready else ProblemKind.FATAL
                self._outbox.report_problem(self._server.node, "ready", text, severity)
            await asyncio.sleep(interval_s)
            interval_s = min(1.2 * interval_s, self.interval_s)  # frequent probes would delay a slow start

    async def _explain_unready(self, *, prefers_role: bool) -> str:
        """Probe the server once. Return why it is not ready, or ""."""
        server = self._server
        await self._clock.wait_until_running()
        try:
            if prefers_role and server.role is not None:
                with self._report_slow_pattern("role"):
                    await probes.read_role(server.role, server.env)
            elif server.ready is not None:
                with self._report_slow_pattern("ready"):
                    await probes.check_ready(server.ready, server.env)
        except probes.ProbeFailed as error:
            return "" if self._is_ready_over_udp() else error.describe(server.masked)
        return ""

    async def _probe_role(self, probe: Probe) -> None:
        await self._clock.wait_until_running()
        freezes = self._clock.freezes
        try:
            with self._report_slow_pattern("role"):
                result = await probes.read_role(probe, self._server.env)
        except probes.ProbeFailed as error:
            self._last_role = error.describe(self._server.masked)
            if freezes == self._clock.freezes:
                self._roles.mark_unresponsive(self._server.node)
            return
        self._clock.update()
        self._last_role = result
        self._roles.observe(
            self._server.node,
            is_leader=result.is_leader,
            term=result.term,
            shard=result.shard,
            may_follow=result.may_follow,
        )

    async def _watch_members(self, probe: MembersProbe) -> None:
        self._members = members = MemberTracker(self._server.node, probe, self._clock, self._outbox, self._audit)
        while True:
            await self._clock.wait_until_running()
            self._clock.update()
            sent_us = self._clock.machine_us
            freezes = self._clock.freezes
            try:
                with self._report_slow_pattern("members"):
                    self._last_members = await probes.read_members(probe, self._server.env)
                    self._clock.update()
                    members.observe(self._last_members, sent_us)
            except probes.ProbeFailed as error:
                self._last_members = error
                self._clock.update()
                if freezes == self._clock.freezes:
                    members.mark_unresponsive()
            await asyncio.sleep(_MEMBERS_COMMAND_INTERVAL_S if probe.command else ROLE_INTERVAL_S)


def explain_ports(server: Server, listening: Collection[int]) -> str:
    """Return a suffix for a server that listens on other TCP ports than the one that its ready probe tries, or ""."""
    probe = server.ready
    if not listening or probe is None or not probe.url or probe.port in listening:
        return ""
    ports = sorted(listening)
    text = f"; it listens on port {', '.join(map(str, ports))} instead of {probe.port}"
    if not server.ports:
        return f"{text}; correct `ready` in the server file"
    placeholders = " and ".join(f"{{{name}}}" for name in server.ports)
    return (
        f"{text}. Pass it {placeholders} in `command`. If its port is fixed, remove `ports`, write the number in place "
        f'of {placeholders}, and set ready.tcp = "{LOOPBACK}:{ports[0]}"'
    )


def list_listeners(group: int) -> list[tuple[str, int]]:
    """Return the address and port of each listening TCP socket of a process group. This is slow."""
    listeners: set[tuple[str, int]] = set()
    for process in find_members([group])[group]:
        with suppress(psutil.Error), access_descriptors(process.pid):
            sockets = process.net_connections("tcp")
            listeners.update((each.laddr.ip, each.laddr.port) for each in sockets if each.status == psutil.CONN_LISTEN)
    return sorted(listeners)


def find_external_listener(group: int) -> str:
    """Return the first listener that is not on a loopback address, as HOST:PORT, or "" if there is none."""
    for host, port in list_listeners(group):
        if not is_loopback(host):
            return format_address(host, port)
    return ""
