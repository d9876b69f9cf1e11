"""Keeps the user's environment variables from affecting the servers that a run starts, or connections to them."""

import ipaddress
import os
from collections.abc import Sequence
from typing import Final, NoReturn

# The variables that servers inherit: only those that a program needs in order to run. This is an allowlist because many
# variables affect a server: etcd takes every flag from ETCD_*, sends peer traffic through HTTP_PROXY and obeys
# GOMAXPROCS and GODEBUG, and Redis does not start with an unknown locale.
INHERITED_VARIABLES: Final = (
    "PATH",
    "HOME",
    "USER",
    "LOGNAME",
    "TMPDIR",
    "TZ",
    "JAVA_HOME",
    "LD_LIBRARY_PATH",
    "DYLD_LIBRARY_PATH",
    "DYLD_FALLBACK_LIBRARY_PATH",
    "ETCD_UNSUPPORTED_ARCH",  # etcd 3.4 does not start on ARM without it
)


def server_environment() -> dict[str, str]:
    """Return a minimal environment, so that only the command line and configuration file configure a server."""
    return {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ}


def exec_server(argv: Sequence[str]) -> NoReturn:
    """Replace this process with the server at `argv[0]`, running in `server_environment()`."""
    os.execve(argv[0], tuple(argv), server_environment())


def bypass_proxy_for_loopback(host: str) -> None:
    """Add a loopback `host` to this process's `no_proxy`, for client libraries that cannot ignore proxy variables."""
    exempt = os.environ.get("no_proxy", os.environ.get("NO_PROXY", ""))
    if _is_loopback(host) and exempt != "*" and host not in exempt.split(","):
        os.environ["no_proxy"] = f"{exempt},{host}" if exempt else host


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"
