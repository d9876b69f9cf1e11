"""Runs in a new node process: creates its pipes, passes them to the router, and executes the user's program."""

import errno
import os
import shutil
import signal
import socket
from contextlib import closing
from pathlib import Path
from typing import Final, NoReturn

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.processes.accounts import switch_user
from cluster.processes.environment import server_environment
from cluster.runtime.platform.marks import inherited_mark_variables
from cluster.runtime.platform.shared_memory import remove_leaked_segments
from cluster.runtime.platform.sync_calls import intercept_syncs
from cluster.user_systems.protocol.control import LaunchSpec, ServerSetup
from cluster.user_systems.router.namespaces import Namespaces, find_keeper

EXIT_CANNOT_EXECUTE: Final = 127
HANDOVER_DESCRIPTORS_MAX: Final = 5
HANDOVER_BYTES_MAX: Final = 256
_INITIALIZED_MARKER: Final = ".faultline-initialized"


class Handover(msgspec.Struct, frozen=True, array_like=True):
    """Identifies the node process that sends its pipes to the router.

    The message carries four file descriptors: the read and write ends of stdin, and the read ends of stdout and stderr.
    The router needs the read end of stdin to count the bytes that the node has not read yet. A server with disk
    faults adds a fifth: the listener for its syncs.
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
    descriptors = [stdin_read, stdin_write, stdout_read, stderr_read]
    if spec.server is not None and spec.server.intercepts_syncs:
        descriptors.append(_intercept_syncs())
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(spec.pipes_path)
        handover = msgspec.msgpack.encode(Handover(spec.process, spec.epoch, os.getpid()))
        socket.send_fds(connection, [handover], descriptors)
        connection.recv(1)  # once the router has the pipes, it reads all output, however early the program exits
    if spec.server is None:
        os.dup2(stdin_read, 0)
    os.dup2(stdout_write if spec.server is None else stderr_write, 1)
    os.dup2(stderr_write, 2)
    for signum in (signal.SIGINT, signal.SIGHUP, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(signum, signal.SIG_DFL)  # an ignored signal would stay ignored in the program
    environment = _build_environment(spec) if spec.server is None else _prepare_server(spec, spec.server)
    _execute_or_exit(spec.command, environment)


def _prepare_server(spec: LaunchSpec, server: ServerSetup) -> dict[str, str]:
    """Take on the server's namespaces and user, fill its data directory, and return its environment."""
    if _needs_init(Path(spec.data_dir), server):
        remove_leaked_segments(Path(spec.data_dir))  # it imports a module, so it must precede the change of user
    if server.enters_namespaces:
        _enter_namespaces(spec)
    if server.user:
        _switch_user(server.user, spec.data_dir)
    environment = _build_environment(spec)
    _prepare_data_dir(Path(spec.data_dir), server, environment)
    return environment


def _fail(reason: str, status: int = EXIT_CANNOT_EXECUTE) -> NoReturn:
    os.write(2, os.fsencode(f"{reason}\n"))
    os._exit(status)


def _intercept_syncs() -> int:
    try:
        return intercept_syncs()
    except OSError as error:
        _fail(f"cannot intercept fsync for disk faults: {error.strerror}")


def _enter_namespaces(spec: LaunchSpec) -> None:
    try:
        with closing(Namespaces(find_keeper(spec.pipes_path))) as namespaces:
            namespaces.enter(spec.node)
    except OSError as error:
        _fail(f"cannot enter the lab's namespaces: {error.strerror}")


def _switch_user(user: str, data_dir: str) -> None:
    try:
        switch_user(user, data_dir)
    except OSError as error:
        _fail(f"cannot switch to the user {user}: {error.strerror}")


def _needs_init(data_dir: Path, setup: ServerSetup) -> bool:
    return bool(setup.init) and not (data_dir / _INITIALIZED_MARKER).exists()


def _prepare_data_dir(data_dir: Path, setup: ServerSetup, environment: dict[str, str]) -> None:
    """Create the server's files, and run its `init` command unless that has succeeded in this directory."""
    needs_init = _needs_init(data_dir, setup)
    if needs_init:
        empty_directory(data_dir)  # a crash may have interrupted an earlier `init`
    try:
        create_files(data_dir, setup.files)
        if setup.cwd:
            prepare_cwd(data_dir, setup.cwd)
            os.chdir(setup.cwd)
    except EnvironmentFailed as error:
        _fail(str(error))
    if not needs_init:
        return
    child = os.fork()
    if child == 0:
        _execute_or_exit(setup.init, environment)
    if status := os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]):
        os._exit(status if status > 0 else 128 - status)  # silently, so that the command's own error is quoted
    (data_dir / _INITIALIZED_MARKER).touch()


def prepare_cwd(data_dir: Path, cwd: str) -> None:
    """Create a working directory that is inside `data_dir`. Raise `EnvironmentFailed` if it cannot be entered."""
    try:
        if Path(os.path.normpath(cwd)).is_relative_to(data_dir):
            os.makedirs(cwd, exist_ok=True)
        os.stat(f"{cwd}/.")
    except OSError as error:
        raise EnvironmentFailed(f"cannot use {cwd} as `cwd`: {error.strerror}") from None


def empty_directory(directory: Path) -> None:
    for entry in directory.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry)
        else:
            entry.unlink()


def _execute_or_exit(command: tuple[bytes, ...], environment: dict[str, str]) -> None:
    try:
        _execute(command, environment)
    except OSError as error:
        _fail(f"cannot execute {os.fsdecode(command[0])}: {_explain(error, command[0])}")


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


def create_files(data_dir: Path, files: dict[str, str]) -> None:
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
            raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from None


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
    if error.errno == errno.EACCES:
        return f"permission denied for the user {os.environ.get('USER', os.getuid())}"
    return error.strerror or str(error)
