"""gRPC channels to the members of an etcd cluster, with authentication and failover.

Invariants:
- A call is sent to one member, once. It is resent only if its auth token expired, in which case it had no effect.
- Proxy environment variables are ignored.
- Host names are resolved by the system resolver, not by gRPC's.
"""

import asyncio
import socket
from collections import deque
from collections.abc import Iterable
from pathlib import Path
from ssl import get_default_verify_paths
from typing import Any

import grpc
from aetcd import rpc

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.address import ETCD, Address

CONNECT_TIMEOUT_S = 2.0
_FINAL_CONNECTION_STATES = (
    grpc.ChannelConnectivity.READY,
    grpc.ChannelConnectivity.TRANSIENT_FAILURE,
    grpc.ChannelConnectivity.SHUTDOWN,
)
# A member returns UNKNOWN when its own deadline expires just before the client's.
_UNREACHABLE_CODES = (rpc.StatusCode.UNAVAILABLE, rpc.StatusCode.DEADLINE_EXCEEDED, rpc.StatusCode.UNKNOWN)


class Member:
    """A channel to one etcd member. `target` is one IP address of its host, such as "ipv4:127.0.0.1:2379"."""

    def __init__(self, address: Address, target: str) -> None:
        self._address = address
        options = (
            ("grpc.enable_http_proxy", 0),
            ("grpc.default_authority", address.endpoint),
            ("grpc.initial_reconnect_backoff_ms", 100),
            ("grpc.max_reconnect_backoff_ms", 1_000),
        )
        secure = address.scheme == ETCD.tls_scheme
        self.channel = (
            rpc.secure_channel(target, _tls_credentials(address.options), options)
            if secure
            else rpc.insecure_channel(target, options)
        )
        self.kv = rpc.KVStub(self.channel)
        self.lease = rpc.LeaseStub(self.channel)
        self.auth = rpc.AuthStub(self.channel)
        self.needs_login = bool(address.user)
        self.token: tuple[tuple[str, str], ...] = ()

    async def wait_connected(self) -> bool:
        """Return whether the channel connects within `CONNECT_TIMEOUT_S`.

        The timeout is needed because a powered-off host never responds.
        """
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                while (state := self.channel.get_state(try_to_connect=True)) not in _FINAL_CONNECTION_STATES:
                    await self.channel.wait_for_state_change(state)
        except TimeoutError:
            return False
        return state is grpc.ChannelConnectivity.READY

    async def log_in(self, timeout_s: float) -> None:
        """Fetch an auth token, unless the server has authentication disabled. Raise `AioRpcError` on failure."""
        request = rpc.AuthenticateRequest(name=self._address.user, password=self._address.password)
        try:
            self.token = (("token", (await self.auth.Authenticate(request, timeout=timeout_s)).token),)
        except rpc.AioRpcError as error:
            if error.code() is not rpc.StatusCode.FAILED_PRECONDITION:
                raise
            self.needs_login = False


class Members:
    """A failover list of members. Calls go to the same member until it becomes unreachable."""

    def __init__(self, members: Iterable[Member], timeout_s: float) -> None:
        self._members = deque(members)
        self.timeout_s = timeout_s

    def __len__(self) -> int:
        return len(self._members)

    async def call(self, stub: str, method: str, request: Any, timeout_s: float = 0.0) -> Any:
        """Call a gRPC method on a connected member. Raise `AioRpcError` if the call fails.

        `stub` names the gRPC service and `method` its method, such as "kv" and "Range". A nonzero `timeout_s` overrides
        the default timeout.
        """
        timeout_s = timeout_s or self.timeout_s
        member = await self._pick_member()
        try:
            if member.needs_login and not member.token:
                await member.log_in(timeout_s)
            return await self._send(member, stub, method, request, timeout_s)
        except rpc.AioRpcError as error:
            if error.code() in _UNREACHABLE_CODES:
                self._move_to_end(member)
            if error.code() is not rpc.StatusCode.UNAUTHENTICATED or not member.needs_login:
                raise
        await member.log_in(timeout_s)
        return await self._send(member, stub, method, request, timeout_s)

    async def _send(self, member: Member, stub: str, method: str, request: Any, timeout_s: float) -> Any:
        invoke = getattr(getattr(member, stub), method)
        if method != "LeaseKeepAlive":
            return await invoke(request, timeout=timeout_s, metadata=member.token)
        async for response in invoke([request], timeout=timeout_s, metadata=member.token):
            return response
        raise AssertionError("an empty response stream raises an error")

    async def _pick_member(self) -> Member:
        """Return the first member that connects.

        If none does, return one anyway, so that the failed call reports the cause.
        """
        for _ in tuple(self._members):
            member = self._members[0]
            if await member.wait_connected():
                return member
            self._move_to_end(member)
        return self._members[0]

    def _move_to_end(self, member: Member) -> None:
        if self._members[0] is member:  # another task may have rotated already
            self._members.rotate(-1)

    async def close(self) -> None:
        for member in self._members:
            await member.channel.close()


async def resolve_members(addresses: Iterable[Address]) -> list[Member]:
    """Return a member for each IP address of each host. Raise `EnvironmentFailed` if no host name resolves."""
    members = []
    unresolved = []
    for address in addresses:
        try:
            resolved = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
        except socket.gaierror, UnicodeError:
            unresolved.append(address.host)
            continue
        members += [
            Member(address, _format_grpc_target(family, socket_address)) for family, _, _, _, socket_address in resolved
        ]
    if not members:
        raise EnvironmentFailed(f"host not found: {', '.join(unresolved)}")
    return members


def _format_grpc_target(family: int, socket_address: tuple[Any, ...]) -> str:
    host, port = socket_address[:2]
    return f"ipv6:[{host}]:{port}" if family == socket.AF_INET6 else f"ipv4:{host}:{port}"


def _tls_credentials(files: dict[str, str]) -> Any:
    """Build TLS credentials. Without `cacert`, trust the system CAs as Python finds them, not gRPC's bundled list."""
    cacert, cert, key = (files.get(name) for name in ("cacert", "cert", "key"))
    root, cert_chain, private_key = (
        Path(name).read_bytes() if name else None
        for name in (cacert or get_default_verify_paths().cafile, cert, key or cert)
    )
    return grpc.ssl_channel_credentials(root, private_key, cert_chain)
