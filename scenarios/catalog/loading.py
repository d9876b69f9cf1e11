"""Imports an incident's code: its workload module (`play.py`) and its oracle (`oracle.py`)."""

import importlib
import random
from pathlib import Path
from types import ModuleType
from typing import Any, Protocol, cast
lazy from traceback import extract_tb

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.catalog.files import display_file, module_path
from scenarios.metamorphic import MetamorphicCase
from scenarios.packs.code import PackOracle, PackWorkload, check_process_module, is_builtin_module
from scenarios.packs.importer import module_file
from scenarios.records import OracleResult, Records, RunParams
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings


class WorkloadModule(Protocol):
    """An incident's `play.py`: its workload, generated from the run's seed, and its metamorphic cases."""

    METAMORPHIC: tuple[MetamorphicCase, ...]

    def workload(self, rng: random.Random) -> list[dict[str, Any]]: ...


class Oracle(Protocol):
    """An incident's `oracle.py`: finds the violations in a run's records and checks that the failure was exercised."""

    def judge(self, records: Records, params: RunParams) -> OracleResult: ...


class Incident(msgspec.Struct, frozen=True):
    """A loaded incident.

    Attributes:
        pack: The directory of an incident that is not built in.
    """

    spec: IncidentSpec
    workload_module: WorkloadModule
    oracle: Oracle
    pack: Path | None = None


def load_builtin(package: str, spec: IncidentSpec) -> Incident:
    """Import the modules of the built-in incident in `package`, and validate its metamorphic cases."""
    play = cast(WorkloadModule, _import_incident_module(f"{package}.play", ("METAMORPHIC", "workload")))
    oracle = cast(Oracle, _import_incident_module(f"{package}.oracle", ("judge",)))
    for case in play.METAMORPHIC:
        resolve_settings(spec, case.base, (f"{name}={value}" for name, value in case.overrides.items()))
    return Incident(spec, play, oracle)


def load_pack(directory: Path, spec: IncidentSpec) -> Incident:
    """Import all modules of a pack, so that an error in one is reported before a run starts."""
    for module in dict.fromkeys(proc.module for proc in spec.processes):
        if module_file(directory, module) is not None or not is_builtin_module(module):
            check_process_module(directory, module)
    return Incident(spec, PackWorkload(directory, spec), PackOracle(directory), directory)


def _import_incident_module(name: str, required_names: tuple[str, ...]) -> ModuleType:
    """Import a module of an incident. Raise `UsageError` if the import fails or a required name is missing."""
    file = module_path(name).with_suffix(".py")
    try:
        module = importlib.import_module(name)
    except EnvironmentFailed:
        raise
    except (Exception, SystemExit) as error:  # the incident's own code runs here, and may raise anything
        raise UsageError(_describe_import_error(file, error)) from error
    for attribute in required_names:
        if not hasattr(module, attribute):
            raise UsageError(f"{display_file(file)}: does not define `{attribute}`")
    return module


def _describe_import_error(file: Path, error: BaseException) -> str:
    """Describe a failed import in one line, citing the innermost stack frame in the incident's own files."""
    locations = [(frame.filename, frame.lineno) for frame in extract_tb(error.__traceback__)]
    message = str(error)
    if isinstance(error, SyntaxError):
        locations.append((error.filename or "", error.lineno))
        message = error.msg
    inside = [
        f"{display_file(Path(name))}:{line}" for name, line in locations if Path(name).is_relative_to(file.parent)
    ]
    location = inside[-1] if inside else display_file(file)
    return f"{location}: import failed: {type(error).__name__}: {' '.join(message.split())}"
