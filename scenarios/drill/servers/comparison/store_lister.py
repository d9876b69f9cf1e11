"""Lists the state of Redis or etcd on 127.0.0.1: python -IS store_lister.py LISTER ARGUMENT... (see `listers.sh`)

It speaks their protocols itself and imports only the standard library, so that it starts quickly and can tell binary
values apart. No request of it writes or needs a quorum, except for those of `etcd_users`.
"""

import base64
import hashlib
import http.client
import json
import os
import re
import socket
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

Line = tuple[str, str, str]  # the name, the value and the hidden part

_TIMEOUT_S = 5.0
_ORDER = re.compile(r"order-\d+(-\d+)?")  # the ledger covers these
_SCAN_COUNT = 20_000
# A failover changes `replicaof`. The others are second names of settings.
_OMITTED_SETTING = re.compile(r"replicaof|.*(slave|ziplist).*|lua-time-limit|primary(auth|user)")
# The output of DUMP depends on a value's encoding and on the order of a hash table, and a restart changes both. So it
# is used only for the types of modules.
_READ_COMMANDS = {
    b"string": ("GET",),
    b"list": ("LRANGE", "0", "-1"),
    b"set": ("SMEMBERS",),
    b"hash": ("HGETALL",),
    b"zset": ("ZRANGE", "0", "-1", "WITHSCORES"),
    b"stream": ("XRANGE", "-", "+"),
}
_GROUP_FIELDS = (b"name", b"pending", b"last-delivered-id")  # a restart can forget the others, such as idle consumers


class Refused(Exception):
    """The server responded with an error."""


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def decode(data: bytes) -> str:
    return data.decode(errors="backslashreplace")


def group_keys(keys: Iterable[tuple[str, bytes, bool]], suffix: str = "") -> Iterator[Line]:
    """Group the keys, each with its value and whether it expires, so that no ID in a key's name is shown.

    `session:4f9a:cart` is in `session:*`, `/feeds/catalog/17` in `/feeds/catalog/*`, and `job-17` in `job-*`.
    """
    groups: dict[str, list[tuple[str, str, bool]]] = {}
    for key, value, expires in keys:
        prefix = re.match(r"[^:/\d]*:|[^:\d]*/|\D*(?=\d)", key)
        groups.setdefault(f"{prefix[0]}*" if prefix else key, []).append((key, _hash(value), expires))
    for name, members in sorted(groups.items()):
        text = f"{len(members)} key{'' if len(members) == 1 else 's'}"
        if expiring := sum(expires for _, _, expires in members):
            text += f", {expiring} expiring"
        yield f"keys {name}{suffix}", text, _hash(repr(sorted(members)).encode())


class Redis:
    def __init__(self, port: str, *, timeout_s: float = _TIMEOUT_S, logs_in: bool = True) -> None:
        self._socket = socket.create_connection(("127.0.0.1", int(port)), timeout_s)
        self._replies = self._socket.makefile("rb")
        if logs_in and (password := os.environ.get("REDISCLI_AUTH")):
            self.call("AUTH", password)

    def close(self) -> None:
        self._replies.close()
        self._socket.close()

    def call(self, *words: str | bytes) -> Any:
        return self.call_all([words])[0]

    def call_all(self, commands: Sequence[Sequence[str | bytes]]) -> list[Any]:
        """Pipeline the commands, because a blocked server can take a second for each round trip."""
        request = bytearray()
        for words in commands:
            request += b"*%d\r\n" % len(words)
            for word in words:
                data = word.encode() if isinstance(word, str) else word
                request += b"$%d\r\n%s\r\n" % (len(data), data)
        self._socket.sendall(request)
        return [self._read() for _ in commands]

    def _read(self) -> Any:
        line = self._replies.readline()
        kind, text = line[:1], line[1:-2]
        if kind in (b"-", b""):
            raise Refused(decode(text) or "the connection was closed")
        if kind == b"*":
            return [self._read() for _ in range(int(text))]
        if kind == b"$":
            return None if text == b"-1" else self._replies.read(int(text) + 2)[:-2]
        return text

    def scan(self, count: int) -> set[bytes]:
        cursor, keys = self.call("SCAN", "0", "COUNT", str(count))
        while cursor != b"0":
            cursor, more = self.call("SCAN", cursor, "COUNT", str(count))
            keys += more
        return set(keys)


def normalize(kind: bytes, value: Any) -> Any:
    """Return a form of a value that is the same for the same content."""
    if kind == b"set":
        return sorted(value)
    if kind == b"hash":
        return sorted(zip(value[::2], value[1::2], strict=True))
    if kind == b"zset":
        return value[::2], [float(score) for score in value[1::2]]
    if kind == b"string" and value and value.startswith(b"HYLL"):
        return value[:8] + value[16:]  # PFCOUNT, which is a read, caches its result in a HyperLogLog's header
    return value


def _read_groups(redis: Redis, stream: bytes) -> list[list[bytes]]:
    groups = [dict(zip(fields[::2], fields[1::2], strict=True)) for fields in redis.call("XINFO", "GROUPS", stream)]
    return [[group[field] for field in _GROUP_FIELDS] for group in groups]


def read_values(redis: Redis, names: Sequence[bytes]) -> Iterator[tuple[bytes, bytes, Any, bytes]]:
    """Return each key with its type, its value and its TTL."""
    kinds = redis.call_all([("TYPE", key) for key in names])
    commands: list[Sequence[str | bytes]] = []
    for key, kind in zip(names, kinds, strict=True):
        # A list that is empty for a moment has no type, and may have elements again before it is read.
        command, *arguments = ("EXISTS",) if kind == b"none" else _READ_COMMANDS.get(kind, ("DUMP",))
        commands += [(command, key, *arguments), ("TTL", key)]
    replies = redis.call_all(commands)
    found = zip(names, kinds, replies[::2], replies[1::2], strict=True)
    return (entry for entry in found if entry[1] != b"none" and entry[3] != b"-2")  # the others are gone by now


def _read_keys(redis: Redis, names: Sequence[bytes]) -> Iterator[tuple[str, bytes, bool]]:
    for key, kind, value, ttl in read_values(redis, names):
        content = [kind, normalize(kind, value)]
        if kind == b"stream":
            content.append(_read_groups(redis, key))
        yield decode(key), repr(content).encode(), ttl != b"-1"


def scan_databases(redis: Redis, count: int) -> Iterator[tuple[str, list[bytes]]]:
    """Select each database in turn, and yield its number and its keys, without the orders."""
    for database in re.findall(r"^db(\d+):", decode(redis.call("INFO", "keyspace")), re.MULTILINE):
        redis.call("SELECT", database)
        yield database, [key for key in redis.scan(count) if database != "0" or not _ORDER.fullmatch(decode(key))]


def list_redis_keys(port: str, ignored: str = "") -> Iterator[Line]:
    redis = Redis(port)
    for database, keys in scan_databases(redis, _SCAN_COUNT):
        names = [key for key in keys if not re.fullmatch(ignored, decode(key))]
        yield from group_keys(_read_keys(redis, names), "" if database == "0" else f" in database {database}")


def list_redis_settings(port: str, server: str) -> Iterator[Line]:
    settings, users = Redis(port).call_all([("CONFIG", "GET", "*"), ("ACL", "LIST")])
    for name, value in sorted(zip(map(decode, settings[::2]), map(decode, settings[1::2]), strict=True)):
        if not _OMITTED_SETTING.fullmatch(name):
            yield f"{server} setting {name}", value, ""
    for user in users:
        _, name, *rules = decode(user).split()
        hashes = [rule for rule in rules if rule.startswith("#")]
        # A restart can reorder the rules, and add this one.
        shown = sorted(rule for rule in rules if rule not in hashes and rule != "sanitize-payload")
        yield f"{server} user {name}", " ".join(shown), " ".join(sorted(hashes))


def _call_etcd(port: str, path: str, **request: object) -> Any:
    connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=_TIMEOUT_S)
    connection.request("POST", f"/v3/{path}", json.dumps(request))
    response = connection.getresponse()
    if response.status != http.HTTPStatus.OK:
        message = re.search(r'"message":\s*"([^"]*)', decode(response.read()))
        raise Refused(message[1] if message else response.reason)
    return json.load(response)


def read_etcd_keys(port: str, ignored: str) -> Iterator[tuple[str, bytes, bool]]:
    """Yield each key with its value, and whether it has a lease."""
    everything = base64.b64encode(b"\0").decode()
    for entry in _call_etcd(port, "kv/range", key=everything, range_end=everything, serializable=True).get("kvs", ()):
        name = decode(base64.b64decode(entry["key"]))
        if not _ORDER.fullmatch(name) and not re.fullmatch(ignored, name):
            yield name, entry.get("value", "").encode(), "lease" in entry


def list_etcd_keys(port: str, ignored: str = "") -> Iterator[Line]:
    yield from group_keys(read_etcd_keys(port, ignored))


def list_etcd_members(port: str) -> Iterator[Line]:
    for member in _call_etcd(port, "cluster/member/list")["members"]:
        role = "learner" if member.get("isLearner") else "voter"
        yield f"member {member.get('name', 'that never started')}", f"{role} at {' '.join(member['peerURLs'])}", ""


def list_etcd_users(port: str) -> Iterator[Line]:
    for user in _call_etcd(port, "auth/user/list").get("users", ()):
        roles = _call_etcd(port, "auth/user/get", name=user).get("roles", ())
        yield f"etcd user {user}", f"roles: {' '.join(roles) or 'none'}", ""
    for role in _call_etcd(port, "auth/role/list").get("roles", ()):
        permissions = _call_etcd(port, "auth/role/get", role=role).get("perm", ())
        yield f"etcd role {role}", f"permissions: {len(permissions)}", json.dumps(permissions)


def escape(text: str) -> str:
    if text.isprintable():
        return text
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)


def main(lister: str, *arguments: str) -> None:
    """Print all lines or none, so that a listing can try one server after another."""
    listers: dict[str, Any] = {
        "redis_keys": list_redis_keys,
        "redis_settings": list_redis_settings,
        "etcd_keys": list_etcd_keys,
        "etcd_members": list_etcd_members,
        "etcd_users": list_etcd_users,
    }
    try:
        lines = list(listers[lister](*arguments))
    except (OSError, Refused, http.client.HTTPException) as error:
        sys.exit(f"port {arguments[0]}: {getattr(error, 'strerror', None) or error}")
    sys.stdout.buffer.writelines("\t".join(map(escape, line)).encode() + b"\n" for line in lines)


if __name__ == "__main__":
    main(*sys.argv[1:])
