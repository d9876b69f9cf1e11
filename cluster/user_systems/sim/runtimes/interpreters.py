"""The runtimes for Python and Node.js, and for a wrapper that may start either."""

import os
import re
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.user_systems.sim.runtimes.base import NODE_NAME, USE_NATIVE, USE_OWN, Runtime
from cluster.user_systems.sim.runtimes.children import ForkServer, find_fork_server
from cluster.user_systems.sim.runtimes.toolchain import require_tool, run_tool

_PYTHON_PROBE: Final = "import sys; print('%d.%d.%d %s' % (sys.version_info[:3] + (sys.executable,)))"
_CODE_OPTIONS: Final = ("-m", "-c", "-e")


class PythonRuntime(Runtime, frozen=True):
    name = "python"
    debugger = "pdb"
    can_run_python = True
    start_cost = 100  # a fork
    code_options = _CODE_OPTIONS
    stack_request = (signal.SIGUSR1, b"(most recent call first)")

    def find_fork_server(self, node: str) -> ForkServer:
        return find_fork_server(self.command, self.cwd, self.build_environment(node))


class NodeJsRuntime(Runtime, frozen=True):
    name = "node"
    debugger = "inspector"
    code_options = _CODE_OPTIONS


class ProtocolRuntime(Runtime, frozen=True):
    """For a program that must either speak tick/idle itself, or be a wrapper that starts Python or Node.js."""

    name = "protocol"
    shim_version = 0
    debugger = "pdb"
    can_run_python = True
    is_guess = True
    stack_request = None


def is_node_js(interpreter: str, arguments: Sequence[str]) -> bool:
    """Distinguish Node.js from a user's executable that is also called `node`."""
    name = os.path.basename(interpreter)
    if not NODE_NAME.fullmatch(name):
        return False
    is_file = os.path.isfile(interpreter) and os.access(interpreter, os.R_OK)
    if not is_file or interpreter == shutil.which(name) or (interpreter == name and arguments):
        return True
    content = Path(interpreter).read_bytes()
    return content.startswith(b"#!") or b"libnode" in content or b"NODE_OPTIONS" in content


def find_script(words: Sequence[str]) -> str:
    return next((os.path.abspath(word) for word in words if os.path.isfile(word)), "")


def resolve_python(interpreter: str, arguments: list[str]) -> Runtime:
    for argument in arguments:
        if not argument.startswith("-") or argument in ("-m", "-c"):
            break
        if re.fullmatch(r"-[a-zA-Z]*[IES][a-zA-Z]*", argument) and argument[1] not in "WX":
            raise UsageError(f"python {argument} would not load the simulator's shim; remove the option, {USE_NATIVE}")
    # The probe also bypasses launchers such as pyenv's, which take longer than the interpreter itself.
    path = require_tool(interpreter, "Python nodes", "Python 3.9 or later")
    version, _, executable = run_tool([path, "-c", _PYTHON_PROBE]).splitlines()[-1].partition(" ")
    require_version(interpreter, version, (3, 9))
    return PythonRuntime((executable, *arguments), find_script(arguments), version)


def find_node(interpreter: str, subject: str) -> tuple[str, str]:
    """Return the path and version of Node.js."""
    path = require_tool(interpreter, subject, "Node.js 18 or later")
    version, _, executable = run_tool([path, "-p", "process.versions.node + ' ' + process.execPath"]).partition(" ")
    require_version(interpreter, version, (18,))
    return executable, version


def require_version(name: str, version: str, oldest: tuple[int, ...]) -> None:
    if tuple(map(int, re.findall(r"\d+", version))) < oldest:
        needed = ".".join(map(str, oldest))
        raise EnvironmentFailed(f"{name} is version {version}, but simulation needs {needed} or later; {USE_OWN}")
