"""Detects a user's module that shadows one of faultline's top-level packages, such as `cluster` or `scenarios`.

Shadowing can occur only in the user's own process. The processes that faultline starts have faultline's directory first
on their import path.
"""

from __future__ import annotations

import sys
from importlib.util import find_spec
from pathlib import Path

_MARKER = b'PROJECT = "faultline"'  # a line of each package's `__init__.py`


def require_own_package(name: str) -> None:
    """Raise `ImportError` if importing `name` would not load faultline's package. The check imports nothing."""
    if name in sys.modules:
        module = sys.modules[name]
        if getattr(module, "PROJECT", "") == "faultline":
            return
        location = getattr(module, "__file__", None) or repr(module)
    else:
        spec = find_spec(name)
        if spec is None or spec.origin is None:
            raise ImportError(f"faultline's package {name!r} is not on the import path: install faultline with pip")
        location = spec.origin
        if Path(location).is_file() and _MARKER in Path(location).read_bytes():
            return
    raise ImportError(
        f"{location} shadows faultline's package {name!r}: rename it, or move it into your own package", name=name
    )
