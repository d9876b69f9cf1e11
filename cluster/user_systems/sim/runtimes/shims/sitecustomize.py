"""Starts the Python shim. The interpreter imports this module at startup, because its folder is on PYTHONPATH."""

import importlib
import importlib.machinery
import importlib.util
import json
import os
import sys
from os import write as real_write


def _start() -> None:
    shim = importlib.import_module("faultline_shim.startup")
    sys.path.remove(os.path.dirname(__file__))
    # This module hides the installation's own sitecustomize, which Homebrew's Python needs to find its packages.
    hidden = importlib.machinery.PathFinder.find_spec("sitecustomize")
    if hidden is not None and hidden.loader is not None:
        hidden.loader.exec_module(importlib.util.module_from_spec(hidden))
    shim.start()


def _report_failure(error: Exception) -> None:
    """Write the error as a node's report, and as the last line of stderr, which is all that a fork server has."""
    version = sys.version.split()[0]
    reason = " ".join(f"{type(error).__name__}: {error}".split())
    text = f"the shim cannot start on Python {version} ({reason}); try --runtime native on x86-64 Linux"
    real_write(2, f"{text}\n".encode(errors="replace"))
    real_write(1, b'{"dest":"clock","body":%b}\n' % json.dumps({"type": "shim_failed", "text": text}).encode())


if __name__ == "sitecustomize":
    try:
        _start()
    except Exception as error:  # noqa: BLE001 - the interpreter would ignore it, and run the program in real time
        try:
            sys.excepthook(*sys.exc_info())
            _report_failure(error)
        finally:
            os._exit(1)
