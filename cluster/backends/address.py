"""Addresses of servers that are somebody else's, as people write them: `scheme://USER:PASSWORD@HOST:PORT?option=value`.

Law 1: what is not understood is refused with the right form; nothing in an address is guessed at or passed over.
Law 2: a password is in `Address.url`, for the process that connects, and nowhere else: `where` has none, and no refusal repeats more of a
text than its scheme, its host and the names of its options.
Law 3: an address that was read, written with `url` and read again is the same one.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import parse_qsl, quote, unquote, urlencode

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError

# For TLS: the certificate of the authority, our own, and its key. `etcdctl` and `redis-cli` call them so; mosquitto says `cafile`.
TLS_FILES = {"cacert": "cacert", "cert": "cert", "key": "key", "cafile": "cacert", "ca": "cacert"}
_QUOTES = "\"'`“”‘’„«»\u200b\ufeff"
_BETWEEN_URLS = re.compile(r",\s*(?=[A-Za-z][A-Za-z0-9+.-]*://)")
_URL = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*)://([^/?#]*)([^?#]*)(?:\?([^#]*))?(#.*)?\Z", re.DOTALL)
_HOST_PORT = re.compile(r"(?:\[([0-9A-Fa-f:.]+(?:%\w+)?)\]|([^:\[\]\s]*))(?::(.*))?\Z", re.DOTALL)
_ENCODING_ADVICE = "percent-encode @ : / ? # % and commas in a password as %40 %3A %2F %3F %23 %25 %2C"


class AddressForm(msgspec.Struct, frozen=True):
    """How servers of one kind are named. `what`: the kind, in words.

    `files` and `options`: names that people write after the `?` -> the one that is passed on. Files are for `secure` alone.
    `also`: other schemes -> the ones that they mean here. `socket`: the scheme of a Unix socket. `numbered`: `/3` is a database.
    """

    what: str
    plain: str
    secure: str
    port: int
    secure_port: int
    files: dict[str, str]
    options: dict[str, str] = {}
    also: dict[str, str] = {}
    socket: str = ""
    numbered: bool = False

    @property
    def schemes(self) -> tuple[str, ...]:
        return tuple(filter(None, (self.plain, self.secure, self.socket)))

    def __str__(self) -> str:
        return f"{self.plain}://HOST:{self.port}"


class Address(msgspec.Struct, frozen=True):
    """One server. `path`: "/3", a database of Redis, or where a Unix socket is. `user` and `password` are decoded."""

    scheme: str
    host: str = ""
    port: int = 0
    user: str = ""
    password: str = ""
    path: str = ""
    options: dict[str, str] = {}

    @property
    def where(self) -> str:
        """For people, and for logs."""
        return f"{f'[{self.host}]' if ':' in self.host else self.host}:{self.port}" if self.host else self.path

    @property
    def url(self) -> str:
        name = quote(self.user, safe="") + (f":{quote(self.password, safe='')}" if self.password else "")
        server = f"{name}@" * bool(name) + self.where * bool(self.host)
        return f"{self.scheme}://{server}{quote(self.path)}{f'?{urlencode(self.options)}' if self.options else ''}"


def read(form: AddressForm, text: str) -> tuple[Address, ...]:
    """One or more servers with commas between them; what stands before and after the hosts of a URL is said once for all of them.

    Raises `UsageError` with what is wrong and the right form.
    """
    return tuple(
        address
        for part in _BETWEEN_URLS.split(_without_quotes(text))
        for address in _addresses_in(form, _without_quotes(part))
    )


def _without_quotes(text: str) -> str:
    """Without the quotes and the space that were copied with it."""
    return text.strip().strip(_QUOTES).strip()


def _addresses_in(form: AddressForm, text: str) -> Iterator[Address]:
    match = _URL.match(text)
    if match is None:
        raise UsageError(f"expected a URL such as {form}{_suggested_url(form, text)}")
    scheme, server, path, query, fragment = match.groups()
    scheme = form.also.get(scheme.lower(), scheme.lower())
    if scheme not in form.schemes:
        raise UsageError(f"unsupported scheme {scheme}:// for {form.what}: expected {form}")
    if fragment or (scheme != form.socket and "@" in path):
        raise UsageError(f"{_ENCODING_ADVICE}: expected {form}")
    user, password, hosts = _credentials(form, server)
    common = Address(scheme, user=user, password=password, options=_options(form, scheme, query or ""))
    if scheme == form.socket:
        if hosts or len(path) < 2:
            raise UsageError(f"expected {form.socket}:///PATH/OF/THE/SOCKET, with three slashes")
        yield msgspec.structs.replace(common, path=unquote(path))
        return
    common = msgspec.structs.replace(common, path=_database(form, path))
    for host in hosts.split(","):
        yield _with_host_and_port(form, common, host.strip(), guarded="@" in server)


def _suggested_url(form: AddressForm, text: str) -> str:
    """The likely form of a text that is no URL: a host alone, or a scheme with a slash or the colon lost."""
    if "@" in text:
        return ""  # a part of it is a password
    named = re.sub(
        rf"\A(?:{'|'.join((*form.schemes, *form.also))})(?:[:;]/?|[:;]?//)(?!/)", "", text, flags=re.IGNORECASE
    )
    bare = text if named.isdecimal() else named  # `redis:6379` is a host that is called so
    host = _HOST_PORT.match(bare)
    there = host is not None and (host[1] or host[2]) and re.fullmatch(r"[\w.:\[\]-]+(?:/\d+)?", bare)
    return f" (did you mean {form.plain}://{bare}?)" if there else ""


def _credentials(form: AddressForm, server: str) -> tuple[str, str, str]:
    """User, password, and what follows them."""
    before, at, hosts = server.rpartition("@")
    if "@" in before and "," in before:
        raise UsageError(f"give the user and password once, before the first host; {_ENCODING_ADVICE}: expected {form}")
    user, _, password = before.partition(":")
    if at and not before.strip(":"):
        raise UsageError(f"missing user and password before the @: expected {form}")
    return unquote(user), unquote(password), hosts


def _with_host_and_port(form: AddressForm, common: Address, text: str, *, guarded: bool) -> Address:
    """With the host and the port that `text` is. `guarded`: nothing of a password can be in it."""
    if text.count(":") > 1 and not text.startswith("["):
        raise UsageError(f"an IPv6 address needs brackets: expected {form.plain}://[::1]:{form.port}")
    match = _HOST_PORT.match(text)
    host = (match[1] or match[2]) if match is not None else ""
    if match is None or not host:
        raise UsageError(f"missing host: expected {form}")
    port = match[3]
    if port is None:
        port = str(form.secure_port if common.scheme == form.secure else form.port)
    if not port:
        raise UsageError(f"missing port after {host}: expected {form}")
    if not (port.isascii() and port.isdecimal() and 0 < int(port) < 65_536):
        hint = f"invalid port {port!r}" if guarded else f"invalid port after {host} ({_ENCODING_ADVICE})"
        raise UsageError(f"{hint}: expected {form}")
    return msgspec.structs.replace(common, host=host.lower(), port=int(port))


def _database(form: AddressForm, path: str) -> str:
    number = path.strip("/")
    if not number:
        return ""
    if form.numbered and number.isascii() and number.isdecimal():
        return f"/{int(number)}"
    if form.numbered:
        raise UsageError(f"invalid database number after the /: expected {form}/0")
    raise UsageError(f"unexpected path in the URL of {form.what}: expected {form}")


def _options(form: AddressForm, scheme: str, query: str) -> dict[str, str]:
    names = {**form.files, **form.options}
    found = {}
    for name, value in parse_qsl(query, keep_blank_values=True):
        known = names.get(name.lower())
        if known is None:
            if "@" in query:  # the end of a password with a question mark in it, perhaps
                raise UsageError(f"{_ENCODING_ADVICE}: expected {form}")
            raise UsageError(f"unknown option {name!r}{did_you_mean(name, names)}: expected {', '.join(names)}")
        found[known] = _file(form, scheme, name, value) if name.lower() in form.files else value
    return found


def _file(form: AddressForm, scheme: str, name: str, value: str) -> str:
    """Its absolute path: processes of a run live elsewhere."""
    if scheme != form.secure:
        raise UsageError(f"{name} requires TLS: expected {form.secure}://HOST:{form.secure_port}?{name}=FILE")
    path = Path(value)
    with suppress(RuntimeError):  # `~` of nobody: there is no such file, either
        path = path.expanduser()
    path = path.absolute()
    if not path.is_file():
        raise UsageError(f"{name}: file not found: {path}")
    return str(path)


ETCD = AddressForm("etcd", "etcd", "etcds", 2379, 2379, TLS_FILES, also={"http": "etcd", "https": "etcds"})
REDIS = AddressForm(
    "Redis",
    "redis",
    "rediss",
    6379,
    6379,
    {  # as redis-py names them: it reads the address itself
        "cacert": "ssl_ca_certs",
        "cert": "ssl_certfile",
        "key": "ssl_keyfile",
        "cafile": "ssl_ca_certs",
        "ca": "ssl_ca_certs",
        "ssl_ca_certs": "ssl_ca_certs",
        "ssl_certfile": "ssl_certfile",
        "ssl_keyfile": "ssl_keyfile",
    },
    socket="unix",
    numbered=True,
    options={name: name for name in ("db", "username", "password", "ssl_cert_reqs", "ssl_check_hostname")},
)
MQTT = AddressForm("MQTT", "mqtt", "mqtts", 1883, 8883, TLS_FILES)
