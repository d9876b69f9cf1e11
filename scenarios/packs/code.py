"""Loads the workload module and the oracle of a pack, and reports errors in them with their file and line.

An incident has these modules:

- The workload module (`workload.py` or `play.py`) generates a run's input. It is required only if the incident spec
  passes that input to a process as `$workload`.
- The oracle (`oracle.py`) finds the violations in a finished run's records. Its function is named `check` or `judge`.
"""

import importlib
import inspect
import json
import random
import sys
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from pathlib import Path
from types import ModuleType
from typing import Any

import msgspec

from cluster.core.errors import FaultlineError, UsageError
from scenarios.metamorphic import MetamorphicCase
from scenarios.packs.importer import module_file, package_for, qualify_process_module
from scenarios.packs.locations import display_path, error_location, error_summary
from scenarios.records import OracleResult, Records, RunParams
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings

WORKLOAD_MODULES = ("workload", "play")
_ORACLE_FUNCTIONS = ("check", "judge")


class PackCodeError(UsageError):
    """A module of a pack is missing, lacks a function, or raised an exception. `line` is 0 if it is unknown."""

    def __init__(self, file: Path, line: int, reason: str) -> None:
        super().__init__(f"{display_path(file)}{f':{line}' if line else ''}: {reason}")
        self.file = file
        self.line = line
        self.reason = reason


class OracleFailed(FaultlineError):
    """The oracle of a pack raised an exception or returned an invalid result. The run's verdict is ERROR."""


def _output_to_stderr() -> AbstractContextManager[object]:
    """Redirect standard output to standard error, so that a pack's `print` calls cannot corrupt JSON output.

    The redirection affects all threads of the process. That is safe, because the only multithreaded caller is the
    dashboard, which already captures all output.
    """
    return redirect_stdout(sys.stderr) if threading.current_thread() is threading.main_thread() else nullcontext()


def _build_code_error(error: BaseException, directory: Path, fallback_file: Path, action: str) -> PackCodeError:
    return PackCodeError(*(error_location(error, directory) or (fallback_file, 0)), f"{action}: {error_summary(error)}")


def import_pack_module(directory: Path, name: str) -> ModuleType:
    """Import a module of a pack. Raise `PackCodeError` if it is missing or fails."""
    file = module_file(directory, name)
    if file is None:
        raise PackCodeError(directory / f"{name}.py", 0, "no such file")
    try:
        with _output_to_stderr():
            return importlib.import_module(f"{package_for(directory)}.{name}")
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # the pack's own code runs here, and may raise anything
        raise _build_code_error(error, directory, file, "import failed") from error


class _RequiredFunction:
    """A function that a module of a pack must define, under one of `names` and with these `parameters`.

    The constructor raises `PackCodeError` if the module has no such function.
    """

    def __init__(
        self, module: ModuleType, names: tuple[str, ...], parameters: tuple[str, ...], *, is_async: bool = False
    ) -> None:
        self.file = Path(module.__file__ or "")
        expected = f"`{'async ' if is_async else ''}def {names[0]}({', '.join(parameters)})`"
        function = next((vars(module)[name] for name in names if name in vars(module)), None)
        if not callable(function):
            raise PackCodeError(self.file, 0, f"does not define {expected}")
        self.call: Callable[..., Any] = function
        is_local = inspect.isfunction(function) and function.__code__.co_filename == str(self.file)
        self.line = function.__code__.co_firstlineno if is_local else 0
        if not _accepts_parameters(function, parameters) or (
            inspect.isfunction(function) and inspect.iscoroutinefunction(function) != is_async
        ):
            raise PackCodeError(self.file, self.line, f"expected {expected}")


def _accepts_parameters(function: Callable[..., Any], parameters: tuple[str, ...]) -> bool:
    try:
        inspect.signature(function).bind(*parameters)
    except TypeError, ValueError:
        return False
    return True


def check_process_module(directory: Path, name: str) -> None:
    """Import the module of a process. Raise `PackCodeError` unless it defines `async def main(process)`."""
    _RequiredFunction(import_pack_module(directory, name), ("main",), ("process",), is_async=True)


def is_builtin_module(name: str) -> bool:
    """Return whether `name`, such as `kit.payd`, is a process module that ships with faultline."""
    try:
        return callable(getattr(importlib.import_module(qualify_process_module(name)), "main", None))
    except ImportError, ValueError:
        return False


def resolve_process_module(directory: Path, name: str) -> str:
    """Return the name under which a process's module is imported, relative to the package `scenarios`.

    A pack is imported as a generated subpackage, so its own module `orders` becomes `pack_<hash>.orders`. Any other
    name, such as `kit.payd`, is a built-in module and is returned unchanged.
    """
    if module_file(directory, name) is None:
        return name
    return f"{package_for(directory)}.{name}".removeprefix("scenarios.")


class PackWorkload:
    """The workload module of a pack. Without one, the workload is empty.

    The module may also list metamorphic cases. With `check_cases`, their settings are validated against `spec`.
    """

    def __init__(self, directory: Path, spec: IncidentSpec | None, *, check_cases: bool = True) -> None:
        self.METAMORPHIC: tuple[MetamorphicCase, ...] = ()
        self._directory = directory
        self._function: _RequiredFunction | None = None
        is_used = spec is not None and any("$workload" in proc.args.values() for proc in spec.processes)
        name = next((name for name in WORKLOAD_MODULES if module_file(directory, name) is not None), None)
        if name is None:
            if is_used:
                raise PackCodeError(directory / "workload.py", 0, 'no such file, but a process uses "$workload"')
            return
        module = import_pack_module(directory, name)
        if is_used or "workload" in vars(module):
            self._function = _RequiredFunction(module, ("workload",), ("rng",))
        self.METAMORPHIC = _load_metamorphic_cases(module, spec if check_cases else None)

    def workload(self, rng: random.Random) -> list[dict[str, Any]]:
        """Generate the workload. Raise `PackCodeError` if the pack's function fails or its result is not JSON."""
        function = self._function
        if function is None:
            return []
        try:
            with _output_to_stderr():
                items = function.call(rng)
        except (Exception, SystemExit) as error:
            raise _build_code_error(error, self._directory, function.file, "workload() failed") from error
        try:
            json.dumps(items)
            msgspec.msgpack.encode(items)
            return msgspec.convert(items, list[Any])
        except (TypeError, ValueError, OverflowError, RecursionError, msgspec.ValidationError) as error:
            reason = f"workload() must return a list of JSON values: {error}"
            raise PackCodeError(function.file, function.line, reason) from None


def _load_metamorphic_cases(module: ModuleType, spec: IncidentSpec | None) -> tuple[MetamorphicCase, ...]:
    file = Path(module.__file__ or "")
    lines = file.read_bytes().splitlines()
    line = next((number for number, text in enumerate(lines, 1) if text.startswith(b"METAMORPHIC")), 0)
    cases = vars(module).get("METAMORPHIC", ())
    if not isinstance(cases, tuple | list) or not all(isinstance(case, MetamorphicCase) for case in cases):
        raise PackCodeError(file, line, "METAMORPHIC: expected a tuple of MetamorphicCase objects")
    for case in cases:
        try:
            msgspec.convert(msgspec.structs.asdict(case), MetamorphicCase)
            if spec is not None:
                resolve_settings(spec, case.base, (f"{name}={value}" for name, value in case.overrides.items()))
        except (UsageError, msgspec.ValidationError) as error:
            raise PackCodeError(file, line, f"METAMORPHIC case {case.name!r}: {error}") from None
    return tuple(cases)


class PackOracle:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        module = import_pack_module(directory, "oracle")
        self._function = _RequiredFunction(module, _ORACLE_FUNCTIONS, ("records", "params"))

    def judge(self, records: Records, params: RunParams) -> OracleResult:
        """Check a run's records. Raise `OracleFailed` if the pack's function fails or its result is invalid."""
        function = self._function
        try:
            with _output_to_stderr():
                result = function.call(records, params)
        except (Exception, SystemExit) as error:
            raise OracleFailed(
                str(_build_code_error(error, self._directory, function.file, "the oracle failed"))
            ) from error
        try:
            return _validate_oracle_result(result)
        except (TypeError, msgspec.ValidationError) as error:
            reason = f"the oracle returned an invalid result: {error}"
            raise OracleFailed(str(PackCodeError(function.file, function.line, reason))) from None


def _validate_oracle_result(result: object) -> OracleResult:
    """Check the field types of an `OracleResult`, because its constructor does not.

    Return a copy in which the values of `coverage`, `fixed` and `finished` are converted to `bool`.
    """
    if not isinstance(result, OracleResult):
        raise TypeError(f"expected an OracleResult, not {type(result).__name__}")
    conditions = {
        field: {name: bool(met) for name, met in value.items()}
        for field in ("coverage", "fixed", "finished")
        if isinstance(value := getattr(result, field), dict)
    }
    violations: object = result.violations  # pack code is not type-checked
    for i, violation in enumerate(violations if isinstance(violations, list | tuple) else ()):
        for field in ("records", "subjects"):
            if isinstance(getattr(violation, field, None), str):
                raise TypeError(f"violations[{i}].{field}: expected a tuple, not str; write (value,) for one item")
    return msgspec.convert(msgspec.to_builtins(msgspec.structs.replace(result, **conditions)), OracleResult)
