"""Loads the user's own invariants, for `--invariant FILE`. This runs the file, so the path must come from the user.

Each public function of the file takes the nodes' states. It fails by an `assert`, or by returning False or a text.
"""

import ast
import inspect
import os
import sys
import threading
import traceback
import weakref
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from functools import partial
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from typing import Any, Final

from cluster.check.states.custom import CustomInvariant, InvariantError, InvariantTimeout, MissingKey, States
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.text.input_files import read_text
from cluster.user_systems.router.open_files import flush_open_files
from cluster.user_systems.router.time_limit import TimeLimitExceeded, call_with_limit

FILE_BYTES_MAX: Final = 1024 * 1024
FUNCTIONS_MAX: Final = 32
CALL_LIMIT_S: Final = 5.0  # as for a step of a simulated node
LOAD_LIMIT_S: Final = 10.0  # the file may import a large library
_MODULE_NAME = "faultline_invariants"
_RECORD_ASSERT = "__faultline_assert__"
_REASON_CHARS_MAX = 300

# A Dask worker runs seeds in several threads, and outlives the sweep.
_load_lock = threading.Lock()
_helper_modules: list[str] = []  # which the last files imported from their own directories
_loaded_files: weakref.WeakSet[_InvariantFile] = weakref.WeakSet()


def load_invariants(paths: Sequence[str], nodes: Sequence[NodeId] = ()) -> list[CustomInvariant]:
    """Run the files afresh, and return their invariants. Raise `UsageError` if a file is invalid."""
    invariants: dict[str, CustomInvariant] = {}
    with _load_lock:
        while _helper_modules:
            sys.modules.pop(_helper_modules.pop(), None)
        files = [_InvariantFile(path) for path in dict.fromkeys(paths)]
    for file in files:
        for name in file.functions:
            if name in invariants:
                raise UsageError(f"{file.path}: another --invariant file also defines {name}")
            invariants[name] = CustomInvariant(name, partial(file.evaluate, name), file.literals, nodes)
    if len(invariants) > FUNCTIONS_MAX:
        raise UsageError(f"--invariant: at most {FUNCTIONS_MAX} functions are supported, not {len(invariants)}")
    return list(invariants.values())


def flush_invariant_files() -> None:
    """Flush the files that the invariants have left open. Call it in a process that runs no exit hooks."""
    for file in list(_loaded_files):
        file.flush_once()


class _AssertRecorder:
    """What the asserts of one call have done. It is separate, so that the module does not keep its owner alive."""

    def __init__(self) -> None:
        self.has_asserted = False
        self.open_messages = 0  # of failed asserts, which have not been evaluated to their end

    def record(self, opened_messages: int, value: object = None) -> object:
        self.has_asserted = True
        self.open_messages += opened_messages
        return value


class _InvariantFile:
    def __init__(self, path: str) -> None:
        if not os.path.isfile(path):  # every run reads it again, which a pipe does not allow
            raise UsageError(f"--invariant: {path} is not a file")
        self.path = path
        self._asserts = _AssertRecorder()
        source = read_text(path, FILE_BYTES_MAX)
        # Formatting a traceback warns about a module without a loader.
        spec = ModuleSpec(_MODULE_NAME, SourceFileLoader(_MODULE_NAME, path))
        module = sys.modules[_MODULE_NAME] = module_from_spec(spec)  # `dataclass` looks a class's module up
        vars(module).update({"__file__": path, _RECORD_ASSERT: self._asserts.record})
        self.flush_once = weakref.finalize(self, flush_open_files, module, _is_user_module)  # also runs at exit
        _loaded_files.add(self)
        try:
            tree = ast.parse(source, path)
            constants = (node.value for node in ast.walk(tree) if isinstance(node, ast.Constant))
            self.literals = {value for value in constants if isinstance(value, str)}
            self._asserting = {
                node.name for node in tree.body if isinstance(node, ast.FunctionDef) and _only_asserts(node)
            }
            code = compile(_trace_asserts(tree), path, "exec", dont_inherit=True, optimize=0)
            with _import_from(os.path.dirname(os.path.abspath(path))), redirect_stdout(sys.stderr):
                # allow(execution): runs the file that the user names on the command line
                call_with_limit(lambda: exec(code, vars(module)), LOAD_LIMIT_S)  # noqa: S102 - the user named it
        except SyntaxError as error:
            raise UsageError(f"{error.filename or path}:{error.lineno or 1}: {error.msg}") from None
        except TimeLimitExceeded as limit:
            raise UsageError(f"{_locate(limit, path)}: the file did not finish loading within {limit}") from None
        except (Exception, SystemExit) as error:  # noqa: BLE001 - the user's code can raise anything
            raise UsageError(f"{_locate(error, path)}: {_describe_error(error)}") from None
        self.functions = _list_functions(module, path)

    def evaluate(self, name: str, states: States) -> str | None:
        """Call a function, as `CustomInvariant` expects it."""
        path = self.path
        self._asserts.has_asserted = False
        self._asserts.open_messages = 0
        try:
            with redirect_stdout(sys.stderr):  # stdout may hold a JSON report
                result = call_with_limit(partial(self.functions[name], states), CALL_LIMIT_S)
        except AssertionError as error:
            frame = _find_frame(error, path)
            location = f"{os.path.basename(path)}:{frame.lineno}"
            return str(error)[:_REASON_CHARS_MAX] or f"{location}: {frame.line or 'assert'}"
        except TimeLimitExceeded as limit:
            raise InvariantTimeout(f"did not return within {limit}; it was at {_locate(limit, path)}") from None
        except (Exception, SystemExit) as error:  # noqa: BLE001 - the user's code can raise anything
            context = "the assert failed, and its message raised " if self._asserts.open_messages else ""
            text = f"{_locate(error, path)}: {context}{_describe_error(error)}"
            if isinstance(error, KeyError):
                key = error.args[0] if error.args and isinstance(error.args[0], str) else None
                raise MissingKey(text, key, has_failed=bool(context)) from None
            raise InvariantError(text) from None
        if isinstance(result, str):
            return result[:_REASON_CHARS_MAX]
        if not isinstance(result, bool | None):
            kind = type(result).__name__
            raise InvariantError(f"it returned a value of type {kind}; return True or False, or use assert")
        if result is False:
            return "it returned False"
        return None if name in self._asserting and not self._asserts.has_asserted else ""


def _is_user_module(name: str) -> bool:
    return name == _MODULE_NAME or name in _helper_modules


def _only_asserts(function: ast.FunctionDef) -> bool:
    """Return whether a call that reaches no `assert` has checked nothing. `if bad: assert False` is a check."""
    nodes = list(ast.walk(function))
    tests = [node.test for node in nodes if isinstance(node, ast.Assert)]
    has_other_result = any(
        isinstance(node, ast.Raise) or (isinstance(node, ast.Return) and node.value) for node in nodes
    )
    return bool(tests) and not has_other_result and not any(isinstance(test, ast.Constant) for test in tests)


def _trace_asserts(tree: ast.Module) -> ast.Module:
    """Rewrite each `assert test, message` as `assert record(0, test), record(1) or record(-1, message)`."""

    def record(opened_messages: int, *value: ast.expr) -> ast.expr:
        return ast.Call(ast.Name(_RECORD_ASSERT, ast.Load()), [ast.Constant(opened_messages), *value], [])

    for node in ast.walk(tree):
        # The compiler must still warn that `assert (test, message)` is always true.
        if isinstance(node, ast.Assert) and not isinstance(node.test, ast.Tuple):
            node.test = record(0, node.test)
            node.msg = node.msg and ast.BoolOp(ast.Or(), [record(1), record(-1, node.msg)])
    return ast.fix_missing_locations(tree)


@contextmanager
def _import_from(directory: str) -> Iterator[None]:
    """Let a file import its neighbors, in preference to the files in the working directory of a Dask worker."""
    known = set(sys.modules)
    working = (index for index, entry in enumerate(sys.path) if os.path.abspath(entry) == os.getcwd())
    outer_path = sys.path[:]
    sys.path.insert(next(working, len(sys.path)), directory)
    try:
        yield
    finally:
        # The file may have added entries for the imports in its functions.
        sys.path[:] = outer_path + [entry for entry in sys.path if entry not in (*outer_path, directory)]
        for name in set(sys.modules) - known:
            package = name.partition(".")[0]
            file = getattr(sys.modules.get(name), "__file__", None) or ""
            if package not in known and file.startswith(os.path.join(directory, package)) and file.endswith(".py"):
                _helper_modules.append(name)


def _list_functions(module: object, path: str) -> dict[str, Any]:
    functions: dict[str, Any] = {
        name: value
        for name, value in vars(module).items()
        if inspect.isfunction(value) and value.__module__ == _MODULE_NAME and not name.startswith("_")
    }
    for name, function in functions.items():
        code = function.__code__
        is_deferred = code.co_flags & (inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR)
        if is_deferred or len(inspect.signature(function).parameters) != 1:
            raise UsageError(
                f"{path}:{code.co_firstlineno}: an invariant is a plain function, as in 'def {name}(states):'; "
                "start a helper's name with an underscore"
            )
    if not functions:
        raise UsageError(f"{path} has no invariant; define a function such as 'def one_leader(states):'")
    return functions


def _find_frame(error: BaseException, path: str) -> traceback.FrameSummary:
    frames = error.stack if isinstance(error, TimeLimitExceeded) else traceback.extract_tb(error.__traceback__)
    return next((frame for frame in reversed(frames) if frame.filename == path), frames[-1])


def _locate(error: BaseException, path: str) -> str:
    return f"{path}:{_find_frame(error, path).lineno}"


def _describe_error(error: BaseException) -> str:
    return f"{type(error).__name__}: {str(error)[:_REASON_CHARS_MAX]}"
