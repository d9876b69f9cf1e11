"""Starts the Python shim. The interpreter imports this module at startup, because its folder is on PYTHONPATH."""

import importlib
import importlib.machinery
import importlib.util
import os
import sys


def _start() -> None:
    shim = importlib.import_module("faultline_shim.startup")
    sys.path.remove(os.path.dirname(__file__))
    # This module hides the installation's own sitecustomize, which Homebrew's Python needs to find its packages.
    hidden = importlib.machinery.PathFinder.find_spec("sitecustomize")
    if hidden is not None and hidden.loader is not None:
        hidden.loader.exec_module(importlib.util.module_from_spec(hidden))
    shim.start()


if __name__ == "sitecustomize":
    try:
        _start()
    except Exception:  # noqa: BLE001 - the interpreter would ignore the error, and run the program in real time
        sys.excepthook(*sys.exc_info())
        os._exit(1)
