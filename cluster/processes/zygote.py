"""The zygote: a fork server that imports modules once, and then forks, signals and reaps a cluster's processes.

The process that started the zygote is its *owner*, and the socket between them is the *channel*. For example, the owner
sends `Spawn` to start the node n1. The zygote forks and responds with `Started`, and later reports `Exited`.

A child runs a Python function. An *external* child goes on to execute another program, such as a user's server.

Invariants:
- The zygote has one thread and no event loop, which makes forking safe.
- A signal never reaches an unrelated process with a reused pid.
- A child runs only after its `Started` was sent, so that the owner does not hear from the child first.
- When the channel closes, the zygote kills all children, including stopped ones, and exits.
"""

import gc
import importlib
import os
import select
import signal
import socket
import sys
import traceback
from contextlib import suppress
from itertools import groupby
from typing import NoReturn

import msgspec

from cluster.clock.monotonic import now_us
from cluster.core.errors import ProtocolError
from cluster.core.types import Micros
from cluster.net.framing import Codec, FrameSplitter
from cluster.processes.limits import describe_limit_error
from cluster.runtime.platform.processes import SIGCHLD_ON_CONTINUE, close_all_but, die_with_parent
from cluster.runtime.process_tree import become_leader, kill_remaining, signal_trees
from cluster.runtime.standard_streams import install_lossy_stderr, install_lossy_stdout

_LOG_BYTES_MAX = 1024 * 1024
# Python imports these on first use of a host name, `Path.glob` and `hmac`, which would otherwise delay every child.
_LAZY_STANDARD_IMPORTS = ("encodings.idna", "glob", "_sha2")
_CHILD_SETUP_TIMEOUT_MS = 1_000
# How often to check whether another process has resumed a stopped child, on systems that send no SIGCHLD for that.
_CONTINUE_POLL_MS = 20
EXIT_CRASHED = 70  # the child's own code raised
EXIT_NOT_FOUND = 71  # there is no such module or function


class Spawn(msgspec.Struct, frozen=True, array_like=True, tag="spawn"):
    """A request to fork a child that calls the function `entry` with `payload`.

    Attributes:
        name: The name that identifies the child in later requests and reports.
        entry: The function, as "module:function".
        log_path: The file to which the child's output is appended.
        is_external: Whether the child executes another program. If so, a signal for the child also goes to its
            descendants, and the descendants are killed when the child exits.
    """

    name: str
    entry: str
    payload: bytes
    log_path: str
    is_external: bool = False


class Kill(msgspec.Struct, frozen=True, array_like=True, tag="kill"):
    """A request to send a signal to a child. It is ignored if the child has exited."""

    name: str
    signum: int
    includes_descendants: bool = True  # of an external child


class Started(msgspec.Struct, frozen=True, array_like=True, tag="started"):
    """The child was forked."""

    name: str
    pid: int
    at_us: Micros


class Refused(msgspec.Struct, frozen=True, array_like=True, tag="refused"):
    """The child could not be created, for example because of a process limit."""

    name: str
    reason: str


class Stopped(msgspec.Struct, frozen=True, array_like=True, tag="stopped"):
    """The kernel reported that the child has stopped."""

    name: str
    at_us: Micros


class Continued(msgspec.Struct, frozen=True, array_like=True, tag="continued"):
    """The kernel reported that the stopped child has resumed."""

    name: str
    at_us: Micros


class Exited(msgspec.Struct, frozen=True, array_like=True, tag="exited"):
    """The child was reaped. `status` is the exit code, or the negated number of the fatal signal.

    `left_processes` is true if an external child left descendants running. They have been killed.
    """

    name: str
    pid: int
    status: int
    at_us: Micros
    left_processes: bool = False


Request = Spawn | Kill
Report = Started | Refused | Stopped | Continued | Exited
REQUEST_CODEC: Codec[Request] = Codec(Request)
REPORT_CODEC: Codec[Report] = Codec(Report)


def fork_zygote(
    preloads: tuple[str, ...], log_path: str, *, has_external_children: bool = False
) -> tuple[int, socket.socket]:
    """Fork a zygote, and return its pid and the owner's end of the channel.

    Call this while the process has one thread and no event loop. `preloads` names the modules that the zygote imports.
    Set `has_external_children` if any child will be external.
    """
    owner_end, zygote_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_STREAM)
    parent = os.getpid()
    pid = os.fork()
    if pid == 0:
        try:
            owner_end.close()
            # With external children, the zygote must briefly outlive its owner in order to kill their descendants,
            # which no parent-death signal reaches.
            if not has_external_children:
                die_with_parent(parent, watchdog=False)  # fallback: EOF on the channel, which also ends the children
            _run_zygote(zygote_end, preloads, log_path)
        except BaseException:  # noqa: BLE001 - never return into the forked copy of the caller's stack
            traceback.print_exc()
        finally:
            os._exit(1)
    zygote_end.close()
    return pid, owner_end


def _run_zygote(channel: socket.socket, preloads: tuple[str, ...], log_path: str) -> NoReturn:
    _redirect_to_log(log_path)
    close_all_but(channel.fileno())
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    gc.disable()
    for module in (*preloads, *_LAZY_STANDARD_IMPORTS):
        _preload(module)
    # Keep the preloaded objects shared: a child's garbage collector would otherwise touch, and so copy, their pages.
    gc.freeze()
    gc.enable()
    zygote = _Zygote(channel)
    zygote.run()
    os._exit(0)


def _preload(module: str) -> None:
    try:
        importlib.import_module(module)
    except Exception:  # noqa: BLE001 - a child that needs the module fails again, and its exit is reported
        traceback.print_exc()


class _Zygote:
    """The zygote's main loop: executes requests and reports every state change of a child."""

    def __init__(self, channel: socket.socket) -> None:
        self._channel = channel
        self._frames = FrameSplitter()
        self._pids: dict[str, int] = {}
        self._names: dict[int, str] = {}
        self._group_leaders: set[int] = set()
        # The read ends of pipes that each child closes once it has set its parent-death signal.
        self._setup_pipes: dict[str, int] = {}
        self._stopped: set[int] = set()  # pids that were sent SIGSTOP or seen to stop, and not seen to continue since
        self._wake_read, self._wake_write = os.pipe()
        os.set_blocking(self._wake_read, False)
        os.set_blocking(self._wake_write, False)
        # The handler does nothing: the byte written to the wakeup pipe is what interrupts `poll`.
        signal.signal(signal.SIGCHLD, lambda _signum, _frame: None)
        signal.set_wakeup_fd(self._wake_write, warn_on_full_buffer=False)

    def run(self) -> None:
        poller = select.poll()
        poller.register(self._channel, select.POLLIN)
        poller.register(self._wake_read, select.POLLIN)
        try:
            while True:
                polling = bool(self._stopped) and not SIGCHLD_ON_CONTINUE
                ready = {fd for fd, _ in poller.poll(_CONTINUE_POLL_MS if polling else None)}
                if polling or self._wake_read in ready:
                    self._drain_wakeup_pipe()
                    self._reap()
                if self._channel.fileno() in ready and not self._handle_requests():
                    return
        except OSError, ProtocolError:
            traceback.print_exc()  # the owner is gone or sent a malformed request
        finally:
            self._kill_all()

    def _drain_wakeup_pipe(self) -> None:
        try:
            while os.read(self._wake_read, 4096):
                pass
        except BlockingIOError:
            pass

    def _handle_requests(self) -> bool:
        """Execute the requests that have arrived. Return False if the owner has closed the channel."""
        data = self._channel.recv(256 * 1024)
        requests = [REQUEST_CODEC.decode_body(body) for body in self._frames.feed(data)]
        # A freeze signals every child. Consecutive requests for one signal share their search of the process table.
        for signum, batch in groupby(requests, _get_tree_signal):
            if signum is not None:
                self._signal([request.name for request in batch], signum)
                continue
            for request in batch:
                if isinstance(request, Spawn):
                    self._spawn(request)
                elif request.name in self._pids:
                    os.kill(self._pids[request.name], request.signum)
        return bool(data)

    def _send_report(self, report: Report) -> None:
        self._channel.sendall(REPORT_CODEC.encode(report))

    def _spawn(self, spawn: Spawn) -> None:
        if spawn.name in self._pids:
            self._send_report(Refused(spawn.name, "a process with this name is still running"))
            return
        parent = os.getpid()
        setup_pipe: tuple[int, ...] = ()
        start_pipe: tuple[int, ...] = ()
        try:
            setup_pipe = os.pipe()
            start_pipe = os.pipe()
            pid = os.fork()
        except OSError as error:
            for end in (*setup_pipe, *start_pipe):
                os.close(end)
            self._send_report(Refused(spawn.name, describe_limit_error(error) or f"fork: {error.strerror}"))
            return
        if pid == 0:
            _run_child(spawn, parent, *start_pipe)
        self._setup_pipes[spawn.name], held_by_child = setup_pipe
        os.close(held_by_child)
        if spawn.is_external:
            self._group_leaders.add(pid)
            with suppress(OSError):  # the child does the same, and may already have executed its program
                os.setpgid(pid, pid)
        self._pids[spawn.name] = pid
        self._names[pid] = spawn.name
        self._send_report(Started(spawn.name, pid, now_us()))
        for end in start_pipe:
            os.close(end)

    def _signal(self, names: list[str], signum: int) -> None:
        # Signal only unreaped children, whose pids cannot have been reused, and the descendants of external children.
        pids = [self._pids[name] for name in names if name in self._pids]
        for pid in pids:
            if signum == signal.SIGSTOP:
                self._wait_for_setup(self._names[pid])
                self._stopped.add(pid)
            if pid not in self._group_leaders:
                os.kill(pid, signum)
        signal_trees(self._group_leaders.intersection(pids), signum)
        if not SIGCHLD_ON_CONTINUE:
            self._reap()  # now: the next request may stop the child again, which erases its "continued" status

    def _wait_for_setup(self, name: str) -> None:
        """Wait until a child has arranged to die with the zygote. A child stopped before then could outlive it."""
        pipe = self._setup_pipes.pop(name, None)
        if pipe is not None:
            poller = select.poll()
            poller.register(pipe, select.POLLIN)
            poller.poll(_CHILD_SETUP_TIMEOUT_MS)
            os.close(pipe)

    def _reap(self) -> None:
        """Report all pending state changes. SIGCHLD does not queue, so one signal may stand for several."""
        while self._pids:
            pid, status = os.waitpid(-1, os.WNOHANG | os.WUNTRACED | os.WCONTINUED)
            if pid == 0:
                return
            name = self._names[pid]
            at_us = now_us()
            if os.WIFSTOPPED(status):
                self._stopped.add(pid)
                self._send_report(Stopped(name, at_us))
            elif os.WIFCONTINUED(status):
                if SIGCHLD_ON_CONTINUE or pid in self._stopped:  # macOS also reports a SIGCONT to a running child
                    self._send_report(Continued(name, at_us))
                self._stopped.discard(pid)
            else:
                self._stopped.discard(pid)
                left_processes = pid in self._group_leaders and kill_remaining(pid)
                self._group_leaders.discard(pid)
                self._wait_for_setup(name)
                del self._pids[name], self._names[pid]
                self._send_report(Exited(name, pid, os.waitstatus_to_exitcode(status), at_us, left_processes))

    def _kill_all(self) -> None:
        """Kill and reap all children. SIGKILL also ends a stopped process."""
        for pid in self._names.keys() - self._group_leaders:
            os.kill(pid, signal.SIGKILL)
        signal_trees(self._group_leaders, signal.SIGKILL)
        for pid in self._names:
            os.waitpid(pid, 0)


def _get_tree_signal(request: Request) -> int | None:
    return request.signum if isinstance(request, Kill) and request.includes_descendants else None


def _run_child(spawn: Spawn, parent_pid: int, start_read: int, start_write: int) -> NoReturn:
    """In a new child, drop the zygote's signal handlers and files, run the entry point, and exit without cleanup."""
    status = EXIT_CRASHED
    try:
        # Linux sends the parent-death signal when the forking thread exits, so this relies on a single-threaded zygote.
        die_with_parent(parent_pid, watchdog=False)  # fallback: the zygote's owner kills its children by pid
        signal.set_wakeup_fd(-1)
        for signum in (signal.SIGCHLD, signal.SIGTERM):
            signal.signal(signum, signal.SIG_DFL)
        # The zygote's owner handles these and ends the children. The kernel also sends SIGHUP when the shell exits
        # while a process in the group is stopped.
        for signum in (signal.SIGINT, signal.SIGHUP):
            signal.signal(signum, signal.SIG_IGN)
        os.close(start_write)
        os.read(start_read, 1)  # returns once the zygote has reported this child, and closed its end
        close_all_but(-1)  # closes the setup pipe, after which the zygote may stop this process
        # An existing log above `_LOG_BYTES_MAX` is emptied first, unless the child is external.
        _redirect_to_log(spawn.log_path, truncates=not spawn.is_external)
        if spawn.is_external:
            become_leader()
        status = _run_entry(spawn.entry, spawn.payload)
    except BaseException:  # noqa: BLE001 - no exception may unwind into the zygote's stack
        traceback.print_exc()
    finally:
        try:
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(status)  # returning would resume the zygote's loop in this child, and kill its siblings


def _run_entry(entry: str, payload: bytes) -> int:
    # Entry points are loaded by name, so that this module does not import the code that children run.
    module, _, function = entry.partition(":")
    try:
        run = getattr(importlib.import_module(module), function)
    except ImportError, AttributeError:
        traceback.print_exc()
        return EXIT_NOT_FOUND
    try:
        run(payload)
    except SystemExit as exit_request:
        return exit_request.code if isinstance(exit_request.code, int) else int(exit_request.code is not None)
    return 0


def _redirect_to_log(log_path: str, *, truncates: bool = True) -> None:
    """Redirect standard output and error to the log, truncating it if it is too large. Use /dev/null on failure."""
    null = os.open(os.devnull, os.O_RDWR | os.O_CLOEXEC)
    os.dup2(null, 0)
    try:
        log = os.open(log_path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC, 0o600)
        if truncates and os.fstat(log).st_size > _LOG_BYTES_MAX:
            os.ftruncate(log, 0)
    except OSError:
        log = os.dup(null)
    os.dup2(log, 1)
    os.dup2(log, 2)
    os.close(null)
    os.close(log)
    install_lossy_stdout()
    install_lossy_stderr()
