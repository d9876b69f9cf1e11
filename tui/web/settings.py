"""`ShareSettings`: where the sharing server listens, and which `Host` and `Origin` headers it accepts.

Invariant: valid settings never send a token over a network in clear text. An address other than loopback needs TLS, and
a public URL other than loopback needs https.
"""

import ipaddress
import re
from pathlib import Path
from typing import Final, NamedTuple

from cluster.core.errors import UsageError

LOOPBACK: Final = "127.0.0.1"
_DEFAULT_PORTS: Final = {"http": 80, "https": 443}
_AUTHORITY: Final = r"(?P<host>[a-z0-9_][a-z0-9_.-]*|\[[0-9a-f:.]+\])(?::(?P<port>[0-9]{1,5}))?"
_HOST_HEADER: Final = re.compile(_AUTHORITY, re.IGNORECASE | re.ASCII)
_URL: Final = re.compile(
    rf"(?P<scheme>https?)://{_AUTHORITY}(?P<prefix>(?:/(?!\.+(?:/|$))[\w.~-]+)*)/*", re.IGNORECASE | re.ASCII
)


class BaseUrl(NamedTuple):
    """The URL of the page. `host` is in lower case, and `prefix` is "" or a path without a trailing slash."""

    scheme: str
    host: str
    port: int
    prefix: str = ""

    @property
    def origin(self) -> str:
        """The URL's origin, as a browser writes it in the `Origin` header."""
        port = "" if self.port == _DEFAULT_PORTS[self.scheme] else f":{self.port}"
        return f"{self.scheme}://{self.host}{port}"

    def __str__(self) -> str:
        return f"{self.origin}{self.prefix}/"


def parse_public_url(text: str) -> BaseUrl:
    """Parse the value of `--public-url`. Raise `UsageError` if it is invalid or would expose the tokens."""
    match = _URL.fullmatch(text.strip())
    if match is None or not 0 < int(match["port"] or 1) < 65_536:
        raise UsageError(
            f"--public-url: expected a URL such as https://lab.example.com/faultline, without a query, got {text!r}"
        )
    scheme = match["scheme"].lower()
    url = BaseUrl(scheme, match["host"].lower(), int(match["port"] or _DEFAULT_PORTS[scheme]), match["prefix"])
    if scheme == "http" and not is_loopback(url.host):
        raise UsageError(f"--public-url: {url} is not encrypted; use https:// for any host other than localhost")
    return url


def is_loopback(host: str) -> bool:
    """Return whether `host` is "localhost" or a loopback address. Names are never resolved."""
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


class ShareSettings(NamedTuple):
    """The network settings of the sharing server.

    Attributes:
        bind: The IP address to listen on.
        port: The port to listen on, or 0 for any free port.
        certificate: A PEM file with the TLS certificate chain, or None to serve plain HTTP.
        private_key: A PEM file with the private key, or None if `certificate` contains it.
        public_url: The URL at which browsers reach the server, if it differs from the bind address.
    """

    bind: str = LOOPBACK
    port: int = 0
    certificate: Path | None = None
    private_key: Path | None = None
    public_url: BaseUrl | None = None

    @property
    def scheme(self) -> str:
        return "http" if self.certificate is None else "https"

    def validate(self) -> None:
        """Raise `UsageError` if the settings are inconsistent or unsafe."""
        try:
            address = ipaddress.ip_address(self.bind)
        except ValueError:
            raise UsageError(f"--share-bind: expected an IP address such as 127.0.0.1, got {self.bind!r}") from None
        if self.private_key is not None and self.certificate is None:
            raise UsageError("--share-key needs --share-cert")
        if not address.is_loopback and self.certificate is None:
            raise UsageError(
                f"--share-bind {self.bind} needs TLS: add --share-cert and --share-key, "
                "or keep the default address and use an SSH tunnel"
            )
        if address.is_unspecified and self.public_url is None:
            raise UsageError(f"--share-bind {self.bind} needs --public-url, which sets the host name in the links")

    def base_url(self, port: int) -> BaseUrl:
        """Return the URL of the page, for a server that listens on `port`."""
        return self.public_url or BaseUrl(self.scheme, self._bind_host, port)

    def allows_host(self, header: str) -> bool:
        """Return whether a `Host` header names this server. Rejecting other names prevents DNS rebinding.

        The port is ignored, because a tunnel or a proxy may change it.
        """
        host = _host_name(header)
        return self._is_direct(host) or (self.public_url is not None and host == self.public_url.host)

    def allows_origin(self, origin: str, host_header: str) -> bool:
        """Return whether an `Origin` header names this server's page, at its public URL or reached directly."""
        if self.public_url is not None and origin.lower() == self.public_url.origin:
            return True
        return self._is_direct(_host_name(host_header)) and origin.lower() == f"{self.scheme}://{host_header.lower()}"

    def _is_direct(self, host: str) -> bool:
        return is_loopback(host) or host == self._bind_host

    @property
    def _bind_host(self) -> str:
        address = ipaddress.ip_address(self.bind)
        return f"[{address}]" if address.version == 6 else str(address)


def _host_name(header: str) -> str:
    """Return the host of a `Host` header in lower case, or "" if the header is malformed."""
    match = _HOST_HEADER.fullmatch(header)
    return match["host"].lower() if match else ""
