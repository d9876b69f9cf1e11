"""`WatchTypos`: rejects a misspelled `--watch` expression at the start of a run.

A name that is missing now may appear later, as a leader's `next_index` does. It is a typo only if the program's source
cannot create it. In any doubt the run continues, and its end reports the expressions that never had a value.
"""

# allow-file(prose): parses Python's errors

import ast
import re
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.check.states.lines import parse_update
from cluster.check.states.log import InvalidState
from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros
from cluster.user_systems.sim.runtimes.turns import Turn

_STARTUP_US: Final[Micros] = 100 * MS  # many programs create their objects when they receive `init`
_MISSING_ATTRIBUTE: Final = re.compile(r"AttributeError: '(\w+)' object has no attribute '(\w+)'")
_MISSING_NAME: Final = re.compile(r"NameError: name '(\w+)' is not defined")
# With these, a program can create names that its source does not contain.
_DYNAMIC_WORDS: Final = frozenset(
    (
        *("setattr", "__setattr__", "__getattr__", "__getattribute__", "__dict__", "vars", "exec"),
        *("importlib", "__import__", "__lazy_modules__"),
    )
)


class WatchTypos:
    """Follows the turns of one run. `program` is the path of the main file."""

    def __init__(self, program: str) -> None:
        self._paths = {program}
        self._working: set[str] = set()
        self._errors: dict[str, str] = {}
        self._is_done = False

    def check(self, now_us: Micros, turn: Turn) -> None:
        """Raise `UsageError` with the errors of all expressions, if one of them can never have a value."""
        if self._is_done:
            return
        self._paths.update(turn.imports)
        if turn.watched is not None:
            self._errors |= turn.watched.errors
            with suppress(InvalidState):  # `NodeStates` reports it
                self._working.update(parse_update(turn.watched.values))
        self._is_done = now_us >= _STARTUP_US
        errors = {name: error for name, error in self._errors.items() if name not in self._working}
        if not self._is_done or not errors:
            return
        try:
            source = [node for path in self._paths for node in ast.walk(ast.parse(Path(path).read_bytes()))]
        except OSError, SyntaxError, ValueError, RecursionError:  # a wrapper, native code or a newer Python
            return
        if typos := [name for name, error in errors.items() if _is_permanent(error, source)]:
            states = {name: "never had a value" if name in typos else "has no value yet" for name in errors}
            raise UsageError("; ".join(f"--watch {name} {states[name]}: {error}" for name, error in errors.items()))


def _is_permanent(error: str, source: Sequence[ast.AST]) -> bool:
    words = {
        str(getattr(node, field, "")) for node in source for field in ("id", "attr", "name", "asname", "arg", "module")
    }
    if words & _DYNAMIC_WORDS or any(map(_may_import_later, source)):
        return False
    if missing := _MISSING_NAME.match(error):
        start = missing[1].replace("_", "").lower()  # `raft` also finds an object of the class `RaftNode`
        return "globals" not in words and not any(word.replace("_", "").lower().startswith(start) for word in words)
    if missing := _MISSING_ATTRIBUTE.match(error):
        return _lacks_attribute(missing[1], missing[2], source)
    return False


def _may_import_later(node: ast.AST) -> bool:
    if not isinstance(node, ast.Import | ast.ImportFrom):
        return False
    if not node.col_offset and not node.is_lazy:
        return False  # it has run at startup
    modules = [alias.name for alias in node.names] if isinstance(node, ast.Import) else [node.module or ""]
    return any(module.partition(".")[0] not in sys.stdlib_module_names for module in modules)


def _lacks_attribute(class_name: str, attribute: str, source: Sequence[ast.AST]) -> bool:
    """Return whether no object of the program can get the attribute. Another may take the place of the current one."""
    classes = [node for node in source if isinstance(node, ast.ClassDef)]
    bases = {ast.unparse(base) for each in classes if each.name == class_name for base in each.bases}
    if not {class_name, *bases} <= {"object", "ABC", *(each.name for each in classes)}:
        return False  # such as `NoneType`, or a subclass of a library's class
    owners = {node: each.name for each in classes for node in ast.walk(each)}
    names = {node: node.attr for node in source if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)}
    defined = {_mangle(name, owners.get(node, "")) for node, name in names.items()}
    for each in classes:
        for member in each.body:
            parts = [member] if isinstance(member, ast.FunctionDef | ast.AsyncFunctionDef) else ast.walk(member)
            defined |= {_mangle(getattr(part, "name", "") or getattr(part, "id", ""), each.name) for part in parts}
    return attribute not in defined


def _mangle(name: str, class_name: str) -> str:
    is_private = class_name and name.startswith("__") and not name.endswith("__")
    return f"_{class_name.lstrip('_')}{name}" if is_private else name
