"""Generates `cluster/compat/index.py` from the compatibility table. Run it with `python -m cluster.compat`.

The table (`cluster.compat.table`) lists renamed class members and keyword arguments. Each entry has a *key* that gives
the name as it was released, such as "cluster.backends.redis.client:RedisClient.follow". The class or function may have
moved since then. The index groups the entries by the module that defines it today, so that `cluster.compat.patches` can
add the old names when that module is imported.
"""

import json
import sys
from collections import defaultdict
from collections.abc import Mapping
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from cluster.compat import MovedModule, index, table
from cluster.compat.resolver import can_patch_constructor

_HEADER = '''"""Maps renamed class attributes and keyword arguments to their current names, for backward compatibility.

Generated from `cluster.compat.table` by `python -m cluster.compat`. Do not edit.
"""

from typing import Final
'''


class InvalidEntry(ValueError):
    """A table entry that cannot be applied."""


def render_index() -> str:
    """Return the source code of the index. Raise `InvalidEntry` for a table entry that cannot be applied."""
    members: dict[str, dict[str, str]] = defaultdict(dict)
    for key, target in table.MEMBERS.items():
        module, path = _locate_member(key)
        members[module][path] = target
    keywords: dict[str, dict[str, dict[str, str]]] = defaultdict(dict)
    for key, call in table.CALLS.items():
        # The adapter converts the old calls, so nothing has to be patched.
        if _has_adapter(key, call):
            continue
        module, path = _locate_function(key, call)
        while path in members.get(module, {}):  # the method was renamed as well
            path = f"{path.rpartition('.')[0]}.{members[module][path]}"
        keywords[module].setdefault(path, {}).update(call.keywords)
    sections = (
        _HEADER,
        '# Module -> "Class.old_attribute" -> current attribute.',
        _render_dict("MEMBERS", "str", members),
        "# Module -> function or method -> old keyword -> current keyword.",
        _render_dict("KEYWORDS", "dict[str, str]", keywords),
    )
    return "\n".join(sections)


def _resolve_current(key: str) -> Any:
    """Return the class or function that a table key refers to today."""
    found = resolve_name(key)
    # Unwrap the adapters that `resolver` builds for old class names.
    while hasattr(found, "__current__"):
        found = found.__current__
    return found


def _locate_member(key: str) -> tuple[str, str]:
    """Return the module that defines the member's class today, and the name "Class.member" within that module."""
    class_key, _, name = key.rpartition(".")
    owner = _resolve_current(class_key)
    return owner.__module__, f"{owner.__qualname__}.{name}"


def _has_adapter(key: str, call: table.Call) -> bool:
    """Return whether the entry's old name resolves to an adapter."""
    module, _, name = key.partition(":")
    is_old_name = key in table.NAMES or isinstance(import_module(module), MovedModule)
    return is_old_name and "." not in name and not can_patch_constructor(_resolve_current(key), call)


def _locate_function(key: str, call: table.Call) -> tuple[str, str]:
    """Return the module and the qualified name of the function that must accept the entry's old keywords."""
    if call.positional is not None or call.defaults:
        raise InvalidEntry(
            f"{key}: current code uses this name, so keep the positional order and give new parameters a default"
        )
    if "." in key.partition(":")[2]:
        return _locate_member(key)
    found = _resolve_current(key)
    if not isinstance(found, type):
        return found.__module__, found.__qualname__
    if not can_patch_constructor(found, call):
        raise InvalidEntry(
            f"{key}: the constructor of a struct or compiled class cannot be wrapped; "
            "keep the keyword, or move the class"
        )
    return found.__module__, f"{found.__qualname__}.__init__"


def _render_dict(name: str, value_type: str, entries: Mapping[str, Mapping[str, object]]) -> str:
    head = f"{name}: Final[dict[str, dict[str, {value_type}]]] = {{"
    if not entries:
        return head + "}\n"
    lines = [head]
    for module in sorted(entries):
        lines.append(f'    "{module}": {{')
        lines += [f'        "{path}": {json.dumps(value)},' for path, value in sorted(entries[module].items())]
        lines.append("    },")
    return "\n".join((*lines, "}\n"))


def main() -> None:
    """Rewrite the index."""
    # A stale index may name classes that no longer exist, and applying it would make their modules fail to import.
    index.MEMBERS.clear()
    index.KEYWORDS.clear()
    try:
        source = render_index()
    except InvalidEntry as error:
        sys.exit(str(error))
    Path(index.__file__).write_text(source, encoding="utf-8")


if __name__ == "__main__":
    main()
