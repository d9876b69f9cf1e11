"""Socket addresses as the native runtime encodes them (see runtime/state.h): a host, and 16 bits for the port."""

from collections.abc import Iterable
from functools import cache
from ipaddress import IPv4Address
from typing import Final

Address = int

EPHEMERAL_PORTS: Final = range(32_768, 65_536)

_ANY_IPV4: Final = 0
_ANY_HOST: Final = 1
_ANY_IPV6: Final = 2
_LOOPBACK_IPV6: Final = 3
_LOOPBACK: Final = 0x7F000001
_PRIVATE_HOST: Final = 0x0A000001
# On loopback, because servers trust only local callers by default, but far from the addresses that people choose.
_FIRST_NAMED_HOST: Final = int(IPv4Address("127.70.76.1"))


@cache
def encode_address(host: str, port: int) -> Address:
    number = {"localhost": _LOOPBACK, "::1": _LOOPBACK_IPV6}.get(host.lower()) or int(IPv4Address(host))
    return number << 16 | port


def assign_hosts(machines: Iterable[str]) -> dict[str, int]:
    """Give each machine an address that no other has."""
    return {machine: host for host, machine in enumerate(machines, _FIRST_NAMED_HOST)}


def host_of(address: Address) -> int:
    return address >> 16


def with_port(address: Address, port: int) -> Address:
    return host_of(address) << 16 | port


def port_of(address: Address) -> int:
    return address & 0xFFFF


def is_unix_socket(address: Address) -> bool:
    return address >> 16 > 0xFFFF_FFFF


def list_bindings(destination: Address) -> tuple[Address, ...]:
    """Return the addresses of the sockets that could receive at `destination`, the most specific first."""
    wildcard = _ANY_IPV6 if destination >> 16 == _LOOPBACK_IPV6 else _ANY_IPV4
    return destination, wildcard << 16 | port_of(destination), _ANY_HOST << 16 | port_of(destination)


def list_named_bindings(destination: Address) -> tuple[Address, ...]:
    """Like `list_bindings`, for a host of `assign_hosts`. It also reaches a server that listens only on 127.0.0.1."""
    port = port_of(destination)
    return destination, _LOOPBACK << 16 | port, _PRIVATE_HOST << 16 | port, *list_bindings(destination)[1:]


def find_source(local: Address, destination: Address) -> Address:
    """Return the sender's address as the receiver sees it, which is never a wildcard."""
    if local >> 16 > _ANY_IPV6:
        return local
    host = destination >> 16
    return (_LOOPBACK if host >> 24 == _LOOPBACK >> 24 else host) << 16 | port_of(local)
