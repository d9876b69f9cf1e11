"""Keeps renamed attributes and keyword arguments working under the names that they had in earlier releases.

Python has no cheap hook for a missing class member or an unknown keyword. `apply` therefore patches the old names into
each class and function when its module is imported. `cluster.compat.index` lists those names by module; it is generated
from `cluster.compat.table`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import wraps
from types import ModuleType
from typing import TYPE_CHECKING, Any

from cluster.compat import index

if TYPE_CHECKING:
    from inspect import Signature


class OldMember:
    """A descriptor that forwards the old name of an attribute, method or property to `target`.

    `target` is the member's current name. If there is no direct successor, it is the `module:name` of an *adapter*: a
    function or property that implements the old behaviour.
    """

    def __init__(self, target: str) -> None:
        self.target = target

    def __get__(self, instance: object, owner: type) -> object:
        if ":" in self.target:
            return self._adapter().__get__(instance, owner)
        if instance is None:
            return getattr(owner, self.target, self)  # an attribute that `__init__` sets is not on the class
        return getattr(instance, self.target)

    def __set__(self, instance: object, value: object) -> None:
        if ":" in self.target:
            self._adapter().__set__(instance, value)
        else:
            setattr(instance, self.target, value)

    def _adapter(self) -> Any:
        from pkgutil import resolve_name

        return resolve_name(self.target)


def apply(module: ModuleType) -> None:
    """Add the old members and keywords to the classes and functions of a module that was just imported."""
    for path, keywords in index.KEYWORDS.get(module.__name__, {}).items():
        owner, name = _find_owner(module, path)
        current = vars(owner).get(name) or getattr(owner, name)
        if isinstance(current, classmethod | staticmethod):
            setattr(owner, name, type(current)(accept_keywords(current.__func__, keywords)))
        else:
            setattr(owner, name, accept_keywords(current, keywords))
    for path, target in index.MEMBERS.get(module.__name__, {}).items():
        owner, name = _find_owner(module, path)
        setattr(owner, name, OldMember(target))


def _find_owner(module: ModuleType, path: str) -> tuple[object, str]:
    class_name, _, name = path.rpartition(".")
    return (getattr(module, class_name) if class_name else module), name


def accept_keywords(function: Callable[..., Any], keywords: Mapping[str, str]) -> Callable[..., Any]:
    """Wrap a function so that it also accepts old keywords. `keywords` maps each of them to the current one."""
    import inspect

    @wraps(function)
    def call(*args: object, **kwargs: object) -> object:
        return function(*args, **rename_keywords(kwargs, keywords)) if kwargs else function(*args)

    @wraps(function)
    async def call_async(*args: object, **kwargs: object) -> object:
        return await function(*args, **rename_keywords(kwargs, keywords))

    wrapper = call_async if inspect.iscoroutinefunction(function) else call
    if inspect.isfunction(function):  # compiled functions have no signature
        vars(wrapper)["__signature__"] = add_keywords(inspect.signature(function), keywords)
    return wrapper


def rename_keywords(kwargs: Mapping[str, object], keywords: Mapping[str, str]) -> dict[str, object]:
    """Replace old keywords by the current ones. Raises `TypeError` if an argument is given under both."""
    renamed: dict[str, object] = {}
    for name, value in kwargs.items():
        current = keywords.get(name, name)
        if current in renamed:
            raise TypeError(f"got multiple values for argument {current!r}, under its current and its old name")
        renamed[current] = value
    return renamed


def add_keywords(signature: Signature, keywords: Mapping[str, str]) -> Signature:
    """Add the old keywords to a signature, as optional keyword-only parameters."""
    from inspect import Parameter

    old = [
        Parameter(name, Parameter.KEYWORD_ONLY, default=...) for name in keywords if name not in signature.parameters
    ]
    return signature.replace(
        parameters=sorted([*signature.parameters.values(), *old], key=lambda parameter: parameter.kind)
    )
