"""Runs in a new node process: creates its pipes, passes them to the router, and executes the user's program."""

from __future__ import annotations

import errno
import os
import shutil
import signal
import socket
import sys
from pathlib import Path
from typing import Final

import msgspec

from cluster.external.maelstrom.control import LaunchSpec
from cluster.processes.environment import server_environment
from cluster.runtime.platform.marks import inherited_mark_variables

EXIT_CANNOT_EXECUTE: Final = 127
HANDOVER_PIPES: Final = 4  # the number of file descriptors that a `Handover` carries
HANDOVER_BYTES_MAX: Final = 256


class Handover(msgspec.Struct, frozen=True, array_like=True):
    """Identifies the node process that sends its pipes to the router.

    The message carries four file descriptors: the read and write ends of stdin, and the read ends of stdout and stderr.
    The router needs the read end of stdin to count the bytes that the node has not read yet.
    """

    node: str
    epoch: int
    pid: int


def run(payload: bytes) -> None:
    """Replace this process with the program that `payload`, a msgpack `LaunchSpec`, names."""
    spec = msgspec.msgpack.decode(payload, type=LaunchSpec)
    stdin_read, stdin_write = os.pipe()
    stdout_read, stdout_write = os.pipe()
    stderr_read, stderr_write = os.pipe()
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(spec.pipes_path)
        handover = msgspec.msgpack.encode(Handover(spec.process, spec.epoch, os.getpid()))
        socket.send_fds(connection, [handover], [stdin_read, stdin_write, stdout_read, stderr_read])
        connection.recv(1)  # once the router has the pipes, it reads all output, however early the program exits
    if spec.server is None:
        os.dup2(stdin_read, 0)
    os.dup2(stdout_write if spec.server is None else stderr_write, 1)
    os.dup2(stderr_write, 2)
    if spec.server is not None:
        _create_files(Path(spec.data_dir), spec.server.files)
    for signum in (signal.SIGINT, signal.SIGHUP, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(signum, signal.SIG_DFL)  # an ignored signal would stay ignored in the program
    try:
        _execute(spec.command, _build_environment(spec))
    except OSError as error:
        sys.stderr.write(f"cannot execute {os.fsdecode(spec.command[0])}: {_explain(error, spec.command[0])}\n")
        sys.exit(EXIT_CANNOT_EXECUTE)


def _execute(command: tuple[bytes, ...], environment: dict[str, str]) -> None:
    """Execute a program. Like a shell or the JVM, pass a text file without a #! line to /bin/sh."""
    try:
        os.execvpe(command[0], list(command), environment)
    except OSError as error:
        path = shutil.which(command[0], path=environment.get("PATH"))
        if error.errno != errno.ENOEXEC or path is None:
            raise
        with open(path, "rb") as file:
            if b"\0" in file.read(256):
                raise
        os.write(2, b"faultline: %b has no #! line, so /bin/sh runs it\n" % path)
        os.execve("/bin/sh", [b"/bin/sh", path, *command[1:]], environment)


def _create_files(data_dir: Path, files: dict[str, str]) -> None:
    """Create the missing `files`. Keep existing ones, since a server may have changed them (as with sentinel.conf)."""
    for name, text in files.items():
        path = data_dir / name
        try:
            if not path.exists():
                path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                # The process can be killed at any moment, and must not leave half a file for its successor.
                temporary = path.with_name(f"{path.name}.new")
                temporary.touch(mode=0o600)
                temporary.write_text(text, encoding="utf-8")
                temporary.replace(path)
        except OSError as error:
            sys.stderr.write(f"cannot write {path}: {error.strerror}\n")
            sys.exit(EXIT_CANNOT_EXECUTE)


def _build_environment(spec: LaunchSpec) -> dict[str, str]:
    environment = dict(os.environ) if spec.server is None else server_environment() | inherited_mark_variables()
    environment.pop("PYTHONPATH", None)
    if spec.python_path:
        environment["PYTHONPATH"] = os.fsdecode(spec.python_path)
    environment |= {"FAULTLINE_NODE": spec.node, "FAULTLINE_DATA": spec.data_dir}
    return environment if spec.server is None else environment | spec.server.env


def _explain(error: OSError, program: bytes) -> str:
    if error.errno == errno.ENOEXEC:
        return "unrecognized executable format; check that it was built for this operating system and CPU"
    if error.errno == errno.ENOENT and shutil.which(program):
        return "its interpreter was not found; check its #! line, which must not end with CRLF"
    return error.strerror or str(error)
