"""Keeps the garbage collector from scanning imported modules, whose objects live as long as the process."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def imports_without_gc() -> Iterator[None]:
    """Pause garbage collection while the block imports modules, and exclude their objects from later collections."""
    module_count = len(sys.modules)
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if len(sys.modules) > module_count:  # freezing also keeps the current garbage, so do not repeat it needlessly
            gc.freeze()
        if was_enabled:
            gc.enable()
