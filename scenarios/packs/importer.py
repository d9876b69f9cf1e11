"""Imports the Python modules of a pack, as a package with a name that is unique to its directory.

A module in a pack can import its sibling `pool.py` with either `import pool` or `from . import pool`.

Invariants:
- A pack's directory is never added to `sys.path`. Its modules cannot shadow those of faultline or of another pack.
- Modules are compiled from source on each import, and nothing is written to the pack's directory.
"""

import builtins
import hashlib
import os
import sys
from collections.abc import Mapping, Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import CodeType, ModuleType

_PARENT_PACKAGE = "scenarios"
_FAULTLINE_PACKAGES = ("cluster", "scenarios", "tui")
INCIDENTS_PACKAGE = "incidents"  # the built-in incidents, below `scenarios`
_directory_by_package: dict[str, Path] = {}


def package_for(directory: Path) -> str:
    """Make a pack importable, and return the name of its package. No code of the pack runs yet."""
    package = f"{_PARENT_PACKAGE}.pack_{hashlib.sha256(os.fsencode(directory)).hexdigest()[:12]}"
    _directory_by_package[package] = directory
    if _FINDER not in sys.meta_path:
        sys.meta_path.insert(0, _FINDER)
    return package


def directory_of(module: str) -> Path | None:
    """Return the directory of the pack that a module belongs to, or None for any other module."""
    return _directory_by_package.get(".".join(module.split(".")[:2]))


def module_file(directory: Path, module: str) -> Path | None:
    """Return the source file of a module of the pack, such as `services.api`, or None if there is none."""
    parts = module.split(".")
    if not all(part and "/" not in part for part in parts):
        return None
    base = directory.joinpath(*parts)
    return next((file for file in (base / "__init__.py", Path(f"{base}.py")) if os.path.isfile(file)), None)


def qualify_process_module(name: str) -> str:
    """Return the full name of a module that a spec names relative to `scenarios` or to `scenarios.incidents`."""
    if module_file(Path(__file__).parents[1] / INCIDENTS_PACKAGE, name) is not None:
        return f"{_PARENT_PACKAGE}.{INCIDENTS_PACKAGE}.{name}"
    return f"{_PARENT_PACKAGE}.{name}"


def _is_pack_module(directory: Path, name: str) -> bool:
    """Return whether an absolute import of the top-level module `name` refers to the pack."""
    if name in _FAULTLINE_PACKAGES:
        return False
    if module_file(directory, name) is not None:
        return True
    return name not in sys.stdlib_module_names and any((directory / name).glob("*.py"))


class _PackLoader(SourceFileLoader):
    """Runs a module of a pack with an `__import__` that finds its siblings first."""

    def __init__(self, name: str, file: Path, package: str) -> None:
        super().__init__(name, str(file))
        self._package = package

    def get_code(self, fullname: str) -> CodeType:
        return self.source_to_code(self.get_data(self.path), self.path)

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__builtins__"] = {**vars(builtins), "__import__": self._import_pack_first}
        super().exec_module(module)

    def _import_pack_first(
        self,
        name: str,
        globals: Mapping[str, object] | None = None,
        locals: Mapping[str, object] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        top = name.partition(".")[0]
        # C extensions, such as `datetime`, call the hook of the current frame with a list. They never mean a sibling.
        if level or isinstance(fromlist, list) or not _is_pack_module(_directory_by_package[self._package], top):
            return builtins.__import__(name, globals, locals, fromlist or (), level)
        module = builtins.__import__(f"{self._package}.{name}", globals, locals, fromlist or ())
        return module if fromlist else sys.modules[f"{self._package}.{top}"]


class _PackFinder:
    """Finds the packages that `package_for` has named, and their modules."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        parts = name.split(".")
        package = ".".join(parts[:2])
        if package not in _directory_by_package:
            return None
        directory = _directory_by_package[package]
        file = module_file(directory, ".".join(parts[2:] or ["__init__"]))
        if file is not None:
            loader = _PackLoader(name, file, package)
            return spec_from_file_location(name, file, loader=loader)  # type: ignore[arg-type]  # stub wants load_module
        if not os.path.isdir(folder := directory.joinpath(*parts[2:])):
            return None
        spec = ModuleSpec(name, None, is_package=True)
        spec.submodule_search_locations = [str(folder)]
        return spec


_FINDER = _PackFinder()
