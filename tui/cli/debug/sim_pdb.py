"""`faultline sim PROGRAM --pdb`: stop at the program's own breakpoints, without a repro and without a verdict."""

from collections.abc import Iterable

from cluster.core.errors import UsageError
from cluster.user_systems.sim.debugger.source import SourceDebugger
from cluster.user_systems.sim.debugger.stops import Stop
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import BREAKPOINT_NOTE
from cluster.user_systems.sim.setup import ProgramSetup
from tui.cli.debug.console import PdbConsole
from tui.cli.debug.text import read_stdin_lines
from tui.cli.exits import GOOD, UNKNOWN, print_error


def stop_at_breakpoints(launcher: Launcher, setups: Iterable[ProgramSetup]) -> int:
    """Debug the first of the runs that reaches a breakpoint, and return the exit code."""
    if not launcher.runtime.can_run_python:
        raise UsageError("--pdb needs a Python program; for others, use the pdb command of faultline debug")
    setup = next((setup for setup in setups if BREAKPOINT_NOTE in run_program(launcher, setup).notes), None)
    if setup is None:
        return print_error("--pdb: no run reached a call of breakpoint() or pdb.set_trace()", UNKNOWN)
    print(f"seed {setup.seed}: {SourceDebugger(Stop(), PdbConsole(read_stdin_lines())).run(launcher, setup)}")
    return GOOD
