"""Runs the locally installed etcd in place of the built-in Raft group (`--backend kv=etcd`).

Invariants:
- A member is ready when `/health`, which performs a linearizable read, reports it healthy.
- Members listen on loopback only, without authentication. Any local user can connect during the run.
- The leader is identified by polling the status of each running member five times per second.
- etcd has no fault injection of its own. To inject link faults, the incident runner puts proxies between the members,
  and passes the proxies' URLs to `build_launch`.
"""

import asyncio
import math
import os
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.commands.roster import Roster, resolve
from cluster.core.errors import UNDECODABLE, EnvironmentFailed
from cluster.net import http
from cluster.processes.environment import exec_server
from cluster.processes.zygote import Continued, Exited, Report, Started, Stopped
from scenarios.backends.address import ETCD
from scenarios.backends.etcd.policy import lease_ms
from scenarios.backends.group import Group, GroupSpec, Launch, Trace, pid_file

# The attributes of a backend module, as documented in `scenarios.backends.group.BackendModule`.
REQUIRED_PACKAGES = ("aetcd",)
PRELOAD_MODULES: tuple[str, ...] = ()  # gRPC must not be loaded before a fork
URL_FORMAT = ETCD
CHECK_FUNCTION = "scenarios.backends.etcd.etcd_client:check"
PORTS_PER_SERVER = 2

_MEMBER_ENTRY_POINT = "scenarios.backends.etcd.local:serve"
_RETRY_INTERVAL_S = 0.02
_STATUS_POLL_INTERVAL_S = 0.2
_HEARTBEAT_MS = 100  # the same as in the built-in Raft group, before it is multiplied by `GroupSpec.scale`
_HEARTBEATS_PER_ELECTION_TIMEOUT = 5  # the minimum that etcd accepts
# etcd's minimum lease TTL is this many election timeouts, rounded up to whole seconds.
_ELECTION_TIMEOUTS_PER_MIN_LEASE = 1.5
_RESPONSE_BYTES_MAX = 64 * 1024
_STATE_BY_REPORT_TYPE = {Started: "up", Continued: "up", Stopped: "paused", Exited: "down"}


class MemberLaunch(msgspec.Struct, frozen=True):
    argv: tuple[str, ...]
    pid_file: str


class _ResponseHeader(msgspec.Struct, frozen=True):
    member_id: int


class Status(msgspec.Struct, frozen=True, rename="camel"):
    """A member's status response. `leader` is the leader's member ID, possibly its own, or 0 if it knows of none."""

    header: _ResponseHeader
    leader: int = 0
    raft_term: int = 0
    raft_index: int = 0
    raft_applied_index: int = 0

    @property
    def is_leader(self) -> bool:
        return self.leader == self.header.member_id


class EtcdGroup(Group):
    """A cluster of local etcd processes. `spec.ports` lists the client ports first, then the peer ports."""

    def __init__(self, spec: GroupSpec, trace: Trace, program: str) -> None:
        count = len(spec.names)
        self._spec = spec
        self._trace = trace
        self._program = program
        self._ports = dict(zip(spec.names, spec.ports, strict=False))
        self._peer_listen_urls = tuple(f"http://127.0.0.1:{port}" for port in spec.ports[count:])
        self._states = dict.fromkeys(spec.names, "down")
        self._last_status: dict[str, Status] = {}  # running members only
        self._member_names: dict[int, str] = {0: ""}  # by member ID
        self._leader_of_term: dict[int, str] = {}
        self.urls = tuple(f"etcd://127.0.0.1:{port}" for port in self._ports.values())
        self.peers = self._peer_listen_urls if count > 1 else ()

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        """Return the launch command of the member `name`.

        `peer_urls` are the URLs to advertise, one for each member of the cluster. By default, members connect to each
        other directly.
        """
        peers = dict(
            zip(self._spec.names, peer_urls if self.peers and peer_urls else self._peer_listen_urls, strict=True)
        )
        peer_listen_url = self._peer_listen_urls[self._spec.names.index(name)]
        heartbeat_ms = heartbeat_interval_ms(self._spec)
        argv = (
            self._program,
            *build_member_arguments(name, self._spec.folder, self._ports[name], peer_listen_url, peers),
            *("--heartbeat-interval", str(heartbeat_ms)),
            *("--election-timeout", str(_HEARTBEATS_PER_ELECTION_TIMEOUT * heartbeat_ms)),
        )
        return Launch(
            _MEMBER_ENTRY_POINT, msgspec.msgpack.encode(MemberLaunch(argv, str(pid_file(self._spec.folder, name))))
        )

    async def wait_ready(self, name: str) -> None:
        while True:
            with suppress(OSError):
                response = await http.fetch(self._ports[name], "/health", None, _RESPONSE_BYTES_MAX)
                if b'"health":"true"' in response.body:
                    return
            await asyncio.sleep(_RETRY_INTERVAL_S)

    # ---- roles --------------------------------------------------------------------------------------------------

    def on_process_report(self, report: Report) -> None:
        if state := _STATE_BY_REPORT_TYPE.get(type(report)):
            self._states[report.name] = state
            self._last_status.pop(report.name, None)  # may be stale after a state change

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as tasks:
            for name in self._spec.names:
                tasks.create_task(self._poll_status(name))

    async def _poll_status(self, name: str) -> None:
        """Poll a member's status for the whole run, and write its role changes and log position to its trace."""
        last_role: Mapping[str, object] = {}
        while True:
            if (
                self._states[name] == "up"
                and (status := await fetch_status(self._ports[name]))
                and self._states[name] == "up"
            ):
                if status.is_leader and self._leader_of_term.setdefault(status.raft_term, name) != name:
                    # The member has won the next term: etcd updates the leader before the term.
                    await asyncio.sleep(_STATUS_POLL_INTERVAL_S)
                    continue
                self._last_status[name] = status
                self._member_names[status.header.member_id] = name
                leader = self._member_names.get(status.leader, "")
                role = {
                    "role": "leader" if status.is_leader else "follower",
                    "term": status.raft_term,
                    "leader": leader,
                }
                if role != last_role:
                    self._trace(name, "raft.role", role)
                    last_role = role
                state = {"commit": status.raft_index, "applied": status.raft_applied_index}
                self._trace(name, "raft.state", {"role": role["role"], "term": status.raft_term, **state})
            await asyncio.sleep(_STATUS_POLL_INTERVAL_S)

    def resolve(self, role: str) -> tuple[str, ...]:
        """Return the members that have `role`. If several claim leadership, the one with the highest term wins."""
        nodes = {f"n{number}": name for number, name in enumerate(self._spec.names, 1)}
        claims = [
            (status.raft_term, node)
            for node, name in nodes.items()
            if (status := self._last_status.get(name)) and status.is_leader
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


def build_member_arguments(
    name: str, folder: Path, client_port: int, peer_listen_url: str, peers: Mapping[str, str]
) -> tuple[str, ...]:
    """Return the arguments of the member `name`. `peers` has the advertised peer URL of every member."""
    client_url = f"http://127.0.0.1:{client_port}"
    return (
        *("--name", name),
        *("--data-dir", str(folder / name)),
        *("--initial-cluster", ",".join(f"{member}={peer}" for member, peer in peers.items())),
        *("--listen-client-urls", client_url),
        *("--advertise-client-urls", client_url),
        *("--listen-peer-urls", peer_listen_url),
        *("--initial-advertise-peer-urls", peers[name]),
    )


def heartbeat_interval_ms(spec: GroupSpec) -> int:
    """Return the heartbeat interval in milliseconds, multiplied by `spec.scale`, the factor for all timers.

    etcd derives its minimum lease TTL from this interval, so the interval is shortened if `spec.options` asks for
    shorter leases.
    """
    interval_ms = _HEARTBEAT_MS * spec.scale
    if lease := lease_ms(spec.options) * spec.scale:
        interval_ms = min(interval_ms, lease / _ELECTION_TIMEOUTS_PER_MIN_LEASE / _HEARTBEATS_PER_ELECTION_TIMEOUT)
    return max(1, math.floor(interval_ms))


def prepare(spec: GroupSpec, trace: Trace) -> EtcdGroup:
    """Create the group without starting it. Raise `EnvironmentFailed` if etcd is not on PATH."""
    program = shutil.which("etcd")
    if program is None:
        raise EnvironmentFailed(
            "etcd not found on PATH: install the etcd-server package, pass --backend kv=etcd://HOST:PORT, or omit "
            "--backend"
        )
    return EtcdGroup(spec, trace, program)


def serve(payload: bytes) -> None:
    """Write the PID file, and exec etcd in this forked process. The PID and parent-death signal survive the exec."""
    member = msgspec.msgpack.decode(payload, type=MemberLaunch)
    Path(member.pid_file).write_text(str(os.getpid()), encoding="ascii")
    exec_server(member.argv)


async def fetch_status(port: int, timeout_s: float = _STATUS_POLL_INTERVAL_S) -> Status | None:
    """Return a member's status, or None if it does not send a valid response in time."""
    try:
        async with asyncio.timeout(timeout_s):
            response = await http.fetch(port, "/v3/maintenance/status", b"{}", _RESPONSE_BYTES_MAX)
        # Not strict, because etcd encodes 64-bit integers as JSON strings.
        return msgspec.json.decode(response.body, type=Status, strict=False) if response.status == 200 else None
    except (OSError, *UNDECODABLE):  # a timeout is an `OSError`
        return None
