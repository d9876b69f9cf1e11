"""Runs in a new node process: creates its pipes, passes them to the router, and executes the user's program."""

from __future__ import annotations

import errno
import os
import signal
import socket
import sys
from typing import Final

import msgspec

from cluster.maelstrom.control import LaunchSpec

EXIT_CANNOT_EXECUTE: Final = 127
HANDOVER_PIPES: Final = 4
HANDOVER_BYTES_MAX: Final = 256


class Handover(msgspec.Struct, frozen=True, array_like=True):
    """Identifies the node process that sends its pipes to the router.

    The message carries four file descriptors: the read and write ends of stdin, and the read ends of stdout and stderr.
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
        handover = msgspec.msgpack.encode(Handover(spec.node, spec.epoch, os.getpid()))
        socket.send_fds(connection, [handover], [stdin_read, stdin_write, stdout_read, stderr_read])
        connection.recv(1)  # once the router has the pipes, it reads all output, however early the program exits
    for standard, pipe in enumerate((stdin_read, stdout_write, stderr_write)):
        os.dup2(pipe, standard)
    for signum in (signal.SIGINT, signal.SIGHUP, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(signum, signal.SIG_DFL)  # an ignored signal would stay ignored in the program
    try:
        os.execvpe(spec.command[0], list(spec.command), _build_environment(spec))
    except OSError as error:
        sys.stderr.write(f"cannot execute {os.fsdecode(spec.command[0])}: {_explain(error)}\n")
        sys.exit(EXIT_CANNOT_EXECUTE)


def _build_environment(spec: LaunchSpec) -> dict[bytes, bytes]:
    environment = dict(os.environb)
    environment.pop(b"PYTHONPATH", None)
    if spec.python_path:
        environment[b"PYTHONPATH"] = spec.python_path
    return environment | {b"FAULTLINE_NODE": spec.node.encode(), b"FAULTLINE_DATA": os.fsencode(spec.data_dir)}


def _explain(error: OSError) -> str:
    if error.errno == errno.ENOEXEC:
        return "unrecognized executable format; a script needs a first line such as #!/usr/bin/env python3"
    if error.errno == errno.ENOENT:
        return "its interpreter was not found; check its #! line, which must not end with CRLF"
    return error.strerror or str(error)
