"""Makes the installed `cluster`, `scenarios` and `tui` the last choice for their names.

An installation keeps these packages in `faultline_packages`, or in the checkout if it is editable. That folder
is on every process's `sys.path`, where type checkers and editors find it. That alone would hide a project's namespace
package or editable installation of the same name, so `faultline.pth` calls `install` whenever Python starts.

Invariant: this module imports only what Python has already loaded at startup, and `importlib.machinery`.

PYTEST_DONT_REWRITE: without this word, pytest warns that the module was imported before pytest started.
"""

import os
import sys
from importlib.machinery import SOURCE_SUFFIXES, FileFinder, ModuleSpec, SourceFileLoader

_HERE = os.path.dirname(__file__)
_PRIVATE_FOLDER = os.path.join(_HERE, "faultline_packages")
_FOLDER = _PRIVATE_FOLDER if os.path.isdir(_PRIVATE_FOLDER) else os.path.dirname(_HERE)


class _LastResortFinder(FileFinder):
    """Finds a module in the folder only if no other finder does, or if the folder is first on `sys.path`."""

    _is_searching_elsewhere = False

    def find_spec(self, fullname: str, target: object = None) -> ModuleSpec | None:
        spec = None if self._is_searching_elsewhere else super().find_spec(fullname)
        if spec is None or sys.path[0] == _FOLDER:  # faultline's own processes put it first
            return spec
        self._is_searching_elsewhere = True
        try:
            finders = [finder for finder in sys.meta_path if hasattr(finder, "find_spec")]
            return None if any(finder.find_spec(fullname, None) for finder in finders) else spec
        finally:
            self._is_searching_elsewhere = False


def _create_finder(path: str) -> FileFinder:
    if path != _FOLDER:
        raise ImportError  # the next hook handles the path
    return _LastResortFinder(path, (SourceFileLoader, SOURCE_SUFFIXES))


def install() -> None:
    if _create_finder not in sys.path_hooks:
        sys.path_hooks.insert(0, _create_finder)
        sys.path_importer_cache.pop(_FOLDER, None)
