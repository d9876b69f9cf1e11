"""Explains a program's failure to resolve a server's name, which works only in simulation."""

# allow-file(prose): parses the resolver errors of other programs

import re
from collections.abc import Sequence

from cluster.server_file.model import Server

# As glibc, musl, macOS, Go, Node.js, Java, libpq, curl and nginx put it
_LOOKUP_FAILURE = re.compile(
    r"Name or service not known|failure in name resolution|No address associated|Name does not resolve"
    r"|nodename nor servname|no such host|server misbehaving|ENOTFOUND|EAI_AGAIN|UnknownHostException"
    r"|could not translate host name|Could not resolve host|host not found|dial (tcp|udp)[46]?: lookup",
    re.IGNORECASE,
)
_NAMELESS_FAILURE = re.compile(r"(socket\.gaierror: |<urlopen error )\[Errno")  # Python's omits the host
_LINES_MAX = 20  # an earlier failure has not stopped the program


def explain_unresolved_name(lines: Sequence[str], servers: Sequence[Server]) -> str:
    """Return a suffix for the error of a program whose log ends with `lines`, or ""."""
    failures = [line for line in lines[-_LINES_MAX:] if _LOOKUP_FAILURE.search(line)]
    for server in servers:
        for name in (server.name, server.group):
            # Not a part of a longer host, a module's name, or a URL's scheme
            pattern = re.compile(rf"(?<![\w.-]){re.escape(name)}(?![\w-]|\.\w|://)")
            if any(map(pattern.search, failures)):
                return f"; the name {name} resolves only in simulation, so use `sim`, or connect to {_advise(server)}"
    if servers and any(map(_NAMELESS_FAILURE.search, failures)):
        return "; if it looked up a server's name, that resolves only in simulation, so use `sim`, or 127.0.0.1"
    return ""


def _advise(server: Server) -> str:
    if not server.client_port:
        return server.host
    suffix = ".proxy" if server.client_port in server.proxied else ""
    return f"127.0.0.1:{{{server.name}.{server.client_port}{suffix}}}"
