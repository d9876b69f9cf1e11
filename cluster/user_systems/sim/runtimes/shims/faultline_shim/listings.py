"""Lists directories in an order that the seed decides. Like ext4's, it follows a salted hash of each name."""

from __future__ import annotations

import hashlib
import os
import sys
from os import listdir as real_listdir
from os import scandir as real_scandir
from typing import Any

from . import patch, wrap
from .scheduler import SCHEDULER

# Module -> a class in which some Python versions keep copies of the functions
_COPIES = {"pathlib": "_NormalAccessor", "glob": "_StringGlobber"}


def _hash_name(name: str | bytes) -> bytes:
    # The epoch depends on the seed and the node, and does not change at a restart.
    return hashlib.sha256(b"%d %b" % (SCHEDULER.epoch_ns, os.fsencode(name))).digest()


class _ScandirIterator:
    def __init__(self, path: Any) -> None:
        with real_scandir(path) as entries:
            self._entries = iter(sorted(entries, key=lambda entry: _hash_name(entry.name)))

    def __iter__(self) -> _ScandirIterator:
        return self

    def __next__(self) -> Any:
        return next(self._entries)

    def __enter__(self) -> _ScandirIterator:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter(())


def install() -> None:
    patch(os, listdir=lambda path=None: sorted(real_listdir(path), key=_hash_name))
    patch(os, scandir=lambda path=None: _ScandirIterator(path))
    for module, name in _COPIES.items():
        wrap(
            getattr(sys.modules.get(module), name, None),
            ("listdir", "scandir"),
            lambda copy: getattr(os, copy.__name__) if copy in (real_listdir, real_scandir) else staticmethod(copy),
        )
