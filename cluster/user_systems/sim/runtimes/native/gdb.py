"""`Gdb`: a gdb that is attached to one process of a native node, and driven through pipes."""

import os
import re
import select
import shutil
import subprocess
from contextlib import suppress
from typing import Final

import psutil

from cluster.core.errors import UsageError
from cluster.processes.launch import close_pipes
from cluster.user_systems.sim.runtimes.children import GuardedProcess

_PROMPT: Final = "<faultline-gdb>"
_NESTED_PROMPT: Final = re.compile(rb"(?:\A|\n) *>\Z")  # inside `commands` or `define`
_SETUP: Final = (
    f"set prompt {_PROMPT}",
    "set confirm off",
    "maintenance set internal-error corefile no",  # without confirmation, a bug in gdb would leave one behind
    "set width 0",
    "set height 0",
    "set debuginfod enabled off",
    "set debug-file-directory",  # the system's debug files are slow to read
    "set libthread-db-search-path /nonexistent",  # the C library lists threads that the kernel does not have
    "set print frame-arguments scalars",
    "handle SIGSYS SIGSEGV SIGUSR1 SIGPIPE nostop noprint pass",  # the runtime's traps
)
_COMMAND_TIMEOUT_S: Final = 120.0  # reading the symbols of a large program takes many seconds
_NEXT_STEP_S: Final = 0.02
_LIBRARY_SOURCE: Final = re.compile(r"^/usr/(?!src/)|^/rustc/|/\.cargo/|/\.rustup/|/pkg/mod/|/vendor/|/third_party/")
_SOURCE_BYTES_MAX: Final = 200_000  # a larger file is generated, or a copied library such as json.hpp
_ELF_RELOCATABLE: Final = 3  # ET_DYN


def list_images(pid: int) -> dict[str, int]:
    """Return the ELF files in a process, with the offset of their addresses. The program comes first."""
    images: dict[str, int] = {}
    with suppress(psutil.Error):
        for mapping in psutil.Process(pid).memory_maps(grouped=False):
            if mapping.path in images or not os.path.isfile(mapping.path):
                continue
            with suppress(OSError), open(mapping.path, "rb") as file:
                if (header := file.read(18)).startswith(b"\x7fELF"):
                    start = int(mapping.addr.partition("-")[0], 16)
                    images[mapping.path] = start if header[16] == _ELF_RELOCATABLE else 0
    return images


def quote(path: str) -> str:
    """Quote a file name for a command. A line break would start another command."""
    return '"' + re.sub(r'(["\\])', r"\\\1", path).replace("\n", "?") + '"'


class Gdb:
    """Call `attach` first, and `close` last. `prompt` is the one at which gdb last waited."""

    def __init__(self) -> None:
        if not shutil.which("gdb"):
            raise UsageError("gdb was not found; install it to stop a native program")
        options = [word for command in _SETUP for word in ("-iex", command)]
        # rust-gdb adds the printers for Rust's collections. rustup installs its name even without a toolchain.
        script = 'rust-gdb --version >/dev/null 2>&1 && exec rust-gdb "$@"; exec gdb "$@"'
        self._process = GuardedProcess(
            ["/bin/sh", "-c", script, "gdb", "-nx", "-q", *options],
            env=os.environ | {"LANGUAGE": "en"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self._output = b""
        self.prompt = ""

    def attach(self, pid: int) -> None:
        self._memory_path = f"/proc/{pid}/mem"
        self._await_prompt()
        if problem := re.search(r"ptrace: .*", self.run(f"attach {pid}")):
            raise UsageError(f"gdb cannot attach to the node ({problem[0]}); this machine restricts debugging")
        # The kernel, and therefore gdb, knows only of the runtime, which has loaded the program by itself.
        for index, (path, offset) in enumerate(list_images(pid).items()):
            command = "add-symbol-file" if index else "symbol-file"
            self.run(f"{command} -o {offset:#x} {quote(path)}")

    def list_sources(self) -> list[str]:
        """Return the user's own source files."""
        listed = {path.strip() for path in re.split(r", |\n", self.run("info sources"))}
        go_roots = tuple(path.removesuffix("runtime/proc.go") for path in listed if path.endswith("/runtime/proc.go"))
        own = (path for path in listed if not _LIBRARY_SOURCE.search(path) and not path.startswith(go_roots))
        return sorted(path for path in own if os.path.isfile(path) and os.path.getsize(path) <= _SOURCE_BYTES_MAX)

    def read_numbers(self, *expressions: str) -> list[int]:
        return [int(self.run(f'printf "%ld", {expression}')) for expression in expressions]

    def read_memory(self, address: int, size: int) -> bytes:
        with open(self._memory_path, "rb") as memory:
            return os.pread(memory.fileno(), size, address)

    def write_memory(self, address: int, data: bytes) -> None:
        with open(self._memory_path, "r+b") as memory:
            os.pwrite(memory.fileno(), data, address)

    def run(self, command: str) -> str:
        """Run a command that does not resume the node, and return its output."""
        self.send(command)
        return self._await_prompt()

    def send(self, command: str) -> None:
        assert self._process.popen.stdin is not None
        with suppress(BrokenPipeError):  # `receive` reports it
            os.write(self._process.popen.stdin.fileno(), os.fsencode(f"{command}\n"))

    def receive(self, timeout_s: float) -> str | None:
        """Return the output up to the next prompt, or None if gdb is still busy. Raise `EOFError` if it has quit."""
        text = self._read_to_prompt(timeout_s)
        # The runtime single-steps a spinning thread. `handle SIGTRAP pass` would also pass on gdb's own traps.
        while text is not None and "Program received signal SIGTRAP" in text:  # allow(prose): gdb's output
            self.send("signal SIGTRAP")
            text = self._read_to_prompt(max(timeout_s, _NEXT_STEP_S))
        return text

    def _read_to_prompt(self, timeout_s: float) -> str | None:
        assert self._process.popen.stdout is not None
        poll = select.poll()
        poll.register(self._process.popen.stdout, select.POLLIN)
        while _PROMPT.encode() not in self._output and not _NESTED_PROMPT.search(self._output):
            if not poll.poll(timeout_s * 1_000):
                return None
            if not (data := os.read(self._process.popen.stdout.fileno(), 1 << 16)):
                raise EOFError
            self._output += data
        text, found, self._output = self._output.partition(_PROMPT.encode())
        self.prompt = "(gdb) " if found else ">"
        return (text if found else text[:-1]).decode(errors="replace")

    def _await_prompt(self) -> str:
        with suppress(EOFError):
            if (text := self.receive(_COMMAND_TIMEOUT_S)) is not None:
                return text
        last_line = self._output.decode(errors="replace").strip().rpartition("\n")[2]
        raise UsageError(f"gdb failed: {last_line or 'no response'}")

    def close(self) -> None:
        self._process.kill()
        close_pipes(self._process.popen)
