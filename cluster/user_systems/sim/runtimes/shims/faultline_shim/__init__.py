"""The Python shim: virtual time, seeded randomness and a seeded thread scheduler for an unmodified node."""

from __future__ import annotations

import functools
import gc
import os
import sys
from collections.abc import Callable
from types import BuiltinFunctionType, FrameType, FunctionType
from typing import Any

# The file names of the standard library and of the shim start with one of these.
LIBRARY_PATHS = (os.path.dirname(os.__file__), os.path.dirname(__file__), "<frozen")
_SHIMS_DIR = os.path.dirname(os.path.dirname(__file__))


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
            for capable in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks):
                if original in capable:
                    capable.add(value)
        try:
            setattr(owner, name, value)
        except TypeError:
            _patch_immutable_class(owner, name, value)


def _patch_immutable_class(owner: object, name: str, value: object) -> None:
    """Change a class that is written in C. A subclass would not do, because serializers look up the exact type."""
    assert not name.startswith("__"), f"the interpreter would ignore a new {name} in {owner}"
    (attributes,) = gc.get_referents(vars(owner))
    attributes[name] = value
    getattr(sys, "_clear_internal_caches" if sys.version_info >= (3, 13) else "_clear_type_cache")()


def is_user_code(frame: FrameType) -> bool:
    """Return whether a frame runs the program or an installed package. Generated code does not count."""
    path = frame.f_code.co_filename
    return not path.startswith(("<", _SHIMS_DIR)) and ("site-packages" in path or not path.startswith(LIBRARY_PATHS))


def locate_caller() -> str:
    """Return the innermost line of the user's code, as in `node.py, line 3`."""
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_code.co_filename.startswith(LIBRARY_PATHS):
        frame = frame.f_back
    return f"{os.path.basename(frame.f_code.co_filename)}, line {frame.f_lineno}"


def wrap(owner: object, names: tuple[str, ...], decorator: Callable[[Any], object]) -> None:
    """Decorate those of the named functions that this platform and Python version have."""
    patch(owner, **{name: decorator(getattr(owner, name)) for name in names if hasattr(owner, name)})
