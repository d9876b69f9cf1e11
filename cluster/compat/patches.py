"""Keeps renamed attributes and keyword arguments working under the names that they had in earlier releases.

Python has no cheap hook for a missing class member or an unknown keyword. `apply` therefore patches the old names into
each class and function when its module is imported. `cluster.compat.index` lists those names by module; it is generated
from `cluster.compat.table`.
"""

from collections.abc import Callable, Mapping
from enum import EnumType
from functools import wraps
from types import MemberDescriptorType, ModuleType
from typing import TYPE_CHECKING, Any
lazy import inspect
lazy from inspect import Parameter
lazy from pkgutil import resolve_name

from cluster.compat import index

if TYPE_CHECKING:
    from inspect import Signature


class OldMember:
    """A descriptor that forwards the old name of an attribute, method or property to `target`.

    `target` is the member's current name. If there is no direct successor, it is the `module:name` of an adapter.
    """

    def __init__(self, target: str) -> None:
        self.target = target

    def __get__(self, instance: object, owner: type) -> object:
        if ":" in self.target:
            return self._adapter().__get__(instance, owner)
        source: Any = owner if instance is None else instance
        # If a subclass overrides the old name, this is its `super()` call, which must not lead back to the override.
        for base in reversed(owner.__mro__):
            if isinstance(vars(base).get(self.target), _OldOverride):
                return getattr(super(base, source), self.target)
        if instance is None:
            return getattr(owner, self.target, self)  # an attribute that `__init__` sets is not on the class
        return getattr(instance, self.target)

    def __set__(self, instance: object, value: object) -> None:
        if ":" in self.target:
            self._adapter().__set__(instance, value)
        else:
            setattr(instance, self.target, value)

    def __delete__(self, instance: object) -> None:
        delattr(instance, self.target)

    def _adapter(self) -> Any:
        return resolve_name(self.target)


class _OldOverride:
    """A descriptor that forwards a member's current name to a subclass's override of its old name."""

    def __init__(self, old_name: str) -> None:
        self._old_name = old_name

    def __get__(self, instance: object, owner: type) -> object:
        return getattr(owner if instance is None else instance, self._old_name)


def _watch_subclasses(owner: Any) -> None:
    """Make faultline, which uses only the current names, call the overrides of old names in subclasses of `owner`."""
    own_hook = vars(owner).get("__init_subclass__")

    def init_subclass(subclass: type, /, **options: object) -> None:
        hook = own_hook.__get__(None, subclass) if own_hook else super(owner, subclass).__init_subclass__
        hook(**options)
        for name, member in vars(owner).items():
            if isinstance(member, OldMember):
                _forward_override(subclass, owner, name, member.target)

    owner.__init_subclass__ = classmethod(init_subclass)


def _forward_override(subclass: type, owner: type, old_name: str, target: str) -> None:
    """Forward `target` to the subclass's override of `old_name`, if any. Raise `TypeError` if that is impossible."""
    # A class that defines both names supports both releases by itself.
    nearest = next(base for base in subclass.__mro__ if old_name in vars(base) or target in vars(base))
    if nearest is owner or target in vars(nearest):
        return
    overriding = f"{subclass.__qualname__} overrides {owner.__name__}.{old_name}"
    if ":" in target:
        raise TypeError(f"{overriding}, which faultline no longer calls; use the replacement that {target} calls")
    current = next((vars(base)[target] for base in owner.__mro__ if target in vars(base)), None)
    if current is None or isinstance(current, MemberDescriptorType):
        raise TypeError(f"{overriding}, which is now the attribute {target!r}; rename it in {nearest.__qualname__}")
    setattr(subclass, target, _OldOverride(old_name))


def apply(module: ModuleType) -> None:
    """Add the old members and keywords to the classes and functions of a module that was just imported."""
    for path, keywords in index.KEYWORDS.get(module.__name__, {}).items():
        owner, name = _find_owner(module, path)
        current = vars(owner).get(name) or getattr(owner, name)
        if isinstance(current, classmethod | staticmethod):
            setattr(owner, name, type(current)(accept_keywords(current.__func__, keywords)))
        else:
            setattr(owner, name, accept_keywords(current, keywords))
    owners = set()
    for path, target in index.MEMBERS.get(module.__name__, {}).items():
        owner, name = _find_owner(module, path)
        setattr(owner, name, OldMember(target))
        owners.add(owner)
        if isinstance(owner, EnumType):
            owner._member_map_[name] = getattr(owner, target)  # for `Enum["NAME"]`
    for owner in owners:
        _watch_subclasses(owner)


def _find_owner(module: ModuleType, path: str) -> tuple[object, str]:
    class_name, _, name = path.rpartition(".")
    return (getattr(module, class_name) if class_name else module), name


def accept_keywords(function: Callable[..., Any], keywords: Mapping[str, str]) -> Callable[..., Any]:
    """Wrap a function so that it also accepts old keywords. `keywords` maps each of them to the current one."""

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


def to_current[T](value: T) -> T:
    """Convert an instance of a released struct (see `cluster.compat.structs`). Return any other value unchanged."""
    struct: Any = type(value)
    if not hasattr(struct, "__old_call__"):
        return value
    call = struct.__old_call__
    fields = {name: getattr(value, name) for name in call.fields.split()}
    converted: T = struct.__current__(**rename_keywords(fields, call.keywords))
    return converted


def add_keywords(signature: Signature, keywords: Mapping[str, str]) -> Signature:
    """Add the old keywords to a signature, as optional keyword-only parameters."""
    old = [
        Parameter(name, Parameter.KEYWORD_ONLY, default=...) for name in keywords if name not in signature.parameters
    ]
    return signature.replace(
        parameters=sorted([*signature.parameters.values(), *old], key=lambda parameter: parameter.kind)
    )
