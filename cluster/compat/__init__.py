"""Import hooks that keep the Python names of earlier releases working after a rename.

For example, `import cluster.check.judge` still works although that module is now `cluster.check.history_checker`.
`cluster.compat.table` lists the old names, and `install` enables two hooks:
- An import finder handles the old path of a module.
- A `__getattr__` function in each module (PEP 562) handles the old name of a function, class or constant.

Invariant: the hooks run, and load the table, only after a normal lookup has failed. An old name therefore never shadows
a current name.

An *adapter* is a wrapper that implements an old signature or behaviour with the current code.
"""

import sys
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

from cluster.compat import patches
lazy from cluster.compat import resolver

_hooked_packages: set[str] = set()


class MovedModule(ModuleType):
    """Base class of the objects that stand in for a module at its old path."""


class _Package(ModuleType):
    """A package that adds the `__getattr__` hook to each of its modules when the module is imported."""

    def __setattr__(self, name: str, value: object) -> None:
        if isinstance(value, MovedModule) and value.__name__ == f"{self.__name__}.{name}":
            return  # `__getattr__` finds it; binding it could hide an old function of the same name
        super().__setattr__(name, value)
        # After importing a module, Python sets it as an attribute of its parent package, which calls this method.
        if _is_submodule(self, name, value):
            _add_hooks(getattr(self, name))


class _MovedModuleFinder:
    """Finds a module by its old path. It is last in `sys.meta_path`, so it runs only if the other finders fail."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        if name.partition(".")[0] not in _hooked_packages:
            return None
        return resolver.find_moved_module(name)


_FINDER = _MovedModuleFinder()


def install(package: str) -> None:
    """Enable old names in a top-level package and all modules below it."""
    _hooked_packages.add(package)
    if _FINDER not in sys.meta_path:
        sys.meta_path.append(_FINDER)
    _add_hooks(sys.modules[package])


def module_exists(name: str) -> bool:
    """Return whether `name` is the current path of a module. An old path does not count."""
    if name in sys.modules:
        return not isinstance(sys.modules[name], MovedModule)
    path = import_module(name.rpartition(".")[0]).__path__
    return any(finder.find_spec(name, path) for finder in sys.meta_path if finder is not _FINDER)


def _add_hooks(module: ModuleType) -> None:
    namespace = vars(module)
    if "__getattr__" in namespace:
        return
    # The hook provides `__all__` too, so that `from module import *` includes the old names.
    namespace["__getattr__"] = partial(_find_old_name, module, namespace.pop("__all__", None))
    patches.apply(module)
    if "__path__" in namespace:
        module.__class__ = _Package
        # These were imported by the package's own `__init__`, before it had the hooks.
        for name, value in tuple(namespace.items()):
            if _is_submodule(module, name, value):
                _add_hooks(value)


def _is_submodule(package: ModuleType, name: str, value: object) -> bool:
    return type(value) is ModuleType and value.__name__ == f"{package.__name__}.{name}"


def _find_old_name(module: ModuleType, exported: Sequence[str] | None, name: str) -> object:
    if name == "__all__":
        return _list_exported_names(module, exported)
    # The import system probes for `__path__`, and `from package import module` looks for an attribute before importing.
    if name.startswith("_") or (isinstance(module, _Package) and module_exists(f"{module.__name__}.{name}")):
        raise missing_attribute(module, name)
    return resolver.find_old_name(module, name)


def _list_exported_names(module: ModuleType, exported: Sequence[str] | None) -> list[str]:
    if exported is None:
        exported = [name for name in vars(module) if not name.startswith("_")]
    return [*exported, *resolver.list_old_names(module)]


def missing_attribute(module: ModuleType, name: str) -> AttributeError:
    """Build the error that Python raises for a module without hooks."""
    return AttributeError(f"module {module.__name__!r} has no attribute {name!r}", name=name, obj=module)
