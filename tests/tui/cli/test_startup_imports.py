"""A command does not import the large parts of faultline that it does not use, which would slow down every start.

To find the import that breaks a case, run the case with `python -X importtime`.
"""

import subprocess
import sys

import pytest

from tests.e2e.cli_process import ROOT, environment
from tui.cli.exits import GOOD, UNKNOWN

pytestmark = pytest.mark.exhaustive

RECORDING = ROOT / "tests/released/39103c26/recording-1.flt"

SCREENS = ("textual", "rich.console", "tui.app", "tui.shell", "tui.modes.registry")
DEBUGGER = ("cluster.debugger.debugger", "cluster.debugger.built_in", "cluster.debugger.raft")
BUILT_IN_SIMULATOR = ("cluster.sim.world", "cluster.core.replica")
PROGRAM_SIMULATOR = ("cluster.user_systems.sim",)
SERVERS = ("cluster.user_systems.servers.cluster", "cluster.user_systems.sim.servers.sandbox")
DECODERS = ("cluster.user_systems.decoding.connection",)
SIMULATORS = (*BUILT_IN_SIMULATOR, *PROGRAM_SIMULATOR)
INCIDENTS = ("scenarios.catalog", "scenarios.drill")

# The arguments, a module that shows that the command did its work, and the modules that it must not import.
COMMANDS = {
    "help": (["--help"], "tui.cli", (*SCREENS, *INCIDENTS, "cluster.telemetry", "asyncio")),
    "sim": (
        ["sim", "--seeds=0..0", "--steps=1", "--nodes=3"],
        "tui.cli.debug.sim_report",
        (*SCREENS, *DEBUGGER, *PROGRAM_SIMULATOR, *INCIDENTS, "asyncio", "multiprocessing"),
    ),
    "debug": (
        ["debug", "4", "--steps=1", "--nodes=3", "--do=step"],
        "cluster.sim.debugging.debugger",
        (*SCREENS, *PROGRAM_SIMULATOR, *INCIDENTS, "asyncio"),
    ),
    "export": (
        ["export", RECORDING, "--to=history"],
        "cluster.lab.session.recording",
        (*SCREENS, *DEBUGGER, *SIMULATORS, *INCIDENTS, "asyncio"),
    ),
    "check": (["check", RECORDING], "cluster.lab.session.recording", (*SCREENS, *DEBUGGER, *SIMULATORS, *INCIDENTS)),
    "validate": (
        ["validate", "stale-lock-holder"],
        "scenarios.incidents.election.stale_lock_holder",
        (*SCREENS, *DEBUGGER, *SIMULATORS, "scenarios.incidents.quorum.stale_config_read"),
    ),
}
# Code that runs in real time or starts programs is only imported: its modules, and those that they must not import.
ENTRY_POINTS = {
    "live --headless": ("tui.cli.lab.live, tui.cli.lab.headless", (*SCREENS, *DEBUGGER, *SIMULATORS, "tui.modes")),
    "own --headless": ("tui.cli.own.own, tui.cli.own.headless", (*SCREENS, *DEBUGGER, *SIMULATORS, "tui.modes")),
    "sim PROGRAM": (
        "tui.cli.debug.sim, tui.cli.debug.sim_program",
        (*SCREENS, *DEBUGGER, *BUILT_IN_SIMULATOR, *SERVERS, *DECODERS, "tui.browser"),
    ),
    "sim --repro": ("tui.cli.debug.sim_repro", (*SCREENS, *DEBUGGER, *PROGRAM_SIMULATOR)),
    "app": ("tui.cli.app.app", ("textual", *DEBUGGER, *BUILT_IN_SIMULATOR, "cluster.lab.session")),
    "run": ("tui.cli.incident.run, scenarios.run.runner", (*SCREENS, *DEBUGGER, *SIMULATORS, "importlib.metadata")),
    "supervisor": ("cluster.supervisor_main.process", ("tui", "cluster.user_systems", "cluster.server_file.host")),
    "supervisor of own": ("cluster.user_systems.live.executor", (*DEBUGGER, *SIMULATORS, *DECODERS)),
    "drill shell": ("scenarios.drill.servers.shell.guard", ("asyncio", "cluster.telemetry", "tui")),
}


def list_imports(arguments, directory):
    done = subprocess.run(
        [sys.executable, "-P", "-v", *arguments],
        cwd=directory,
        env=environment(directory),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode in (GOOD, UNKNOWN), done.stderr  # such short runs can prove nothing
    # Python logs each module as `import 'name' # loader`.
    return {line.split("'")[1] for line in done.stderr.splitlines() if line.startswith("import '")}


@pytest.mark.parametrize(("arguments", "used", "unused"), COMMANDS.values(), ids=COMMANDS)
def test_command_imports_no_unused_part(arguments, used, unused, tmp_path):
    imported = list_imports(["-m", "tui", *arguments], tmp_path)
    assert used in imported
    assert imported & set(unused) == set()


@pytest.mark.parametrize(("modules", "unused"), ENTRY_POINTS.values(), ids=ENTRY_POINTS)
def test_entry_point_imports_no_unused_part(modules, unused, tmp_path):
    imported = list_imports(["-c", f"import {modules}"], tmp_path)
    assert set(modules.split(", ")) <= imported
    assert imported & set(unused) == set()
