"""Loads the user's own invariants, for `--invariant FILE`. This runs the file, so the path must come from the user.

Each public function of the file takes the nodes' states. It fails by an `assert`, or by returning False or a text.
"""

from __future__ import annotations

import inspect
import os
import sys
import traceback
from collections.abc import Callable, Sequence
from contextlib import redirect_stdout
from functools import partial
from typing import Any, Final

from cluster.check.states.custom import CustomInvariant, InvariantError, States
from cluster.core.errors import UsageError
from cluster.text.input_files import read_text

FILE_BYTES_MAX: Final = 1024 * 1024
FUNCTIONS_MAX: Final = 32
_MODULE_NAME = "faultline_invariants"
_REASON_CHARS_MAX = 300


def load_invariants(paths: Sequence[str]) -> list[CustomInvariant]:
    """Run the files afresh, and return their invariants. Raise `UsageError` if a file is invalid."""
    functions: dict[str, Callable[[States], object]] = {}
    for path in dict.fromkeys(paths):
        for name, function in _load_functions(path).items():
            if functions.setdefault(name, function) is not function:
                raise UsageError(f"{path}: another --invariant file also defines {name}")
    if len(functions) > FUNCTIONS_MAX:
        raise UsageError(f"--invariant: at most {FUNCTIONS_MAX} functions are supported, not {len(functions)}")
    return [CustomInvariant(name, partial(_evaluate, function)) for name, function in functions.items()]


def _load_functions(path: str) -> dict[str, Callable[[States], object]]:
    if not os.path.isfile(path):  # every run reads it again, which a pipe does not allow
        raise UsageError(f"--invariant: {path} is not a file")
    source = read_text(path, FILE_BYTES_MAX)
    module = sys.modules[_MODULE_NAME] = type(sys)(_MODULE_NAME)  # `dataclass` looks a class's module up
    module.__file__ = path
    sys.path.append(os.path.dirname(os.path.abspath(path)))
    try:
        with redirect_stdout(sys.stderr):
            exec(compile(source, path, "exec", dont_inherit=True), vars(module))  # noqa: S102 - the user named it
    except SyntaxError as error:
        raise UsageError(f"{error.filename or path}:{error.lineno or 1}: {error.msg}") from None
    except (Exception, SystemExit) as error:  # noqa: BLE001 - the user's code can raise anything
        raise UsageError(_describe_error(error, path)) from None
    finally:
        sys.path.pop()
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


def _evaluate(function: Any, states: States) -> str:
    path = function.__globals__["__file__"]
    try:
        with redirect_stdout(sys.stderr):  # stdout may hold a JSON report
            result = function(states)
    except AssertionError as error:
        frame = _find_frame(error, path)
        return str(error)[:_REASON_CHARS_MAX] or f"{os.path.basename(path)}:{frame.lineno}: {frame.line or 'assert'}"
    except (Exception, SystemExit) as error:  # noqa: BLE001 - the user's code can raise anything
        raise InvariantError(_describe_error(error, path), is_missing_key=isinstance(error, KeyError)) from None
    if isinstance(result, str):
        return result[:_REASON_CHARS_MAX]
    if not isinstance(result, bool | None):
        text = f"it returned a value of type {type(result).__name__}; return True or False, or use assert"
        raise InvariantError(text, is_missing_key=False)
    return "it returned False" if result is False else ""


def _find_frame(error: BaseException, path: str) -> traceback.FrameSummary:
    frames = traceback.extract_tb(error.__traceback__)
    return next((frame for frame in reversed(frames) if frame.filename == path), frames[-1])


def _describe_error(error: BaseException, path: str) -> str:
    return f"{path}:{_find_frame(error, path).lineno}: {type(error).__name__}: {str(error)[:_REASON_CHARS_MAX]}"
