"""`Runtime`: everything in which the ways to run a program in virtual time differ."""

# allow-file(prose): parses the errors of language runtimes

import os
import re
import signal
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import ClassVar, Final, Literal

import msgspec

from cluster.processes.exits import describe_exit, signal_name
from cluster.runtime.manual import locate_page
from cluster.user_systems.programs.options import PYTHON_NAME, user_python_path
from cluster.user_systems.sim.disk.model import FILE_BYTES_MAX
from cluster.user_systems.sim.runtimes.children import ForkServer

SHIMS_DIR: Final = Path(__file__).with_name("shims")
_SERVER_TUTORIAL: Final = locate_page("docs/tutorials/server-tutorial.md")
USE_OWN: Final = "run it in real time with faultline own"
USE_SERVER_FILE: Final = f"describe it in a server file (see {_SERVER_TUTORIAL}), or {USE_OWN}"
USE_NATIVE: Final = f"try --runtime native on x86-64 Linux, or {USE_OWN}"
NODE_NAME: Final = re.compile(r"node(js)?(-?[0-9]{2})?")

StackRequest = Callable[[signal.Signals, bytes, int], bytes]  # see `PipedProcess.request_stack`


class Runtime(msgspec.Struct, frozen=True):
    """How to run one program. Each runtime is a subclass, and the defaults are those of a shim.

    `program` is the path of the main script or the executable, or "" if there is none, as with `python -m`.
    """

    command: tuple[str, ...]
    program: str
    version: str = ""
    cwd: str = msgspec.field(default_factory=os.getcwd)

    name: ClassVar[str]  # only for reports and repros
    shim_version: ClassVar[int] = 3  # increase it when a change to a shim can change a trace
    debugger: ClassVar[Literal["pdb", "inspector", "gdb"] | None] = None
    can_run_python: ClassVar[bool] = False  # under the shim, as `--watch` and `--pdb` need
    is_guess: ClassVar[bool] = False  # the program may turn out not to speak tick/idle
    is_built: ClassVar[bool] = False  # `program` is the output of a compiler, so it changes with `version`
    has_network: ClassVar[bool] = False
    reports_exit: ClassVar[bool] = False  # so an exit without a report is the runtime's own failure
    keeps_file_times: ClassVar[bool] = False  # otherwise, the simulator stamps the changed files
    reports_byte_ranges: ClassVar[bool] = False  # of each write, as `NativeDisk` needs
    buffers_stderr: ClassVar[bool] = False  # until a turn ends, or the stack is requested
    start_cost: ClassVar[int] = 500  # in turns, for the budgets of shrinking and experiments
    code_options: ClassVar[tuple[str, ...]] = ()  # the interpreter's options that take the place of a main file
    hang_causes: ClassVar[str] = "it loops without waiting, or blocks in a call that is not simulated"
    shrinks_hangs: ClassVar[bool] = True
    # The signal that makes a hung node print its stack, and a part of the response
    stack_request: ClassVar[tuple[signal.Signals, bytes] | None] = (signal.SIGINT, b"KEYBOARD_INTERRUPT")
    untested_fsync_note: ClassVar[str] = ""  # set if a power loss can lose nothing
    pinning_reasons: ClassVar[str] = f"written or synced by native code, mapped, or over {FILE_BYTES_MAX >> 20} MiB"

    def build_launch(self, node: str, settings: dict[str, str]) -> tuple[Sequence[str], dict[str, str]]:
        """Return the command line and the environment of a fresh process."""
        return self.command, self.build_environment(node) | settings

    def find_fork_server(self, node: str) -> ForkServer | None:
        """Return a faster way to start the node, if there is one."""
        return None

    def build_environment(self, node: str) -> dict[str, str]:
        """Return an environment that loads the Python or Node.js shim, even if a wrapper starts the interpreter."""
        node_shim = msgspec.json.encode(str(SHIMS_DIR / "node.cjs")).decode()
        return {
            **os.environ,
            "FAULTLINE_NODE": node,
            "PYTHONPATH": os.pathsep.join(filter(None, (str(SHIMS_DIR), os.fsdecode(user_python_path())))),
            # Real processes hash strings differently, and one shared value would hide bugs in sharding.
            "PYTHONHASHSEED": str(zlib.crc32(node.encode())),
            # The first option prints the stack of a hung node.
            "NODE_OPTIONS": f"--trace-sigint --require {node_shim} {os.environ.get('NODE_OPTIONS', '')}",
            "UV_THREADPOOL_SIZE": "1",  # Node.js then completes file operations in the order in which they began
        }

    def list_arguments(self, argv: Sequence[str]) -> list[str]:
        """Return the program's own arguments, without directories. `argv` may come from another machine.

        The interpreter, its options and the main file's name are omitted.
        """
        return self._select_arguments([os.path.basename(word.rstrip("/")) for word in argv])

    def _select_arguments(self, words: list[str]) -> list[str]:
        for index, word in enumerate(words):
            if word == os.path.basename(self.program) or word.endswith((".py", ".js", ".cjs", ".mjs", ".ts")):
                return words[index + 1 :]
            if word in self.code_options:
                return words[index:]
        has_interpreter = words and (PYTHON_NAME.fullmatch(words[0]) or NODE_NAME.fullmatch(words[0]))
        return words[2 if has_interpreter else 1 :]

    def is_dependency(self, path: str) -> bool:
        """Return whether a repro should record a file that the program has loaded."""
        return True

    @staticmethod
    def advise_on_refusal(feature: str) -> str:
        """Return what to do about a feature that this runtime cannot simulate."""
        return USE_SERVER_FILE if "socket" in feature else USE_NATIVE

    def describe_exit(self, status: int, stderr: list[str]) -> str:
        """Return a phrase such as "exited with 0". `status` is an exit code, or a negated signal number."""
        if status <= 0:
            return f"was killed by {signal_name(-status)}" if status else "exited with 0"
        # Node.js and Go print the stack after the error message, which must be the last line here.
        errors = [index for index, line in enumerate(stderr) if re.match(r"[\w.]*Error\b|panic: |fatal error: ", line)]
        return describe_exit(status, tuple(stderr[: errors[-1] + 1] if errors else stderr)).description

    def parse_stack(self, stderr: bytes, pid: int, request: StackRequest) -> tuple[str, ...]:
        """Return the frames of the user's code, from the response to `stack_request`."""
        # Python lists every thread. All but the hung one are parked by the shim.
        threads = re.split(r"(?m)^(?:Current t|T)hread 0x.*$", stderr.decode(errors="replace"))
        hung = "".join(thread for thread in threads if " in park\n" not in thread)
        frames = re.findall(r'(?m)^ +((?:File "|at ).*)$', hung)
        return tuple(frame for frame in frames if str(SHIMS_DIR) not in frame)
