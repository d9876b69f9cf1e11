"""Parses and formats the URLs of external servers: `scheme://USER:PASSWORD@HOST:PORT?option=value`.

Invariants:
- Invalid input is rejected with the expected format. No part of a URL is guessed or ignored.
- Only `Address.url` includes the password. Display text omits it, and errors avoid quoting input that may be part of
  a password.
- Parsing `Address.url` returns an equal address.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import parse_qsl, quote, unquote, urlencode

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError

# Maps each accepted spelling of a TLS option to "cacert" (CA certificate), "cert" (client certificate) or "key" (client
# key). These three are the names that `etcdctl` and `redis-cli` use; mosquitto uses `cafile`.
TLS_FILE_OPTIONS = {"cacert": "cacert", "cert": "cert", "key": "key", "cafile": "cacert", "ca": "cacert"}
_QUOTES = "\"'`“”‘’„«»\u200b\ufeff"
_URL_SEPARATOR = re.compile(r",\s*(?=[A-Za-z][A-Za-z0-9+.-]*://)")
_URL = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*)://([^/?#]*)([^?#]*)(?:\?([^#]*))?(#.*)?\Z", re.DOTALL)
_HOST_PORT = re.compile(r"(?:\[([0-9A-Fa-f:.]+(?:%\w+)?)\]|([^:\[\]\s]*))(?::(.*))?\Z", re.DOTALL)
_ENCODING_ADVICE = "in a password, percent-encode @ : / ? # % and commas as %40 %3A %2F %3F %23 %25 %2C"


class UrlFormat(msgspec.Struct, frozen=True):
    """The URL format of one kind of server.

    Attributes:
        display_name: The name of the server kind in messages.
        plain_scheme: The scheme without TLS.
        tls_scheme: The scheme with TLS.
        port: The default port without TLS.
        tls_port: The default port with TLS.
        file_options: Maps the query options that name a TLS file to their canonical names. These options require TLS.
        options: Maps all other accepted query options to their canonical names.
        scheme_aliases: Maps alias schemes to canonical ones.
        socket_scheme: The scheme for Unix sockets, or "" if they are not supported.
        has_databases: Whether a path such as `/3` selects a database.
    """

    display_name: str
    plain_scheme: str
    tls_scheme: str
    port: int
    tls_port: int
    file_options: dict[str, str]
    options: dict[str, str] = {}
    scheme_aliases: dict[str, str] = {}
    socket_scheme: str = ""
    has_databases: bool = False

    @property
    def schemes(self) -> tuple[str, ...]:
        return tuple(filter(None, (self.plain_scheme, self.tls_scheme, self.socket_scheme)))

    def __str__(self) -> str:
        return f"{self.plain_scheme}://HOST:{self.port}"


class Address(msgspec.Struct, frozen=True):
    """A parsed server URL.

    `path` is a Redis database such as "/3", or a Unix socket path. `user` and `password` are percent-decoded.
    """

    scheme: str
    host: str = ""
    port: int = 0
    user: str = ""
    password: str = ""
    path: str = ""
    options: dict[str, str] = {}

    @property
    def endpoint(self) -> str:
        """HOST:PORT or the socket path, without credentials, for messages and logs."""
        if not self.host:
            return self.path
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}"

    @property
    def url(self) -> str:
        """The complete URL, including the password."""
        userinfo = quote(self.user, safe="") + (f":{quote(self.password, safe='')}" if self.password else "")
        credentials = f"{userinfo}@" if userinfo else ""
        server = self.endpoint if self.host else ""
        query = f"?{urlencode(self.options)}" if self.options else ""
        return f"{self.scheme}://{credentials}{server}{quote(self.path)}{query}"


def parse_urls(url_format: UrlFormat, text: str) -> tuple[Address, ...]:
    """Parse comma-separated URLs. A URL may list several hosts, which share its scheme, credentials and options.

    Raise `UsageError` with the problem and the expected format.
    """
    return tuple(
        address
        for part in _URL_SEPARATOR.split(_strip_quotes(text))
        for address in _parse_url(url_format, _strip_quotes(part))
    )


def _strip_quotes(text: str) -> str:
    """Strip the surrounding quotes and whitespace that pasted text often has."""
    return text.strip().strip(_QUOTES).strip()


def _parse_url(url_format: UrlFormat, text: str) -> Iterator[Address]:
    match = _URL.match(text)
    if match is None:
        raise UsageError(f"expected a URL such as {url_format}{_suggest_url(url_format, text)}")
    scheme, server, path, query, fragment = match.groups()
    scheme = url_format.scheme_aliases.get(scheme.lower(), scheme.lower())
    if scheme not in url_format.schemes:
        raise UsageError(f"unsupported scheme {scheme}:// for {url_format.display_name}: expected {url_format}")
    if fragment or (scheme != url_format.socket_scheme and "@" in path):
        raise UsageError(f"invalid URL ({_ENCODING_ADVICE}): expected {url_format}")
    user, password, hosts = _split_credentials(url_format, server)
    common = Address(scheme, user=user, password=password, options=_parse_options(url_format, scheme, query or ""))
    if scheme == url_format.socket_scheme:
        if hosts or len(path) < 2:
            raise UsageError(f"expected {url_format.socket_scheme}:///PATH/OF/THE/SOCKET, with three slashes")
        yield msgspec.structs.replace(common, path=unquote(path))
        return
    common = msgspec.structs.replace(common, path=_parse_database(url_format, path))
    for host in hosts.split(","):
        yield _with_host_and_port(url_format, common, host.strip(), safe_to_quote="@" in server)


def _suggest_url(url_format: UrlFormat, text: str) -> str:
    """Return a "did you mean" hint for a bare host or a mistyped `://`, or "" if there is no safe suggestion."""
    if "@" in text:
        return ""  # the text may contain a password
    without_scheme = re.sub(
        rf"\A(?:{'|'.join((*url_format.schemes, *url_format.scheme_aliases))})(?:[:;]/?|[:;]?//)(?!/)",
        "",
        text,
        flags=re.IGNORECASE,
    )
    bare = text if without_scheme.isdecimal() else without_scheme  # in `redis:6379`, "redis" is a host name
    host = _HOST_PORT.match(bare)
    is_host = host is not None and (host[1] or host[2]) and re.fullmatch(r"[\w.:\[\]-]+(?:/\d+)?", bare)
    return f" (did you mean {url_format.plain_scheme}://{bare}?)" if is_host else ""


def _split_credentials(url_format: UrlFormat, authority: str) -> tuple[str, str, str]:
    """Split the authority part of a URL into `(user, password, hosts)`."""
    userinfo, at, hosts = authority.rpartition("@")
    if "@" in userinfo and "," in userinfo:
        raise UsageError(
            f"specify the credentials only once, before the first host ({_ENCODING_ADVICE}): expected {url_format}"
        )
    user, _, password = userinfo.partition(":")
    if at and not userinfo.strip(":"):
        raise UsageError(f"missing user and password before the @: expected {url_format}")
    return unquote(user), unquote(password), hosts


def _with_host_and_port(url_format: UrlFormat, shared: Address, text: str, *, safe_to_quote: bool) -> Address:
    """Parse `text` as HOST[:PORT], and return a copy of `shared` with that host and port.

    `shared` holds what the hosts of one URL share: the scheme, credentials, database and options.
    `safe_to_quote` means that `text` cannot be part of a password, so an error message may quote it.
    """
    if text.count(":") > 1 and not text.startswith("["):
        raise UsageError(
            f"an IPv6 address needs brackets: expected {url_format.plain_scheme}://[::1]:{url_format.port}"
        )
    match = _HOST_PORT.match(text)
    host = (match[1] or match[2]) if match is not None else ""
    if match is None or not host:
        raise UsageError(f"missing host: expected {url_format}")
    port = match[3]
    if port is None:
        port = str(url_format.tls_port if shared.scheme == url_format.tls_scheme else url_format.port)
    if not port:
        raise UsageError(f"missing port after {host}: expected {url_format}")
    if not (port.isascii() and port.isdecimal() and 0 < int(port) < 65_536):
        hint = f"invalid port {port!r}" if safe_to_quote else f"invalid port after {host} ({_ENCODING_ADVICE})"
        raise UsageError(f"{hint}: expected {url_format}")
    return msgspec.structs.replace(shared, host=host.lower(), port=int(port))


def _parse_database(url_format: UrlFormat, path: str) -> str:
    """Parse a URL's path into a database such as "/3", or "" if the path is empty."""
    number = path.strip("/")
    if not number:
        return ""
    if url_format.has_databases and number.isascii() and number.isdecimal():
        return f"/{int(number)}"
    if url_format.has_databases:
        raise UsageError(f"invalid database number after the /: expected {url_format}/0")
    raise UsageError(f"unexpected path in the URL of {url_format.display_name}: expected {url_format}")


def _parse_options(url_format: UrlFormat, scheme: str, query: str) -> dict[str, str]:
    """Parse a URL's query into options under their canonical names."""
    names = {**url_format.file_options, **url_format.options}
    found = {}
    for name, value in parse_qsl(query, keep_blank_values=True):
        canonical = names.get(name.lower())
        if canonical is None:
            if "@" in query:  # probably the rest of a password that contains a question mark
                raise UsageError(f"invalid URL ({_ENCODING_ADVICE}): expected {url_format}")
            raise UsageError(f"unknown option {name!r}{did_you_mean(name, names)}: expected {', '.join(names)}")
        found[canonical] = (
            _check_tls_file(url_format, scheme, name, value) if name.lower() in url_format.file_options else value
        )
    return found


def _check_tls_file(url_format: UrlFormat, scheme: str, name: str, value: str) -> str:
    """Validate a TLS file option. Return an absolute path, because child processes use another working directory."""
    if scheme != url_format.tls_scheme:
        raise UsageError(
            f"{name} requires TLS: expected {url_format.tls_scheme}://HOST:{url_format.tls_port}?{name}=FILE"
        )
    path = Path(value)
    with suppress(RuntimeError):  # `~` with an unknown user; reported below as a missing file
        path = path.expanduser()
    path = path.absolute()
    if not path.is_file():
        raise UsageError(f"{name}: file not found: {path}")
    return str(path)


ETCD = UrlFormat(
    "etcd", "etcd", "etcds", 2379, 2379, TLS_FILE_OPTIONS, scheme_aliases={"http": "etcd", "https": "etcds"}
)
REDIS = UrlFormat(
    "Redis",
    "redis",
    "rediss",
    6379,
    6379,
    {  # redis-py's option names, because it parses the URL itself
        "cacert": "ssl_ca_certs",
        "cert": "ssl_certfile",
        "key": "ssl_keyfile",
        "cafile": "ssl_ca_certs",
        "ca": "ssl_ca_certs",
        "ssl_ca_certs": "ssl_ca_certs",
        "ssl_certfile": "ssl_certfile",
        "ssl_keyfile": "ssl_keyfile",
    },
    socket_scheme="unix",
    has_databases=True,
    options={name: name for name in ("db", "username", "password", "ssl_cert_reqs", "ssl_check_hostname")},
)
MQTT = UrlFormat("MQTT", "mqtt", "mqtts", 1883, 8883, TLS_FILE_OPTIONS)
