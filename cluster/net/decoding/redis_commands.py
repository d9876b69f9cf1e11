"""The text and shape of a Redis command. The shape is the command's name and its first key."""

from __future__ import annotations

import re
from collections.abc import Sequence

from cluster.net.decoding.values import format_value, remove_ids
from cluster.server_file.passwords import MASK

_NAME = re.compile(rb"[A-Za-z][\w.-]{0,40}")
_WITH_SUBCOMMAND = (
    *("ACL", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "DEBUG", "FUNCTION", "MEMORY", "OBJECT", "PUBSUB", "SCRIPT"),
    *("SENTINEL", "SLOWLOG", "XGROUP", "XINFO"),
)
_WITHOUT_KEY = ("AUTH", "ECHO", "HELLO", "MIGRATE", "PING", "SCAN", "SELECT", "WAIT")
# The position of the first key among the arguments, where it is not 0.
_KEY_POSITIONS = {"BITOP": 1, "LMPOP": 1, "ZMPOP": 1, "BLMPOP": 2, "BZMPOP": 2}
_SCRIPT_CALL = re.compile(rb"""redis\.p?call\(\s*["'](\w+)""")
_HASH_CHARS = 7  # as Git abbreviates a SHA-1


def describe_command(words: Sequence[bytes]) -> tuple[str, str]:
    """Return the text and the shape of a command."""
    if not _NAME.fullmatch(words[0]):
        raise ValueError("invalid command name")
    name, arguments = words[0].decode().upper(), words[1:]
    shown = _hide_credentials(name, format_arguments(arguments))
    if not shown or name in _WITHOUT_KEY:
        return " ".join([name, *shown]), name
    if name in _WITH_SUBCOMMAND:
        name, shown, keys = f"{name} {shown[0].upper()}", shown[1:], []
        if name.split() == ["SCRIPT", "LOAD"]:
            shown = [_name_script(arguments[-1])]
    elif name.startswith(("EVAL", "FCALL")):
        script = shown[0][:_HASH_CHARS] if "SHA" in name else _name_script(arguments[0]) if "EVAL" in name else shown[0]
        name, shown, keys = f"{name} {script}", shown[2:], shown[2:] if shown[1:2] != ["0"] else []
    elif name.startswith("XREAD"):
        keys = next((shown[index + 1 :] for index, word in enumerate(shown) if word.upper() == "STREAMS"), [])
    else:
        keys = shown[_KEY_POSITIONS.get(name, 0) :]
    return " ".join([name, *shown]), " ".join([name, *map(remove_ids, keys[:1])])


def format_arguments(items: Sequence[bytes], secret_name: str = "") -> list[str]:
    """Format arguments or results. Each may be the value of the key or field before it."""
    shown: list[str] = []
    previous = ""
    for item in items:
        shown.append(format_value(item, secret_name or previous) or '""')
        # A document is not a name, and its own fields are already masked.
        previous = item.decode() if re.fullmatch(rb"[\w:.{}/-]{1,200}", item) else ""
    return shown


def _hide_credentials(name: str, shown: list[str]) -> list[str]:
    if name in ("AUTH", "HELLO", "MIGRATE", "ACL", "SENTINEL"):
        kept = 0 if name == "AUTH" else 1
        return shown[:kept] + [MASK] * (len(shown) > kept)
    return shown


def _name_script(source: bytes) -> str:
    """Name a Lua script by the commands that it calls: `<get,del>`."""
    return f"<{b','.join(dict.fromkeys(_SCRIPT_CALL.findall(source.lower()))).decode() or 'script'}>"
