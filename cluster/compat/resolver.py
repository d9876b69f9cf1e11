"""Finds the current object for a module, function or class name from an earlier release.

For example, the old name `scenarios.backends.etcd.port.Wrote` resolves to the class that is now called `PutResult`. The
import hooks in `cluster.compat` call this module when a normal lookup has failed. The old names are listed in
`cluster.compat.table`, under *keys* of the form "module:name".

If the parameters of a function or class have changed too, the result is an adapter. A `table.Call` describes how the
parameters have changed.
"""

import inspect
from collections.abc import Callable
from functools import cache, wraps
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from pkgutil import resolve_name
from types import CodeType, ModuleType
from typing import Any

from cluster.compat import MovedModule, missing_attribute, table
from cluster.compat.patches import add_keywords, rename_keywords
from cluster.compat.structs import build_released_struct
from cluster.runtime import native

_released_structs: dict[tuple[str, type], type] = {}


class _ForwardingModule(MovedModule):
    """Stands in for a module at its old path, and forwards attribute access to the current module."""

    __slots__ = ("__target__",)
    __target__: ModuleType

    def __getattr__(self, name: str) -> Any:
        if name == "__all__":
            return sorted({*self.__target__.__all__, *list_old_names(self)})
        if _is_special(name) and name != "__file__":
            raise missing_attribute(self, name)
        key = f"{self.__name__}:{name}"
        if key in table.NAMES:
            return _resolve_name(key)
        found = getattr(self.__target__, name)
        if isinstance(found, ModuleType) and found.__name__ == f"{self.__target__.__name__}.{name}":
            return import_module(f"{self.__name__}.{name}")  # a module of a moved package has old names of its own
        return _adapt(key, found)

    def __setattr__(self, name: str, value: object) -> None:
        if _is_special(name) or isinstance(value, MovedModule):
            super().__setattr__(name, value)
        else:
            setattr(self.__target__, name, value)

    def __delattr__(self, name: str) -> None:
        delattr(self.__target__, name)

    def __dir__(self) -> list[str]:
        return sorted({*dir(self.__target__), *list_old_names(self)})


def list_old_names(module: ModuleType) -> list[str]:
    """Return the names that a module had in an earlier release, and that now resolve through the table."""
    prefix = f"{module.__name__}:"
    return [key.removeprefix(prefix) for key in table.NAMES if key.startswith(prefix)]


def _is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


class _ForwardingLoader(Loader):
    def __init__(self, target: str) -> None:
        self._target = target

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = _ForwardingModule(spec.name, f"Moved to `{self._target}`.")
        module.__target__ = import_module(self._target)
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Do nothing: a forwarding module has no code."""

    def get_code(self, name: str) -> CodeType | None:
        """Return the code of the current module, which `python -m` runs."""
        loader: Any = _find_target(self._target).loader
        code: CodeType | None = loader.get_code(self._target)
        return code


def _find_target(path: str) -> ModuleSpec:
    if (spec := find_spec(path)) is None:
        raise ModuleNotFoundError(f"No module named {path!r}", name=path)
    return spec


def find_moved_module(name: str) -> ModuleSpec | None:
    """Return the spec of the forwarding module for an old path, or None if the path is not an old one."""
    target = _new_path(name)
    if target is None:
        return None
    found = _find_target(target)
    # A package's search path stays empty, so that its modules also come from this loader and are not executed twice.
    is_package = found.submodule_search_locations is not None
    return ModuleSpec(name, _ForwardingLoader(target), origin=found.origin, is_package=is_package)


def _new_path(name: str) -> str | None:
    """Return the path to which a module, or a package that contains it, has moved. Return None if neither has."""
    if name in table.MODULES:
        # If the module has moved more than once, this is an old path too, and importing it follows the chain.
        return table.MODULES[name]
    package, _, module = name.rpartition(".")
    new_package = _new_path(package) if package else None
    if new_package is None or not hasattr(import_module(new_package), "__path__"):
        return None
    target = f"{new_package}.{module}"
    return target if find_spec(target) else None


def find_old_name(module: ModuleType, name: str) -> object:
    """Return the object for a name that a current module or package no longer has. Raises `AttributeError`."""
    key = f"{module.__name__}:{name}"
    if key in table.NAMES:
        return _resolve_name(key)
    path = f"{module.__name__}.{name}"
    if hasattr(module, "__path__") and _new_path(path) is not None:
        return import_module(path)
    # `git pull` leaves a moved package's folder behind if it has a `__pycache__`, and Python imports that as a package.
    if vars(module).get("__file__") is None and (new_path := _new_path(module.__name__)) is not None:
        return getattr(import_module(new_path), name)
    raise missing_attribute(module, name)


def _resolve_name(key: str) -> object:
    target = table.NAMES[key]
    if ":" not in target:
        module = key.partition(":")[0]
        target = f"{_new_path(module) or module}:{target}"
    return _adapt(key, resolve_name(target))


def _adapt(key: str, current: Any) -> object:
    if key not in table.CALLS or can_patch_constructor(current, table.CALLS[key]):
        return current
    if (call := table.CALLS[key]).fields:
        module, _, name = key.partition(":")
        # A struct that was released under several paths must be one class.
        if (name, current) not in _released_structs:
            _released_structs[name, current] = build_released_struct(name, module, current, call)
        return _released_structs[name, current]
    return _build_adapter(key, current)


def can_patch_constructor(current: object, call: table.Call) -> bool:
    """Return whether `current` is a class whose `__init__` can be patched to accept the old arguments.

    Such a class needs no adapter, so its old and new names refer to the same class.
    """
    if not isinstance(current, type) or call.positional is not None or call.defaults:
        return False
    return current.__module__ not in native.MODULES and inspect.isfunction(current.__init__)  # type: ignore[misc]


@cache
def _build_adapter(key: str, current: Callable[..., Any]) -> object:
    """Build the class or function that accepts the calls which were valid under the old name `key`."""
    call = table.CALLS[key]
    if isinstance(current, type):
        namespace = {
            "__module__": key.partition(":")[0],
            "__doc__": current.__doc__,
            "__current__": current,
            "__old_call__": call,
        }
        return _ClassAdapter(key.partition(":")[2], (), namespace)

    @wraps(current)
    def adapter(*args: object, **kwargs: object) -> object:
        return _forward(current, call, args, kwargs)

    @wraps(current)
    async def async_adapter(*args: object, **kwargs: object) -> object:
        return await _forward(current, call, args, kwargs)

    chosen = async_adapter if inspect.iscoroutinefunction(current) else adapter
    if inspect.isfunction(current):  # compiled functions have no signature
        vars(chosen)["__signature__"] = _old_signature(current, call)
    return chosen


def _forward(current: Callable[..., Any], call: table.Call, args: tuple[object, ...], kwargs: dict[str, object]) -> Any:
    """Call `current` with the arguments of an old call."""
    if call.positional is not None:
        names = call.positional.split()
        if len(args) > len(names):
            raise TypeError(f"takes at most {len(names)} positional arguments but {len(args)} were given")
        by_name = dict(zip(names, args, strict=False))
        if repeated := sorted(by_name.keys() & kwargs.keys()):
            raise TypeError(f"got multiple values for argument {repeated[0]!r}")
        kwargs = by_name | kwargs
        args = ()
    return current(*args, **{**call.defaults, **rename_keywords(kwargs, call.keywords)})


def _old_signature(current: Callable[..., Any], call: table.Call) -> inspect.Signature:
    signature = inspect.signature(current)
    parameters = {
        name: parameter.replace(default=call.defaults[name], kind=parameter.KEYWORD_ONLY)
        if name in call.defaults
        else parameter
        for name, parameter in signature.parameters.items()
    }
    ordered = list(parameters.values())
    if call.positional is not None:
        first = [parameters.pop(call.keywords.get(name, name)) for name in call.positional.split()]
        ordered = [parameter.replace(kind=parameter.POSITIONAL_OR_KEYWORD) for parameter in first]
        ordered += [parameter.replace(kind=parameter.KEYWORD_ONLY) for parameter in parameters.values()]
    return add_keywords(
        signature.replace(parameters=sorted(ordered, key=lambda parameter: parameter.kind)), call.keywords
    )


class _ClassAdapter(type):
    """The metaclass of the adapters for classes. Calling such an adapter builds an instance of the current class."""

    # An adapter wraps the current class instead of subclassing it, because msgspec structs cannot have an `__init__`
    # and compiled classes cannot be subclassed.
    __current__: type
    __old_call__: table.Call

    def __new__(cls, name: str, bases: tuple[type, ...], namespace: dict[str, Any], **options: Any) -> Any:
        if not bases:
            return super().__new__(cls, name, bases, namespace)
        # A caller derives a class of its own from an adapter.
        real_bases = tuple(_base_class(base) if isinstance(base, _ClassAdapter) else base for base in bases)
        return type(real_bases[0])(name, real_bases, namespace, **options)

    def __call__(cls, *args: object, **kwargs: object) -> Any:
        return _forward(cls.__current__, cls.__old_call__, args, kwargs)

    def __getattr__(cls, name: str) -> Any:
        return getattr(cls.__current__, name)

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, cls.__current__)

    def __subclasscheck__(cls, subclass: type) -> bool:
        return subclass is cls or issubclass(subclass, cls.__current__)

    @property
    def __supertype__(cls) -> type:
        """Make msgspec treat the adapter as a `NewType` of the current class."""
        return cls.__current__

    @property
    def __signature__(cls) -> inspect.Signature:
        return _old_signature(cls.__current__, cls.__old_call__)


def _base_class(adapter: _ClassAdapter) -> type:
    """Return the class that replaces `adapter` as the base when user code subclasses it."""
    current: Any = adapter.__current__
    if not inspect.isfunction(current.__init__):
        # Only an `__init__` that is written in Python can be overridden to accept the old arguments.
        return adapter.__current__

    def initialize(self: object, *args: object, **kwargs: object) -> None:
        _forward(current.__init__.__get__(self), adapter.__old_call__, args, kwargs)

    return type(adapter.__name__, (current,), {"__module__": adapter.__module__, "__init__": initialize})
