"""Flushes the files that a user's Python module has left open.

A module and its functions form a reference cycle, and the garbage collector finalizes the objects of a cycle in any
order. If it closes a file's descriptor before the file's buffer, Python silently drops the buffered writes.
"""

import gc
import io
import sys
from collections.abc import Callable
from contextlib import suppress
from types import ModuleType
from typing import Any


def flush_open_files(module: ModuleType, is_user_module: Callable[[str], bool]) -> None:
    """Flush each file that `module` refers to, also indirectly. Of the imported modules, search only the user's."""
    libraries = [library for name, library in sys.modules.copy().items() if not is_user_module(name)]
    seen = {id(library) for library in libraries}
    # A library's function refers to the library's globals, and not to the module.
    seen.update(id(namespace) for namespace in gc.get_referents(*libraries))
    waiting: list[Any] = [module]
    while waiting:
        item = waiting.pop()
        if id(item) in seen or not gc.is_tracked(item):
            continue
        seen.add(id(item))
        if not issubclass(type(item), io.IOBase):  # `isinstance` would run the code of a proxy object
            waiting += gc.get_referents(item)
            continue
        with suppress(ValueError):  # the file is closed
            item.flush()
