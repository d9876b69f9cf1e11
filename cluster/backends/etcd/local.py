"""etcd itself as the run's own servers: the program that is installed here, in the place of our Raft group (`--backend kv=etcd`).

Law 1: it is up when it says so of itself: `/health` is a linearizable read.
Law 2: it listens on loopback only. It knows no password: whoever is on this machine may look in while the run lasts.
Law 3: who leads is what the members that run say of themselves, five times a second.
Law 4: members can break no link. They call each other where they are told to (`launch`), and whoever wants their links broken stands there.
"""

from __future__ import annotations

import asyncio
import math
import os
import shutil
from collections.abc import Mapping
from pathlib import Path

import msgspec

from cluster.backends.address import ETCD
from cluster.backends.environment import exec_server
from cluster.backends.etcd.policy import lease_ms
from cluster.backends.group import Group, GroupSpec, Launch, Trace, pid_file
from cluster.commands.roster import Roster, resolve
from cluster.core.errors import UNDECODABLE, EnvironmentFailed
from cluster.processes.zygote import Continued, Exited, Report, Started, Stopped

PACKAGES = ("aetcd",)
PRELOADS: tuple[str, ...] = ()  # grpc may not be loaded before a fork
URLS = ETCD
CHECK = "cluster.backends.etcd.etcd_client:check"
PORTS_EACH = 2

_ENTRY = "cluster.backends.etcd.local:serve"
_RETRY_S = 0.02
_POLL_S = 0.2
_HEARTBEAT_MS = 100  # as our own group's, at scale 1
_ELECTION_HEARTBEATS = 5  # heartbeats: etcd starts with no fewer
# etcd gives no lease a shorter life than so many of these timeouts, in whole seconds.
_LEASE_ELECTION_TIMEOUTS = 1.5
_HEALTH = b"GET /health HTTP/1.0\r\n\r\n"
_STATUS = b"POST /v3/maintenance/status HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}"
_STATES = {Started: "up", Continued: "up", Stopped: "paused", Exited: "down"}


class Member(msgspec.Struct, frozen=True):
    """What becomes of a forked process."""

    argv: tuple[str, ...]
    pid_file: str


class _Head(msgspec.Struct, frozen=True):
    member_id: int


class Status(msgspec.Struct, frozen=True, rename="camel"):
    """What a member says of itself. `leader`: the id of whom it follows, which may be its own; 0 when it knows of none."""

    header: _Head
    leader: int = 0
    raft_term: int = 0
    raft_index: int = 0
    raft_applied_index: int = 0

    @property
    def leads(self) -> bool:
        return self.leader == self.header.member_id


class EtcdGroup(Group):
    """`spec.ports`: those for clients, then those for each other."""

    def __init__(self, spec: GroupSpec, trace: Trace, program: str) -> None:
        count = len(spec.names)
        self._spec = spec
        self._trace = trace
        self._program = program
        self._ports = dict(zip(spec.names, spec.ports, strict=False))
        self._listen = tuple(f"http://127.0.0.1:{port}" for port in spec.ports[count:])
        self._states = dict.fromkeys(spec.names, "down")
        self._last_status: dict[str, Status] = {}  # of those that run
        self._ids: dict[int, str] = {0: ""}
        self._leader_of_term: dict[int, str] = {}  # a term -> who led it
        self.urls = tuple(f"etcd://127.0.0.1:{port}" for port in self._ports.values())
        self.peers = self._listen if count > 1 else ()

    def launch(self, name: str, urls: tuple[str, ...] = ()) -> Launch:
        """`urls`: where members call each other. It is the same for all of them, the member itself included."""
        peers = dict(zip(self._spec.names, urls if self.peers and urls else self._listen, strict=True))
        client = f"http://127.0.0.1:{self._ports[name]}"
        heartbeat_ms = heartbeat_of(self._spec)
        argv = (
            self._program,
            "--name",
            name,
            "--data-dir",
            str(self._spec.folder / name),
            "--initial-cluster",
            ",".join(f"{member}={peer}" for member, peer in peers.items()),
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            self._listen[self._spec.names.index(name)],
            "--initial-advertise-peer-urls",
            peers[name],
            "--heartbeat-interval",
            str(heartbeat_ms),
            "--election-timeout",
            str(_ELECTION_HEARTBEATS * heartbeat_ms),
        )
        return Launch(_ENTRY, msgspec.msgpack.encode(Member(argv, str(pid_file(self._spec.folder, name)))))

    async def answers(self, name: str) -> None:
        while True:
            if b'"health":"true"' in await _http_answer(self._ports[name], _HEALTH):
                return
            await asyncio.sleep(_RETRY_S)

    # ---- who is what --------------------------------------------------------------------------------------------

    def heard(self, report: Report) -> None:
        if state := _STATES.get(type(report)):
            self._states[report.name] = state
            self._last_status.pop(report.name, None)  # it may not be so any more

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            for name in self._spec.names:
                tasks.create_task(self._poll_status(name))

    async def _poll_status(self, name: str) -> None:
        before: Mapping[str, object] = {}
        while True:
            if (
                self._states[name] == "up"
                and (status := await _status_of(self._ports[name]))
                and self._states[name] == "up"
            ):
                if status.leads and self._leader_of_term.setdefault(status.raft_term, name) != name:
                    # It has won the next term: etcd tells who leads before it tells the term.
                    await asyncio.sleep(_POLL_S)
                    continue
                self._last_status[name] = status
                self._ids[status.header.member_id] = name
                leader = self._ids.get(status.leader, "")
                role = {"role": "leader" if status.leads else "follower", "term": status.raft_term, "leader": leader}
                if role != before:
                    self._trace(name, "raft.role", role)
                    before = role
                state = {"commit": status.raft_index, "applied": status.raft_applied_index}
                self._trace(name, "raft.state", {"role": role["role"], "term": status.raft_term, **state})
            await asyncio.sleep(_POLL_S)

    def resolve(self, role: str) -> tuple[str, ...]:
        """Of two that say they lead, the one with the higher term does."""
        nodes = {f"n{number}": name for number, name in enumerate(self._spec.names, 1)}
        claims = [
            (said.raft_term, node)
            for node, name in nodes.items()
            if (said := self._last_status.get(name)) and said.leads
        ]
        states = {
            state: tuple(node for node, name in nodes.items() if self._states[name] == state)
            for state in ("down", "paused")
        }
        leader = max(claims, default=(0, None))[1]
        roster = Roster(
            nodes=tuple(nodes), voters=tuple(nodes), down=states["down"], paused=states["paused"], leader=leader
        )
        return tuple(nodes[node] for node in resolve((role,), roster))


def heartbeat_of(spec: GroupSpec) -> int:
    """In ms. Slow as the scale is, but no slower than lets leases be as short as the card wants them."""
    wanted_ms = _HEARTBEAT_MS * spec.scale
    if lease := lease_ms(spec.options) * spec.scale:
        wanted_ms = min(wanted_ms, lease / _LEASE_ELECTION_TIMEOUTS / _ELECTION_HEARTBEATS)
    return max(1, math.floor(wanted_ms))


def prepare(spec: GroupSpec, trace: Trace) -> EtcdGroup:
    """Raises `EnvironmentFailed` when there is no such program here."""
    program = shutil.which("etcd")
    if program is None:
        raise EnvironmentFailed(
            "etcd not found on PATH: install it (etcd-server), pass --backend kv=etcd://HOST:PORT, or omit --backend"
        )
    return EtcdGroup(spec, trace, program)


def serve(payload: bytes) -> None:
    """Become the server; the entry of a forked process. The death signal that it carries, and its PID, outlive the exec."""
    member = msgspec.msgpack.decode(payload, type=Member)
    Path(member.pid_file).write_text(str(os.getpid()), encoding="ascii")
    exec_server(member.argv)


async def _status_of(port: int) -> Status | None:
    """None when it says nothing in time."""
    try:
        async with asyncio.timeout(_POLL_S):
            head, _, body = (await _http_answer(port, _STATUS)).partition(b"\r\n\r\n")
    except TimeoutError:
        return None
    try:
        # Its numbers are text: they may have 64 bits.
        return msgspec.json.decode(body, type=Status, strict=False) if b" 200 " in head.partition(b"\r\n")[0] else None
    except UNDECODABLE:  # it died while it spoke
        return None


async def _http_answer(port: int, request: bytes) -> bytes:
    """Its answer, or nothing where none came."""
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
    except OSError:
        return b""
    try:
        writer.write(request)
        return await reader.read()
    except OSError:
        return b""
    finally:
        writer.close()
