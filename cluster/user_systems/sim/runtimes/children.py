"""Starts and kills the operating system's processes for simulated nodes, directly or through a fork server.

Invariant: no process outlives the one that started it, even after `kill -9`. Each program runs in the process group of
a *guard*, a shell that kills the group when a pipe from this process closes. Unlike a zygote, this needs no event loop
and no fork of the caller, so it also works in sweep workers and in threads.
"""

import atexit
import json
import os
import signal
import socket
import subprocess
import threading
from collections.abc import Mapping, Sequence
from typing import Any, Final

import psutil

from cluster.core.errors import EnvironmentFailed
from cluster.processes.launch import close_pipes, read_last_error
from cluster.processes.limits import describe_limit_error
from cluster.user_systems.router.process_groups import find_members

_GUARD_COMMAND: Final = ("/bin/sh", "-c", "read line; kill -s KILL 0")


class Guard:
    """Leads a new process group, whose ID is `pid`."""

    def __init__(self) -> None:
        self._shell = subprocess.Popen(
            _GUARD_COMMAND,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={},
            process_group=0,
        )
        self.pid = self._shell.pid

    def kill_group(self) -> None:
        self._shell.communicate(b"\n")


class GuardedProcess:
    """A process whose descendants are killed with it. `options` are passed to `subprocess.Popen`."""

    def __init__(self, command: Sequence[str], **options: Any) -> None:
        guard = None
        try:
            guard = Guard()
            self.popen = subprocess.Popen(command, process_group=guard.pid, **options)
        except OSError as error:
            if guard is not None:
                guard.kill_group()
            reason = describe_limit_error(error) or error.strerror
            raise EnvironmentFailed(f"cannot execute {command[0]}: {reason}") from None
        self._guard = guard
        self.pid = self.popen.pid

    def list_processes(self) -> list[psutil.Process]:
        return list_tree(self.pid)

    def kill(self) -> int:
        """Kill the process and its descendants. Return its exit code, or its negated signal number."""
        self.popen.kill()
        self._guard.kill_group()
        return self.popen.wait()


class CopiedProcess:
    """The first process of a node's copy. The node's other processes are in its guard's group, but not its children."""

    def __init__(self, guard: Guard, pid: int) -> None:
        self._guard = guard
        self.pid = pid

    def list_processes(self) -> list[psutil.Process]:
        return list_group(self._guard.pid)

    def kill(self) -> int:
        self._guard.kill_group()
        return -signal.SIGKILL  # the runtime itself reports any other end


class ForkServer:
    """A Python interpreter with the shim loaded, which forks a node on request (see `shims.faultline_shim.startup`)."""

    def __init__(self, command: Sequence[str], cwd: str, environment: Mapping[str, str]) -> None:
        self._lock = threading.Lock()
        self._connection, server_end = socket.socketpair()
        with server_end:
            self._process = GuardedProcess(
                command,
                cwd=cwd,
                env={**environment, "FAULTLINE_FORK_FD": str(server_end.fileno())},
                pass_fds=[server_end.fileno()],
                # Children inherit the stream objects, which must be set up as for a fresh process's pipes.
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
        self.is_running = True

    def request(self, request: Mapping[str, object], descriptors: Sequence[int] = ()) -> int:
        with self._lock:
            try:
                socket.send_fds(self._connection, [json.dumps(request).encode()], descriptors)
                return int(self._connection.recv(32))
            except OSError, ValueError:
                raise EnvironmentFailed(f"the fork server for Python nodes exited: {self.stop()}") from None
            except BaseException:  # after an interrupt, the next request would receive this one's response
                self.stop()
                raise

    def stop(self) -> str:
        """Kill the server and its children, and return its last error message."""
        if not self.is_running:
            return "it was stopped"
        self.is_running = False
        self._connection.close()
        self._process.kill()
        message = read_last_error(self._process.popen.stderr)
        close_pipes(self._process.popen)
        return message


class ForkedProcess:
    """A child of a fork server. `streams` become its stdin, stdout and stderr."""

    def __init__(self, server: ForkServer, environment: Mapping[str, str], streams: Sequence[int]) -> None:
        self._server = server
        self.pid = server.request({"environment": environment}, streams)

    def list_processes(self) -> list[psutil.Process]:
        return list_tree(self.pid)

    def kill(self) -> int:
        """Kill the process. Return its exit code, or its negated signal number."""
        return self._server.request({"kill": self.pid}) if self._server.is_running else -9


Child = GuardedProcess | CopiedProcess | ForkedProcess

# The key includes this process's PID, because a forked worker must not share its parent's servers.
_fork_servers: dict[tuple[int, tuple[str, ...], str, frozenset[tuple[str, str]]], ForkServer] = {}
_fork_servers_lock = threading.Lock()


def find_fork_server(command: tuple[str, ...], cwd: str, environment: Mapping[str, str]) -> ForkServer:
    """Return the server for this command and environment, starting it if necessary."""
    key = (os.getpid(), command, cwd, frozenset(environment.items()))
    with _fork_servers_lock:
        if key not in _fork_servers or not _fork_servers[key].is_running:
            _fork_servers[key] = ForkServer(command, cwd, environment)
        return _fork_servers[key]


@atexit.register
def stop_fork_servers() -> None:
    """Stop this process's fork servers, and any nodes that they still have."""
    with _fork_servers_lock:
        for key in [key for key in _fork_servers if key[0] == os.getpid()]:
            _fork_servers.pop(key).stop()


def list_tree(pid: int) -> list[psutil.Process]:
    try:
        process = psutil.Process(pid)
        return [process, *process.children(recursive=True)]
    except psutil.Error:
        return []


def list_group(group: int) -> list[psutil.Process]:
    return find_members([group])[group]
