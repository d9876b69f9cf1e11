"""Lists a server's listening TCP sockets, in order to detect those that other machines can reach.

In each function, `group` is the ID of the server's process group.
"""

from __future__ import annotations

import ipaddress
from contextlib import suppress

import psutil

from cluster.external.router.process_groups import find_members


def list_listeners(group: int) -> list[tuple[str, int]]:
    """Return the address and port of each listening TCP socket. This can take tens of milliseconds."""
    listeners: set[tuple[str, int]] = set()
    for process in find_members([group])[group]:
        with suppress(psutil.Error):
            sockets = process.net_connections("tcp")
            listeners.update((each.laddr.ip, each.laddr.port) for each in sockets if each.status == psutil.CONN_LISTEN)
    return sorted(listeners)


def find_external_listener(group: int) -> str:
    """Return the first listener that is not on a loopback address, as HOST:PORT, or "" if there is none."""
    for host, port in list_listeners(group):
        if not _is_loopback(host):
            return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    return ""


def _is_loopback(host: str) -> bool:
    address = ipaddress.ip_address(host)
    # A JVM binds 127.0.0.1 as ::ffff:127.0.0.1.
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return (mapped or address).is_loopback
