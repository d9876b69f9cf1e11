"""Checks for constructs that import contracts cannot detect, such as I/O builtins, set iteration and unowned tasks.

Each check maps a `Source` to a list of findings. It reads syntax only, and prefers a miss to a false positive.
"""

import ast
import re
from collections.abc import Callable, Iterable, Iterator

from tests.architecture.source import CHECKOUT, Finding, Source, read_contracts

# Deterministic code without I/O. The time and the rng are arguments, so equal inputs give equal results everywhere.
PURE = (
    "cluster/core/",
    "cluster/faults/",
    "cluster/commands/",
    "cluster/telemetry/",
    "cluster/scripts/",
    "cluster/reports/",
    "cluster/user_systems/decoding/",
    "cluster/net/wire.py",
    "cluster/storage/wal.py",
    "cluster/storage/wal_replay.py",
    "cluster/check/",
    "cluster/debugger/",
    "cluster/failure_story/",
    "tui/state.py",
    "tui/shell/input/line_editor.py",
    "tui/modes/incidents/process_order.py",
    "tui/shell/reducer.py",
    "tui/widgets/drawing/",
    "tui/widgets/logs_picture/",
    *(f"tui/widgets/{name}.py" for name in ("legend", "log_cells", "narration", "replay_bar", "tabs")),
    "tui/shell/help/help_layout.py",
    "tui/shell/privacy.py",
    *(
        f"tui/modes/{mode.name}/{part}"
        for mode in (CHECKOUT / "tui" / "modes").iterdir()
        for part in ("panes/", "state.py", "reducer.py", "legend.py", "copy_text.py")
    ),
)
# The simulator must also be deterministic for a given seed, but it may read and write files.
DETERMINISTIC = (*PURE, "cluster/sim/")

# Banned builtin -> advice
_IMPURE_BUILTINS = {
    "open": "do file I/O in the runtime",
    "print": "return the text or emit telemetry",
    "input": "take the input as an argument",
    "eval": "do not generate code",
    "exec": "do not generate code",
    "compile": "do not generate code",
    "breakpoint": "remove it",
    "__import__": "import at the top of the file",
}
_UNSTABLE_BUILTINS = {
    "hash": "differs between processes; use crc32 or a field",
    "id": "differs between runs; use an identifier field",
}
_IMPURE_MODULES = read_contracts()["pure"]["forbidden_modules"].split()
_UNSAFE_MODULES = {"pickle", "cPickle", "marshal", "shelve", "dill", "cloudpickle"}
# Functions whose result does not depend on the order of their input.
_ORDERLESS = {"sorted", "set", "frozenset", "len", "sum", "min", "max", "any", "all", "Counter"}
_ORDERING = {"list", "tuple", "iter", "enumerate", "dict", "deque", "zip", "map", "filter"}
_SET_METHODS = {"union", "intersection", "difference", "symmetric_difference"}


def impure_builtins(source: Source) -> list[Finding]:
    """Find builtins that do I/O or run code, whether they are called or passed as values."""
    return _find_builtins(source, _IMPURE_BUILTINS)


def hash_values(source: Source) -> list[Finding]:
    """Find uses of `hash` and `id`, whose values differ between runs."""
    return _find_builtins(source, _UNSTABLE_BUILTINS)


def _find_builtins(source: Source, banned: dict[str, str]) -> list[Finding]:
    """Find calls of the banned names, and other uses unless the file binds the name itself."""
    names = [node for node in source.nodes if isinstance(node, ast.Name) and node.id in banned]
    if not names:
        return []
    called = {node.func for node in source.nodes if isinstance(node, ast.Call)}
    shadowed = {node.id for node in names if not isinstance(node.ctx, ast.Load)}
    shadowed |= {node.arg for node in source.nodes if isinstance(node, ast.arg)}
    found = {(node.lineno, node.id) for node in names if node in called or node.id not in shadowed}
    return [Finding(source.path, line, f"{name} in pure code: {banned[name]}") for line, name in sorted(found)]


def impure_imports(source: Source) -> list[Finding]:
    """Find the imports that the `pure` contract forbids. That contract omits the pure modules of other packages."""
    return [
        Finding(source.path, line, f"import of {name} in pure code: take now and rng as arguments, and do no I/O")
        for line, name in _imports(source)
        if name in _IMPURE_MODULES
    ]


def _imports(source: Source) -> Iterator[tuple[int, str]]:
    for node in source.nodes:
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name.split(".")[0]) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.lineno, node.module.split(".")[0]


# ---- iteration over sets ----


def set_order(source: Source) -> list[Finding]:
    """Find iteration over a set. String hashes are randomized, so the order differs between processes."""
    known = _set_names(source.nodes)
    safe = _order_independent(source.nodes)
    return [
        Finding(source.path, node.lineno, f"iterates over a set ({ast.unparse(node)}): wrap it in sorted(...)")
        for node in _iterated(source.nodes, safe)
        if _is_set(node, known)
    ]


def _iterated(nodes: Iterable[ast.AST], safe: set[ast.AST]) -> Iterator[ast.expr]:
    """Yield the expressions whose iteration order can affect the result."""
    for node in nodes:
        if isinstance(node, ast.For | ast.AsyncFor):
            yield node.iter
        elif isinstance(node, ast.ListComp | ast.GeneratorExp | ast.DictComp) and node not in safe:
            yield from (generator.iter for generator in node.generators)
        elif isinstance(node, ast.Starred) and node not in safe:
            yield node.value
        elif isinstance(node, ast.Call) and node not in safe and _keeps_order(node.func):
            yield from node.args


def _keeps_order(function: ast.expr) -> bool:
    match function:
        case ast.Name(id=name):
            return name in _ORDERING
        case ast.Attribute(attr=name):
            return name == "join"
    return False


def _order_independent(nodes: Iterable[ast.AST]) -> set[ast.AST]:
    """Return the expressions whose direct consumer ignores their order."""
    safe: set[ast.AST] = set()
    for node in nodes:
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in _ORDERLESS:
            safe.update(node.args)
        elif isinstance(node, ast.Set):
            safe.update(node.elts)
        elif isinstance(node, ast.If | ast.IfExp):
            # A set with one element has only one order.
            single = re.search(r"\blen\((.+?)\) == 1\b", ast.unparse(node.test))
            if single is None:
                continue
            safe.update(
                inner
                for inner in ast.walk(node)
                if isinstance(inner, ast.Call) and ast.unparse(inner) == f"iter({single[1]})"
            )
    return safe


def _set_names(nodes: Iterable[ast.AST]) -> set[str]:
    """Return the names and attributes that are only ever annotated or assigned as sets."""
    sets: set[str] = set()
    others: set[str] = set()
    for node in nodes:
        if isinstance(node, ast.arg):
            (sets if _is_set_type(node.annotation) else others).add(node.arg)
        elif isinstance(node, ast.AnnAssign):
            (sets if _is_set_type(node.annotation) else others).update(_target_names(node.target))
        elif isinstance(node, ast.Assign):
            for target in node.targets:
                (sets if _is_set(node.value, set()) else others).update(_target_names(target))
        elif isinstance(node, ast.For | ast.AsyncFor | ast.comprehension):
            others.update(_target_names(node.target))
    return sets - others


def _target_names(target: ast.expr) -> Iterator[str]:
    for node in ast.walk(target):
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            yield node.id
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
            yield node.attr


def _is_set_type(annotation: ast.expr | None) -> bool:
    return (
        annotation is not None
        and re.match(r"['\"]?(set|frozenset|AbstractSet|MutableSet)\b", ast.unparse(annotation)) is not None
    )


def _is_set(node: ast.expr, known: set[str]) -> bool:
    match node:
        case ast.Set() | ast.SetComp():
            return True
        case ast.Call(func=ast.Name(id="set" | "frozenset")):
            return True
        case ast.Call(func=ast.Attribute(attr=method, value=value)) if method in _SET_METHODS:
            return _is_set(value, known)
        case ast.BinOp(op=ast.BitOr() | ast.BitAnd() | ast.Sub() | ast.BitXor(), left=left, right=right):
            return _is_set(left, known) or _is_set(right, known)
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name in known
    return False


# ---- checks that are not limited to pure code ----


def swallowed_errors(source: Source) -> list[Finding]:
    """Find handlers that hide errors: a bare `except:`, or a broad handler that does nothing."""
    if not source.mentions("except:", "Exception"):
        return []
    findings = []
    for node in source.nodes:
        if not isinstance(node, ast.ExceptHandler):
            continue
        if node.type is None:
            findings.append(Finding(source.path, node.lineno, "bare except: name what you handle"))
        elif _is_broad(node.type) and all(_is_noop(statement) for statement in node.body):
            findings.append(
                Finding(source.path, node.lineno, "swallows every error: name what you handle, or report it")
            )
    return findings


def _is_broad(kind: ast.expr) -> bool:
    kinds = kind.elts if isinstance(kind, ast.Tuple) else [kind]
    return any(isinstance(one, ast.Name) and one.id in {"Exception", "BaseException"} for one in kinds)


def _is_noop(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Pass | ast.Continue) or (
        isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
    )


def unsafe_execution(source: Source) -> list[Finding]:
    """Find modules and builtins that can execute their input."""
    if not source.mentions(*_UNSAFE_MODULES, "eval(", "exec("):
        return []
    findings = [
        Finding(source.path, line, f"{name} can execute its input: use msgspec")
        for line, name in _imports(source)
        if name in _UNSAFE_MODULES
    ]
    return findings + [
        Finding(source.path, node.lineno, f"{ast.unparse(node.func)} executes its input: write a parser")
        for node in source.nodes
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in {"eval", "exec"}
    ]


def incomplete_decode_handlers(source: Source) -> list[Finding]:
    """Find handlers of msgspec's `DecodeError`, which does not cover invalid UTF-8."""
    if not source.mentions("DecodeError"):
        return []
    return [
        Finding(source.path, node.lineno, "invalid UTF-8 raises UnicodeDecodeError: catch errors.UNDECODABLE")
        for node in source.nodes
        if isinstance(node, ast.ExceptHandler) and node.type is not None and "DecodeError" in _caught(node.type)
    ]


def _caught(kind: ast.expr) -> set[str]:
    """Return the unqualified names of the exceptions that a handler catches."""
    kinds = kind.elts if isinstance(kind, ast.Tuple) else [kind]
    return {ast.unparse(one).rpartition(".")[2] for one in kinds}


def loose_tasks(source: Source) -> list[Finding]:
    """Find tasks that no TaskGroup owns: `asyncio.create_task`, `loop.create_task` and `ensure_future`."""
    if not source.mentions("create_task", "ensure_future"):
        return []
    return [
        Finding(source.path, node.lineno, f"{ast.unparse(node.func)}: let a TaskGroup own the task")
        for node in source.nodes
        if isinstance(node, ast.Call) and _starts_loose_task(node.func)
    ]


def _starts_loose_task(function: ast.expr) -> bool:
    match function:
        case ast.Name(id="create_task" | "ensure_future") | ast.Attribute(attr="ensure_future"):
            return True
        case ast.Attribute(attr="create_task", value=owner):
            return re.search(r"(^|\W)asyncio$|loop(\(\))?$", ast.unparse(owner)) is not None
    return False


def sleeps(source: Source) -> list[Finding]:
    """Find real-time sleeps. `asyncio.sleep(0)` only yields, and is allowed."""
    if not source.mentions("sleep(", "pilot.pause("):
        return []
    return [
        Finding(
            source.path, node.lineno, f"{ast.unparse(node)}: wait for the event with a deadline, or use virtual time"
        )
        for node in source.nodes
        if isinstance(node, ast.Call) and _is_sleep(node)
    ]


def _is_sleep(call: ast.Call) -> bool:
    yields_only = len(call.args) == 1 and isinstance(call.args[0], ast.Constant) and call.args[0].value == 0
    match call.func:
        case (
            ast.Attribute(attr="sleep", value=ast.Name(id="time" | "asyncio" | "anyio" | "trio")) | ast.Name(id="sleep")
        ):
            return not yields_only
        case ast.Attribute(attr="pause", value=ast.Name(id="pilot")):
            return bool(call.args) and not yields_only
    return False


def missing_docstring(source: Source) -> list[Finding]:
    """Find non-empty modules without a docstring."""
    if not source.tree.body or ast.get_docstring(source.tree):
        return []
    return [Finding(source.path, 1, "no module docstring: say what the module provides, and list any invariants")]


Check = Callable[[Source], list[Finding]]
