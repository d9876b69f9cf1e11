"""The servers of one etcd that a client may ask: a channel each, and always the one that is connected.

Law 1: a call goes to one member, once. It is sent again only where etcd refused it before it did anything: for a token that it forgot.
Law 2: no proxy of the environment comes between: whoever names a server means that one.
Law 3: names are looked up as the system does it, not as grpc would.
"""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import Iterable
from pathlib import Path
from ssl import get_default_verify_paths
from typing import Any

import grpc
from aetcd import rpc

from cluster.backends.address import ETCD, Address
from cluster.core.errors import EnvironmentFailed

CONNECT_S = 2.0
_FINAL_CONNECTION_STATES = (
    grpc.ChannelConnectivity.READY,
    grpc.ChannelConnectivity.TRANSIENT_FAILURE,
    grpc.ChannelConnectivity.SHUTDOWN,
)
# The last is what a member says that ran out of time a moment before its client did.
_UNREACHABLE_CODES = (rpc.StatusCode.UNAVAILABLE, rpc.StatusCode.DEADLINE_EXCEEDED, rpc.StatusCode.UNKNOWN)


class Member:
    """`target`: one address that its name stands for."""

    def __init__(self, address: Address, target: str) -> None:
        self._address = address
        options = (
            ("grpc.enable_http_proxy", 0),
            ("grpc.default_authority", address.where),
            ("grpc.initial_reconnect_backoff_ms", 100),
            ("grpc.max_reconnect_backoff_ms", 1_000),
        )
        secure = address.scheme == ETCD.secure
        self.channel = (
            rpc.secure_channel(target, _tls_credentials(address.options), options)
            if secure
            else rpc.insecure_channel(target, options)
        )
        self.kv, self.lease, self.auth = (
            rpc.KVStub(self.channel),
            rpc.LeaseStub(self.channel),
            rpc.AuthStub(self.channel),
        )
        self.needs_login = bool(address.user)
        self.token: tuple[tuple[str, str], ...] = ()

    async def connected(self) -> bool:
        """Waits while it is on its way, but not for ever: of a machine that is switched off nobody hears."""
        try:
            async with asyncio.timeout(CONNECT_S):
                while (state := self.channel.get_state(try_to_connect=True)) not in _FINAL_CONNECTION_STATES:
                    await self.channel.wait_for_state_change(state)
        except TimeoutError:
            return False
        return state is grpc.ChannelConnectivity.READY

    async def log_in(self, timeout_s: float) -> None:
        """Raises `AioRpcError`. An etcd that asks nobody who he is needs no token."""
        wanted = rpc.AuthenticateRequest(name=self._address.user, password=self._address.password)
        try:
            self.token = (("token", (await self.auth.Authenticate(wanted, timeout=timeout_s)).token),)
        except rpc.AioRpcError as error:
            if error.code() is not rpc.StatusCode.FAILED_PRECONDITION:
                raise
            self.needs_login = False


class Members:
    """In the order in which they are asked: first the one that answered last."""

    def __init__(self, members: Iterable[Member], timeout_s: float) -> None:
        self._members = deque(members)
        self.timeout_s = timeout_s

    def __len__(self) -> int:
        return len(self._members)

    async def call(self, stub: str, method: str, request: Any, within_s: float = 0.0) -> Any:
        """`within_s`: if not the whole time that an operation may take. Raises `AioRpcError`."""
        within_s = within_s or self.timeout_s
        member = await self._connected()
        try:
            if member.needs_login and not member.token:
                await member.log_in(within_s)
            return await self._send(member, stub, method, request, within_s)
        except rpc.AioRpcError as error:
            if error.code() in _UNREACHABLE_CODES:
                self._next_after(member)
            if error.code() is not rpc.StatusCode.UNAUTHENTICATED or not member.needs_login:
                raise
        await member.log_in(within_s)
        return await self._send(member, stub, method, request, within_s)

    async def _send(self, member: Member, stub: str, method: str, request: Any, within_s: float) -> Any:
        asked = getattr(getattr(member, stub), method)
        if method != "LeaseKeepAlive":
            return await asked(request, timeout=within_s, metadata=member.token)
        async for answer in asked([request], timeout=within_s, metadata=member.token):
            return answer
        raise AssertionError("an empty response stream raises an error")

    async def _connected(self) -> Member:
        """If none is, whoever is next: its error says why."""
        for _ in tuple(self._members):
            member = self._members[0]
            if await member.connected():
                return member
            self._next_after(member)
        return self._members[0]

    def _next_after(self, member: Member) -> None:
        if self._members[0] is member:  # several tasks may have found out at once
            self._members.rotate(-1)

    async def close(self) -> None:
        for member in self._members:
            await member.channel.close()


async def members_of(addresses: Iterable[Address]) -> list[Member]:
    """One for each address that a name has. Raises `EnvironmentFailed` when no name has any."""
    found = []
    unknown = []
    for address in addresses:
        try:
            known = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
        except (socket.gaierror, UnicodeError):
            unknown.append(address.host)
            continue
        found += [Member(address, _target(family, place)) for family, _, _, _, place in known]
    if not found:
        raise EnvironmentFailed(f"host not found: {', '.join(unknown)}")
    return found


def _target(family: int, place: tuple[Any, ...]) -> str:
    host, port = place[:2]
    return f"ipv6:[{host}]:{port}" if family == socket.AF_INET6 else f"ipv4:{host}:{port}"


def _tls_credentials(files: dict[str, str]) -> Any:
    """Without an authority of its own: those that the system trusts, as Python finds them; grpc would take a list that it brings."""
    cacert, cert, key = (files.get(name) for name in ("cacert", "cert", "key"))
    root, cert_chain, private_key = (
        Path(name).read_bytes() if name else None
        for name in (cacert or get_default_verify_paths().cafile, cert, key or cert)
    )
    return grpc.ssl_channel_credentials(root, private_key, cert_chain)
