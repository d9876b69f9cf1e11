"""Takes the inventory of Redis or etcd. `listers.sh` calls `main` without the site packages, to start quickly."""

import hashlib
import json
import re
import sys
import time
from collections.abc import Iterator, Sequence
from http.client import HTTPException
from itertools import batched, islice
from typing import Any

from scenarios.drill.servers.comparison import store_lister
from scenarios.drill.servers.comparison.store_lister import Redis, Refused

Entry = tuple[str, bytes, bytes]  # a key, the name of an element within it, and the content

STRING_MARK = "="  # begins the key field of an item that is a whole key
_BATCH_KEYS = 1_000  # a larger batch would hold up the application's requests
_PREFIX = re.compile(r"(?:/?[A-Za-z_{}.-]{1,24}[:/]){1,2}|[^:/\d]*[:/]|\D*(?=\d)")


def name_collection(key: str) -> str:
    """Leave out the IDs: `cache:price:7` is in `keys cache:price:*`, and `job-17` in `keys job-*`."""
    prefix = _PREFIX.match(key)
    return store_lister.escape(f"keys {prefix[0]}*" if prefix else f"key {key}")


def hash_key(key: str) -> str:
    return STRING_MARK + _hash(key.encode())


def hash_string(value: str) -> str:
    return _hash(value.encode())


def _hash(data: bytes) -> str:
    return hashlib.blake2b(data, digest_size=8).hexdigest()


def _split_value(kind: bytes, value: Any) -> Iterator[tuple[bytes, bytes]]:
    """Yield the name and the content of each element. A list's elements are known only by their content."""
    if kind in (b"list", b"set"):
        yield from ((b"." + element, element) for element in value)
    elif kind == b"zset":  # a job keeps its content when it moves between a list and a schedule
        yield from ((b"." + member, member) for member in value[::2])
    elif kind == b"hash":
        yield from ((b"." + field, b"%s=%s" % (field, text)) for field, text in batched(value, 2, strict=True))
    elif kind == b"stream":
        yield from ((b"." + entry_id, repr(fields).encode()) for entry_id, fields in value)
    elif value is not None:
        yield b"", store_lister.normalize(kind, value)


def _read_redis(port: str, ignored: str = "", expendable: str = "") -> Iterator[Entry]:
    redis = Redis(port)
    skipped = re.compile(f"(?:{ignored})|(?:{expendable})")
    for _, names in store_lister.scan_databases(redis, _BATCH_KEYS):
        kept = (name for name in names if not skipped.fullmatch(store_lister.decode(name)))
        for batch in batched(kept, _BATCH_KEYS, strict=False):
            for key, kind, value, ttl in store_lister.read_values(redis, batch):
                if ttl == b"-1":  # a key that expires is gone in any case
                    yield from ((store_lister.decode(key), *element) for element in _split_value(kind, value))


def _read_etcd(port: str, ignored: str = "", expendable: str = "") -> Iterator[Entry]:
    for key, value, has_lease in store_lister.read_etcd_keys(port, f"(?:{ignored})|(?:{expendable})"):
        if not has_lease:
            yield key, b"", value


def _write_items(entries: Iterator[Entry], path: str) -> None:
    with open(path, "w", encoding="utf-8") as file:
        for key, element, content in entries:
            identity = _hash(key.encode() + element) if element else hash_key(key)
            file.write(f"{name_collection(key)}\t{identity}\t{_hash(content)}\n")


def _list_commands(rules: Sequence[str], categories: dict[str, set[str]]) -> set[str]:
    """Apply a user's rules, such as `+@all -keys`, in their order."""
    allowed: set[str] = set()
    for rule in rules:
        sign, name = rule[0], rule[1:]
        if sign not in "+-":
            continue
        named = categories.get(name) or {each for each in categories["@all"] if name in (each, each.partition("|")[0])}
        allowed = allowed | named if sign == "+" else allowed - named
    return allowed


def _read_redis_rights(port: str, server: str) -> dict[str, Any]:
    redis = Redis(port)
    users, names = redis.call_all([("ACL", "LIST"), ("ACL", "CAT")])
    members = redis.call_all([("ACL", "CAT", name) for name in names])
    categories = {f"@{name.decode()}": set(map(bytes.decode, each)) for name, each in zip(names, members, strict=True)}
    categories["@all"] = set().union(*categories.values())
    logins = []
    rights = []
    for user in users:
        _, name, *words = store_lister.decode(user).split()
        rules = [word.strip("()") for word in words]  # a selector adds to the user's rights
        if "on" not in rules:
            continue
        login = f"{server} user {name}"
        logins.append(login)
        if "nopass" in rules:
            rights.append((login, "", "access without a password"))
        rights += [(login, "", command.upper()) for command in sorted(_list_commands(rules, categories))]
        rights += [(login, "keys", rule.partition("~")[2]) for rule in rules if rule.startswith(("~", "%"))]
    has_aof = b"aof_enabled:1" in redis.call("INFO", "persistence")
    return {"logins": logins, "objects": ["keys"], "rights": rights, "has_aof": has_aof}


def main(path: str, items_max: str, subject: str, port: str, *arguments: str) -> None:
    """Write the items to `path`, and print an `inventory.Part`."""
    part: dict[str, Any] = {"port": int(port), "began_s": time.time()}
    try:
        if subject == "redis_rights":
            part |= _read_redis_rights(port, *arguments)
        else:
            read = _read_redis if subject == "redis_keys" else _read_etcd
            _write_items(islice(read(port, *arguments), int(items_max) + 1), path)
    except (OSError, Refused, HTTPException) as error:
        sys.exit(f"port {port}: {getattr(error, 'strerror', None) or error}")
    json.dump(part | {"ended_s": time.time()}, sys.stdout)
