"""The entry point of the `faultline` command. It sets up the import path and starts the CLI.

Invariants:
- `cluster`, `scenarios` and `tui` are common package names, so they are always imported from faultline's own
  folder: this file's directory in a checkout, and `faultline_packages` beside it in an installation.
- The PYTHONPATH of the caller of `./faultline` is searched last, so it can add packages but not shadow any.
"""

import gc
import os
import sys
from pathlib import Path

# The start script moves the caller's PYTHONPATH here.
SEARCHED_LAST = "FAULTLINE_PYTHONPATH"
# The exit codes, as in tui/cli/exits.py.
EXIT_ENVIRONMENT = 4
EXIT_INTERRUPTED = 130


def main() -> None:
    """Run the CLI. An import failure, such as a broken dependency, must not exit with 1, which means "violation"."""
    try:
        _start()
    except KeyboardInterrupt:  # during the imports, before the CLI can handle it
        sys.exit(EXIT_INTERRUPTED)
    except Exception as error:  # noqa: BLE001 - it is reported
        if os.environ.get("FAULTLINE_TRACEBACK"):
            sys.excepthook(type(error), error, error.__traceback__)
        sys.stderr.write(f"faultline: cannot start: {error!a} (set FAULTLINE_TRACEBACK=1 for the traceback)\n")
        sys.exit(EXIT_ENVIRONMENT)


def _start() -> None:
    here = Path(__file__).resolve().parent
    root = here / "faultline_packages" if (here / "faultline_packages").is_dir() else here
    # Change `sys.path` itself, so that child processes that inherit it import the same packages.
    sys.path[:] = [str(root), *sys.path, *filter(None, os.environ.get(SEARCHED_LAST, "").split(os.pathsep))]
    gc.disable()  # imports create long-lived objects, and scanning them takes a fifth of the startup time
    # Only now is the import path complete.
    if _opens_a_lab(sys.argv[1:]):
        from cluster.processes import prestart  # noqa: PLC0415

        prestart.start("cluster.supervisor_main")
    from tui.cli import main as command_line  # noqa: PLC0415

    gc.freeze()
    gc.enable()

    command_line()


def _opens_a_lab(arguments: list[str]) -> bool:
    """Guess whether the arguments start a lab. If the guess is wrong, the prestarted process exits with this one."""
    wants_info = any(argument in ("-h", "--help", "--version", "?") for argument in arguments)
    return not wants_info and (not arguments or arguments[0] in ("live", "own") or arguments[0].startswith("-"))
