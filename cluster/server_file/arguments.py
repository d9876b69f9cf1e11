"""Parses the `[NAME=]ADDRESS` arguments that describe attached servers without a server file.

Invariant: only the name, host and port of an argument appear in a result or an error. The rest may hold a password.
"""

import os
import re
from collections.abc import Sequence
from typing import Final

from cluster.core.errors import UsageError
from cluster.server_file.addresses import PORT_MAX, parse_address
from cluster.text.documents import has_toml_suffix

_NAMED: Final = re.compile(r"([\w-]+)=(.*)", re.ASCII | re.DOTALL)
_HOST_AND_PORT: Final = re.compile(r"(?:.*@)?(?:[\w.-]*|\[[\w:.]+\]):[0-9]+", re.ASCII)
_URL: Final = re.compile(r"(?:jdbc:)?([a-z][\w+.-]*)://([^/?#]*)(.*)", re.ASCII | re.DOTALL | re.IGNORECASE)
_DEFAULT_PORTS: Final = {
    "amqp": 5672,
    "amqps": 5671,
    "etcd": 2379,
    "http": 80,
    "https": 443,
    "mariadb": 3306,
    "mongodb": 27017,
    "mqtt": 1883,
    "mqtts": 8883,
    "mysql": 3306,
    "nats": 4222,
    "postgres": 5432,
    "postgresql": 5432,
    "redis": 6379,
    "rediss": 6379,
    "valkey": 6379,
}


def is_address(argument: str) -> bool:
    """Return whether an argument is meant as `[NAME=]ADDRESS`, even an invalid one, and not as a path."""
    if os.path.exists(argument):
        return False
    if "://" in argument:
        return True
    return not has_toml_suffix(argument) and bool(_NAMED.match(argument) or _HOST_AND_PORT.fullmatch(argument))


def parse_arguments(arguments: Sequence[str]) -> dict[str, str]:
    """Return each server's HOST:PORT by its lower-case name. Raise `UsageError` if an argument is invalid."""
    if not arguments:
        raise UsageError("no server given; pass a server file or NAME=ADDRESS, such as db=127.0.0.1:5432")
    addresses: dict[str, str] = {}
    for position, argument in enumerate(arguments, 1):
        if not is_address(argument):
            raise UsageError(
                f"argument {position} is not NAME=ADDRESS; addresses cannot be combined with a program or a server file"
            )
        named = _NAMED.fullmatch(argument)
        name = named[1].lower() if named else "db"
        if name in addresses:
            raise UsageError(f"two servers are named {name}; give each its own name, as in db=5432 cache=6379")
        addresses[name] = _parse_value(name, (named[2] if named else argument).strip())
    return addresses


def _parse_value(name: str, text: str) -> str:
    if url := _URL.fullmatch(text):
        text = _extract_address(name, url[1].lower(), url[2], url[3])
    if text.removeprefix(":").isdecimal():
        text = f"localhost:{text.removeprefix(':')}"
    try:
        parse_address(text)
    except ValueError:
        raise UsageError(
            f"invalid address for {name}; expected PORT, HOST:PORT or a URL, with a port from 1 to {PORT_MAX}"
        ) from None
    return text


def _extract_address(name: str, scheme: str, authority: str, rest: str) -> str:
    if "@" in rest:  # what looks like the host may be a part of the password
        raise UsageError(f"the URL of {name} is ambiguous; percent-encode the characters @ / ? # in its credentials")
    address = authority.rpartition("@")[2]
    if not address or "," in address or scheme.endswith("+srv") or re.search(r"[?&](host|hostaddr|port)=", rest):
        raise UsageError(f"the URL of {name} must name one TCP host and port after ://; or pass {name}=HOST:PORT")
    if ":" in address.rpartition("]")[2]:
        return address
    port = _DEFAULT_PORTS.get(scheme.partition("+")[0])  # a driver may follow, as in postgresql+psycopg
    if port is None:
        raise UsageError(f"the URL of {name} needs a port, because {scheme[:40]}:// has no known default")
    return f"{address}:{port}"
