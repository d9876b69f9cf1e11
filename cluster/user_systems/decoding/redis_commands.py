"""The text and shape of a Redis command. The shape is the command's name, its first key, and a script's operation."""

import hashlib
import re
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, cycle
from typing import NamedTuple

from cluster.server_file.passwords import MASK
from cluster.user_systems.decoding.values import format_value, is_secret_name, remove_ids, remove_ids_undecoded

_NAME = re.compile(rb"[A-Za-z][\w.-]{0,40}")
_WITH_SUBCOMMAND = (
    *("ACL", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "DEBUG", "FUNCTION", "MEMORY", "OBJECT", "PUBSUB", "SCRIPT"),
    *("SENTINEL", "SLOWLOG", "XGROUP", "XINFO"),
)
_WITHOUT_KEY = ("AUTH", "ECHO", "HELLO", "MIGRATE", "PING", "SCAN", "SELECT", "WAIT")
# The position of the first key among the arguments, where it is not 0.
_KEY_POSITIONS = {"BITOP": 1, "LMPOP": 1, "ZMPOP": 1, "BLMPOP": 2, "BZMPOP": 2}
# The count of the keys precedes them here too, but their coarse shapes have it in place of the first key.
_WITH_KEY_COUNT = ("MSETEX", "SINTERCARD", "ZDIFF", "ZINTER", "ZINTERCARD", "ZUNION")
# Dramatiq and Qless have one script for everything, and its first argument chooses what it does. Any other word there
# is probably a value, such as the owner of a lock.
_SCRIPT_OPERATION = re.compile(
    r"""(?x) (?:en|de|re)queue|n?ack|fetch|purge|qsize|push|pop|peek|put|take|get|set|add|remove|delete|count
    |acquire|release|extend|renew|heartbeat|complete|fail|retry|cancel"""
)
_SCRIPT_CALL = re.compile(rb"""redis\.p?call\(\s*["'](\w+)""")
_HASH_CHARS = 7  # as Git abbreviates a SHA-1

# The roles of a command's arguments, of which those after the `|` repeat: a key (k), a field (f), a value (v), or an
# option (o) such as an expiry time or a score. A value is a secret if its key or its field is named like one. An
# unknown argument (?) may be a value, and also the field of the next one.
_COMMANDS_BY_LAYOUT = {
    "|k": "DEL UNLINK EXISTS TOUCH MGET WATCH RENAME RENAMENX COPY SDIFF SINTER SUNION SUBSCRIBE UNSUBSCRIBE "
    "BLPOP BRPOP BZPOPMIN BZPOPMAX RPOPLPUSH BRPOPLPUSH LMOVE BLMOVE LMPOP BLMPOP ZMPOP BZMPOP BITOP XREAD XREADGROUP",
    "k|o": "EXPIRE PEXPIRE EXPIREAT PEXPIREAT GETEX INCRBY DECRBY LPOP RPOP SPOP LINDEX LRANGE LTRIM ZRANGE "
    "ZRANGEBYSCORE ZREMRANGEBYSCORE XACK XDEL XRANGE XTRIM XCLAIM XAUTOCLAIM",
    "kv|o": "LPOS",
    "kov|o": "SETEX PSETEX LSET LREM SETRANGE ZINCRBY RESTORE",
    "|kv": "MSET MSETNX",
    "k|v": "LPUSH RPUSH LPUSHX RPUSHX SADD SREM SMISMEMBER ZREM PFADD",
    "k|f": "HGET HMGET HDEL HEXISTS",
    "kf|o": "HINCRBY HINCRBYFLOAT",
    "k|fv": "HSET HMSET HSETNX",
    "kk|v": "SMOVE",
}
_LAYOUTS = {name: layout for layout, names in _COMMANDS_BY_LAYOUT.items() for name in names.split()}
# The words between the key and the first pair.
_XADD_OPTIONS = re.compile(rb"(?i)(?:(?:NOMKSTREAM|KEEPREF|DELREF|ACKED|(?:MAXLEN|MINID|LIMIT)(?: [=~])? \S+) )*\S+")
_ZADD_OPTIONS = re.compile(rb"(?i)(?:(?:NX|XX|GT|LT|CH|INCR) )*")
_COMPARISONS = (b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE")  # the old value or its digest follows these options of `SET`
_FIELD_NAME = re.compile(rb"[\w:.{}/$@-]{1,200}")  # a document is not a name, and its own fields are already masked
_RANDOM_FIELD = re.compile(rb"(?=\D*\d)[\w+/=-]{20,}")  # as in `HSET tokens TOKEN USER`


class Command(NamedTuple):
    """The shapes do not have the `operation` yet. `script_hash` is that of the script that it sends."""

    text: str
    shape: str
    shape_14: str
    coarse_shape: str
    operation: str = ""
    script_hash: str = ""


def describe_command(words: Sequence[bytes]) -> Command:
    if not _NAME.fullmatch(words[0]):
        raise ValueError("invalid command name")
    name, arguments = words[0].decode().upper(), words[1:]
    shown = _hide_credentials(name, _format_by_role(arguments, _list_roles(name, arguments)))
    if not shown or name in _WITHOUT_KEY:
        return Command(" ".join([name, *shown]), name, name, name)
    operation = script_hash = ""
    if name in _WITH_SUBCOMMAND:
        name, shown, keys = f"{name} {shown[0].upper()}", shown[1:], []
        if name.split() == ["SCRIPT", "LOAD"]:
            shown = [_name_script(arguments[-1])]
            script_hash = _hash_script(arguments[-1])
    elif name.startswith(("EVAL", "FCALL")):
        operation = _find_operation(shown)
        if name in ("EVAL", "EVAL_RO"):
            script_hash = _hash_script(arguments[0])
        script = shown[0][:_HASH_CHARS] if "SHA" in name else _name_script(arguments[0]) if "EVAL" in name else shown[0]
        name, shown, keys = f"{name} {script}", shown[2:], shown[2:] if shown[1:2] != ["0"] else []
    elif name.startswith("XREAD"):
        keys = next((shown[index + 1 :] for index, word in enumerate(shown) if word.upper() == "STREAMS"), [])
    else:
        keys = shown[_KEY_POSITIONS.get(name, 0) :]
    shape_14 = coarse_shape = _build_shape(name, keys, remove_ids_undecoded)
    if name in _WITH_KEY_COUNT:
        keys = keys[1:]
        shape_14 = _build_shape(name, keys, remove_ids_undecoded)
    shape = _build_shape(name, keys, remove_ids) if keys and "%" in keys[0] else shape_14
    return Command(" ".join([name, *shown]), shape, shape_14, coarse_shape, operation, script_hash)


def _build_shape(name: str, keys: Sequence[str], remove: Callable[[str], str]) -> str:
    return " ".join([name, *map(remove, keys[:1])])


def _find_operation(shown: Sequence[str]) -> str:
    """`shown` has a script, the count of its keys, the keys, and its arguments."""
    if len(shown) < 2 or not re.fullmatch(r"[0-9]{1,4}", shown[1]):
        return ""
    arguments = shown[2 + int(shown[1]) :]
    return arguments[0] if arguments and _SCRIPT_OPERATION.fullmatch(arguments[0]) else ""


def _hash_script(source: bytes) -> str:
    return hashlib.sha1(source, usedforsecurity=False).hexdigest()[:_HASH_CHARS]


def format_arguments(items: Sequence[bytes], secret_name: str = "") -> list[str]:
    """Format the items of a reply. Each may be the value of the key or field before it."""
    shown: list[str] = []
    previous = ""
    for item in items:
        shown.append(format_value(item, secret_name or previous) or '""')
        previous = _read_name(item)
    return shown


def _read_name(item: bytes) -> str:
    return item.decode() if _FIELD_NAME.fullmatch(item) else ""


def _list_roles(name: str, arguments: Sequence[bytes]) -> Iterator[str]:
    layout = _LAYOUTS.get(name, "k|?")
    if name in _WITH_SUBCOMMAND or name in _WITHOUT_KEY:
        layout = "|?"
    elif name == "XADD":
        layout = f"k{'o' * _count_options(_XADD_OPTIONS, arguments)}|fv"
    elif name == "SET":
        layout = "kv" + "".join("v" if word.upper() in _COMPARISONS else "o" for word in arguments[1:]) + "|o"
    elif name == "MSETEX" and arguments and re.fullmatch(rb"\d{1,4}", arguments[0]):
        layout = f"o{'kv' * int(arguments[0])}|o"
    elif name == "ZADD":
        layout = f"k{'o' * _count_options(_ZADD_OPTIONS, arguments)}|ov"
    elif name.startswith(("EVAL", "FCALL")) and arguments[1:] and re.fullmatch(rb"\d{1,4}", arguments[1]):
        layout = f"oo{'k' * int(arguments[1])}|?"
    first, _, repeated = layout.partition("|")
    return chain(first, cycle(repeated))


def _count_options(pattern: re.Pattern[bytes], arguments: Sequence[bytes]) -> int:
    found = pattern.match(b" ".join(arguments[1:]))
    return len(found[0].split()) if found else 0


def _format_by_role(arguments: Sequence[bytes], roles: Iterator[str]) -> list[str]:
    shown = []
    keys = field = previous_role = ""
    for argument, role in zip(arguments, roles, strict=False):
        is_value = role in "v?" or (role == "f" and _RANDOM_FIELD.fullmatch(argument))
        text = format_value(argument, f"{keys} {field}" if is_value else "")
        shown.append(text or '""')
        if role == "k" and previous_role != "k":  # a script's values belong to all its keys, but MSET's to one
            keys = ""
        if role == "k" and is_secret_name(text):
            keys += f" {text}"
        field = _read_name(argument) if role in "f?" else ""
        previous_role = role
    return shown


def _hide_credentials(name: str, shown: list[str]) -> list[str]:
    if name in ("AUTH", "HELLO", "MIGRATE", "ACL", "SENTINEL"):
        kept = 0 if name == "AUTH" else 1
        return shown[:kept] + [MASK] * (len(shown) > kept)
    return shown


def _name_script(source: bytes) -> str:
    """Name a Lua script by the commands that it calls: `<get,del>`."""
    return f"<{b','.join(dict.fromkeys(_SCRIPT_CALL.findall(source.lower()))).decode() or 'script'}>"
