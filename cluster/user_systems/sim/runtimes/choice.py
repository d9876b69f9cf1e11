"""Recognizes the language of the user's program, and chooses its runtime.

A wrapper script or an executable can start Python, speak tick/idle itself, or do neither. Only running it shows which.
"""

import os
import shutil
from collections.abc import Sequence
from tempfile import TemporaryDirectory
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.user_systems.programs.options import PYTHON_NAME, add_interpreter, resolve_command
from cluster.user_systems.sim.runtimes import go, interpreters
from cluster.user_systems.sim.runtimes.base import USE_OWN, Runtime
from cluster.user_systems.sim.runtimes.native.build import explain_unavailable
from cluster.user_systems.sim.runtimes.native.launch import NativeRuntime
from cluster.user_systems.sim.runtimes.process import BUSY_LIMIT_S, NodeProcess

_BUILD_TOOLS: Final = ("cargo", "mvn", "mvnw", "gradle", "gradlew", "lein")  # their locks and caches are shared
# A JVM that is killed would leave its statistics file in /tmp.
_TRIAL_PREFIX: Final = ("/bin/sh", "-c", 'JAVA_TOOL_OPTIONS="-XX:-UsePerfData $JAVA_TOOL_OPTIONS" exec "$@"', "sh")


def choose_runtime(argv: Sequence[str], choice: str, work_dir: str) -> Runtime:
    """Return the runtime for a command line. `choice` is the value of `--runtime`."""
    if choice not in ("auto", "native", "shim"):
        raise UsageError(f"the runtime must be auto, native or shim, not {choice!r}")
    if choice == "native" and argv:
        return resolve_native(argv)
    runtime = resolve_runtime(argv)
    if choice == "shim" or not runtime.is_guess:
        return runtime
    trial = replace(runtime, command=_TRIAL_PREFIX + runtime.command)
    with TemporaryDirectory(dir=work_dir) as data_dir, NodeProcess(trial, "n0", 0, data_dir=data_dir) as process:
        needs_runtime = process.pipes.ignores_protocol(BUSY_LIMIT_S)
    return resolve_native(argv) if needs_runtime else runtime


def resolve_runtime(argv: Sequence[str]) -> Runtime:
    """Return the runtime for a command line as the user typed it. This builds a Go program.

    Raise `UsageError` if the program is missing or unsupported, and `EnvironmentFailed` if its toolchain is missing.
    """
    words = list(argv)
    if not words or not words[0]:
        raise UsageError("no program given; for example: faultline sim ./node.py -w echo")
    if go_words := go.find_go_words(words):
        return go.resolve_go(go_words)
    interpreter, *arguments = add_interpreter(words)
    name = os.path.basename(interpreter)
    if PYTHON_NAME.fullmatch(name):
        return interpreters.resolve_python(interpreter, arguments)
    if interpreters.is_node_js(interpreter, arguments):
        path, version = interpreters.find_node(interpreter, "JavaScript nodes")
        return interpreters.NodeJsRuntime((path, *arguments), interpreters.find_script(arguments), version)
    command = tuple(map(os.fsdecode, resolve_command(words)))
    program = interpreters.find_script(command) or shutil.which(command[0]) or ""
    return interpreters.ProtocolRuntime(command, program)


def resolve_native(argv: Sequence[str]) -> Runtime:
    """Return the native runtime for a command line. Raise `UsageError` if it cannot work here."""
    words = list(argv)
    if reason := explain_unavailable():
        alternative = "pass its source directory, or " if go.is_go_binary(words[0]) else ""
        raise UsageError(f"{os.path.basename(words[0])} cannot be simulated here: {reason}; {alternative}{USE_OWN}")
    if os.path.basename(words[0]) in _BUILD_TOOLS:
        raise UsageError(f"every node would run {words[0]}; build the program first, and pass its executable or JAR")
    if go_words := go.find_go_words(words):
        words = go.build_go_executable(go_words)
    elif not os.access(words[0], os.X_OK):
        words = add_interpreter(words)
    command = tuple(map(os.fsdecode, resolve_command(words)))
    executable = os.path.abspath(shutil.which(command[0]) or command[0])
    program = interpreters.find_script(command) or executable
    return NativeRuntime((executable, *command[1:]), program)


def try_python_shim(interpreter: str) -> None:
    """Start an idle node. Raise a `FaultlineError` if the shim does not work on this interpreter."""
    runtime = interpreters.resolve_python(interpreter, ["-c", "input()"])
    with TemporaryDirectory() as data_dir, NodeProcess(runtime, "n0", 0, data_dir=data_dir, fresh=True) as process:
        process.start()


def has_shim(argv: Sequence[str]) -> bool:
    """Return whether a command line runs Python, Node.js or Go source code. This starts no process."""
    interpreter, *arguments = add_interpreter(list(argv))
    is_python = PYTHON_NAME.fullmatch(os.path.basename(interpreter)) is not None
    return is_python or interpreters.is_node_js(interpreter, arguments) or list(argv[:2]) == ["go", "run"]
