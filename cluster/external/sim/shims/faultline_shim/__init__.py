"""The Python shim: virtual time, seeded randomness and a seeded thread scheduler for an unmodified node."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable
from types import BuiltinFunctionType, FunctionType
from typing import Any

# The file names of the standard library and of the shim start with one of these.
LIBRARY_PATHS = (os.path.dirname(os.__file__), os.path.dirname(__file__), "<frozen")


class _Builtin(functools.partial[Any]):
    """Wraps a function so that, like a built-in one, it is not bound as a method when a class stores it."""

    def __get__(self, _instance: object, _owner: object = None) -> _Builtin:
        return self


def patch(owner: object, **replacements: object) -> None:
    """Replace attributes of a module or class of the standard library."""
    for name, value in replacements.items():
        original = getattr(owner, name, None)
        if isinstance(original, BuiltinFunctionType) and isinstance(value, FunctionType):
            value = functools.update_wrapper(_Builtin(value), original)
        setattr(owner, name, value)


def wrap(owner: object, names: tuple[str, ...], decorator: Callable[[Any], object]) -> None:
    """Decorate those of the named functions that this platform and Python version have."""
    patch(owner, **{name: decorator(getattr(owner, name)) for name in names if hasattr(owner, name)})
