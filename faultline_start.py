"""Where the command begins, installed or in a checkout: it settles whose modules are imported.

Law 1: `cluster`, `scenarios` and `tui` are common words. Ours are those beside this file, wherever the search path leads first; this file
is found because its own name is nobody else's.
Law 2: what the caller of `./faultline` names in PYTHONPATH is searched last: it adds what is not here, and replaces nothing.
"""

from __future__ import annotations

import gc
import os
import sys
from importlib import import_module
from pathlib import Path

PACKAGES = ("cluster", "scenarios", "tui")
# The start script moves the caller's PYTHONPATH here.
SEARCHED_LAST = "FAULTLINE_PYTHONPATH"
ENVIRONMENT = 4  # the exit code, as in tui/cli/exits.py


def main() -> None:
    """Run the command line. A failure while loading it, such as a broken dependency, must not exit with 1, which means "violation"."""
    try:
        _start()
    except Exception as error:  # noqa: BLE001 - it is reported
        if os.environ.get("FAULTLINE_TRACEBACK"):
            sys.excepthook(type(error), error, error.__traceback__)
        sys.stderr.write(f"faultline: cannot start: {error!a} (set FAULTLINE_TRACEBACK=1 for the traceback)\n")
        sys.exit(ENVIRONMENT)


def _start() -> None:
    here = str(Path(__file__).resolve().parent)
    # On the path, so that processes which inherit it find the same.
    sys.path[:] = [here, *sys.path, *filter(None, os.environ.get(SEARCHED_LAST, "").split(os.pathsep))]
    for name in PACKAGES:
        if not _is_ours(name):
            sys.stderr.write(f"faultline: {_replaced(here, name)}\n")
            sys.exit(ENVIRONMENT)
    gc.disable()  # what is imported stays: looking through it for garbage takes a fifth of the start
    if _opens_a_lab(sys.argv[1:]):
        from cluster.processes import prestart

        prestart.start("cluster.supervisor")
    from tui.cli import main as command_line

    gc.freeze()
    gc.enable()

    command_line()


def _opens_a_lab(arguments: list[str]) -> bool:
    """As far as it can be told so early; a process that turns out not to be needed is ended with this one."""
    named = [argument for argument in arguments if argument in ("-h", "--help", "--version", "?")]
    return not named and (not arguments or arguments[0] == "live" or arguments[0].startswith("-"))


def _is_ours(name: str) -> bool:
    """Two projects that were installed into one folder have the same files there, and the later one's count."""
    try:
        return getattr(import_module(name), "PROJECT", "") == "faultline"
    except Exception:  # noqa: BLE001  # ours needs nothing but Python; another's may need anything
        return False


def _replaced(here: str, name: str) -> str:
    from importlib import metadata  # takes longer to load than all the rest here

    others = [project for project in metadata.packages_distributions().get(name, ()) if project != "faultline"]
    whose = f"the project {others[0]}" if others else "another project"
    cure = "install faultline in its own environment (uv tool install or pipx install)"
    return f"{whose} has overwritten faultline's package {name!r} in {here}: {cure}"
