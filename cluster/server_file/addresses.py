"""Parses the addresses of servers. No function here resolves a name or opens a connection."""

import ipaddress
import re
from typing import Final

LOOPBACK: Final = "127.0.0.1"
PORT_MAX: Final = 65_535

_ADDRESS: Final = re.compile(r"(?:\[([0-9A-Fa-f:.]{2,45})\]|([A-Za-z0-9_][A-Za-z0-9_.-]{0,252})):([0-9]{1,5})")


def parse_address(text: str) -> tuple[str, int]:
    """Split HOST:PORT or [IPV6]:PORT. The name localhost becomes `LOOPBACK`. Raise `ValueError` if it is invalid."""
    found = _ADDRESS.fullmatch(text)
    if found is None or not 0 < int(found[3]) <= PORT_MAX:
        raise ValueError("invalid address")
    host = found[1] or found[2]
    return LOOPBACK if host.lower() == "localhost" else host, int(found[3])


def format_address(host: str, port: int | str) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_loopback(host: str) -> bool:
    """Return whether `host` is a loopback IP address. A name is not, whatever it resolves to."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    # A JVM binds 127.0.0.1 as ::ffff:127.0.0.1.
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return (mapped or address).is_loopback
