"""The connection to an *engine*: a child process that implements the API. `faultline._engine.server` has the protocol.

A thread reads the engine's messages, so a connection works from any thread and any event loop.

A call often takes less time than starting an engine, so calls share idle engines. A lab takes one when it starts, and
closes it when it stops.

Invariants:
- Every call ends when the engine exits.
- The engine exits when the connection is closed or this process ends.
"""

import atexit
import itertools
import json
import numbers
import os
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
lazy import asyncio

import msgspec

from faultline import _errors
from faultline._errors import EnvironmentFailed, LabStopped, UsageError, is_deliberate

__tracebackhide__ = is_deliberate

StrPath = str | os.PathLike[str]
Message = dict[str, Any]

_EXIT_TIMEOUT_S = 30.0
_API_DIR = Path(__file__).resolve().parents[1]
# The folder that contains `cluster`: in an installation, or else in a checkout.
_PACKAGES_DIR = _API_DIR / "faultline_packages" if (_API_DIR / "faultline_packages").is_dir() else _API_DIR.parent
_ENGINE_SCRIPT = """\
import gc, sys
packages, api = sys.argv[1:]
sys.path[:0] = [packages] if api in sys.path else [packages, api]
gc.disable()
from faultline._engine.server import main
gc.freeze()
gc.enable()
main()
"""


class Call[T]:
    """A request that has been sent. Abandoning the wait for its result does not cancel it."""

    def __init__(self, result_type: type[T]) -> None:
        self.response: Future[Message] = Future()
        self._result_type = result_type
        self._result: T | None = None

    def wait(self) -> T:
        """Block until the response arrives, and return its result or raise its error."""
        response = self.response.result()
        if "error" in response:
            raise getattr(_errors, response["error"])(*response["arguments"])
        if self._result is None:
            self._result = decode(response["result"], self._result_type)
        return self._result

    async def wait_async(self) -> T:
        await wait_for(self.response)
        return self.wait()


class Connection:
    """A running engine. It inherits the file descriptors `inherited`.

    Attributes:
        exited: Resolves when the engine has exited, with a description of the exit.
    """

    def __init__(self, inherited: Sequence[int] = ()) -> None:
        self.exited: Future[str] = Future()
        self._exit_error = EnvironmentFailed
        self._on_update: Callable[[Message], None] = lambda update: None
        self._ids = itertools.count()
        self._responses: dict[int, Future[Message]] = {}
        self._write_lock = threading.RLock()
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-c", _ENGINE_SCRIPT, _PACKAGES_DIR, _API_DIR],
                pass_fds=inherited,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                start_new_session=True,  # Ctrl-C interrupts only the user's code, which then closes the connection
            )
        except OSError as error:
            raise EnvironmentFailed(f"cannot start faultline's engine process: {error}") from error
        _connections.add(self)
        self._reader = threading.Thread(target=self._read_messages, name="faultline", daemon=True)
        self._reader.start()

    @property
    def is_usable(self) -> bool:
        """Whether the engine is running, and belongs to this process rather than to one from which it was forked."""
        return not self.exited.done()

    def start_lab(self, options: Message, on_update: Callable[[Message], None]) -> Call[None]:
        """Dedicate the engine to a lab. The reading thread calls `on_update` with each message except responses."""
        self._exit_error = LabStopped
        self._on_update = on_update
        return self.call(type(None), "start", options=options)

    def send_context(self, cwd: str | None) -> None:
        """Give the engine this process's environment, and `cwd` or else this process's working directory."""
        with suppress(FileNotFoundError):  # the directory was deleted, which matters only to relative paths
            cwd = cwd or os.getcwd()
        self._write(json.dumps({"cwd": cwd or "/", "environ": dict(os.environ)}))

    def disown(self) -> None:
        """Give up the engine after a fork. This copy of its input pipe would keep it alive if the parent is killed."""
        assert self._process.stdin is not None
        with suppress(ValueError), open(os.devnull, "wb") as null:  # the pipe may be closed already
            os.dup2(null.fileno(), self._process.stdin.fileno(), inheritable=False)
        # Replace what the parent's threads may have locked.
        self._responses = {}
        self._write_lock = threading.RLock()
        self.exited = Future()
        self.exited.set_result("a forked process cannot use its parent's lab")

    def call[T](self, result_type: type[T], method: str, /, **arguments: object) -> Call[T]:
        number = next(self._ids)
        line = json.dumps({"id": number, "method": method, "arguments": arguments}, default=_encode_argument)
        call = Call(result_type)
        self._responses[number] = call.response
        self._write(line)
        if self.exited.done():
            self._fail_calls()
        return call

    def _write(self, line: str) -> None:
        assert self._process.stdin is not None
        with self._write_lock, suppress(BrokenPipeError, ValueError):  # the engine has exited, which fails every call
            self._process.stdin.write(f"{line}\n".encode())
            self._process.stdin.flush()

    def _read_messages(self) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        try:
            with self._process.stdout as lines:
                for message in (json.loads(line) for line in lines if line.endswith(b"\n")):
                    if "id" in message:
                        self._responses.pop(message["id"]).set_result(message)
                    else:
                        self._on_update(message)
        finally:
            with self._write_lock, suppress(BrokenPipeError):
                self._process.stdin.close()
            status = self._process.wait()
            cause = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
            self.exited.set_result(f"faultline's engine process {cause}" if status else "it was stopped")
            self._fail_calls()

    def _fail_calls(self) -> None:
        """Give an error to the calls that have no response, once the engine has exited."""
        error = {"error": self._exit_error.__name__, "arguments": [f"the run has ended: {self.exited.result()}"]}
        with suppress(KeyError):
            while True:
                self._responses.popitem()[1].set_result(error)

    def close(self) -> None:
        """Stop the engine and everything that it started, and block until it has exited."""
        if not self.is_usable:
            return
        self._write("")  # closing the pipe is not enough, because a fork in C code may hold it too
        if threading.current_thread() is self._reader:  # called by the garbage collector
            return
        try:
            self._reader.join(_EXIT_TIMEOUT_S)
        finally:
            self._process.kill()  # its children exit with it

    async def close_async(self) -> None:
        """Do the same as `close` without blocking. If the wait is cancelled, block until the engine has exited."""
        killer = threading.Timer(_EXIT_TIMEOUT_S, self._process.kill)  # a thread works under asyncio and Trio alike
        killer.start()
        try:
            self._write("")
            await wait_for(self.exited)
        finally:
            killer.cancel()
            self.close()
            killer.join()


_connections: weakref.WeakSet[Connection] = weakref.WeakSet()
_idle_engines: list[Connection] = []


def take_engine(cwd: str | None = None) -> Connection:
    """Return an idle or a new engine, which the caller must close."""
    try:
        while not (engine := _idle_engines.pop()).is_usable:
            pass
    except IndexError:
        engine = Connection()
    engine.send_context(cwd)
    return engine


@contextmanager
def borrow_engine() -> Iterator[Connection]:
    """Yield an engine, and keep it afterwards for the next call."""
    engine = take_engine()
    try:
        yield engine
    except UsageError:
        _idle_engines.append(engine)
        raise
    except BaseException:
        engine.close()  # it may still be working
        raise
    _idle_engines.append(engine)


@atexit.register
def close_idle_engines() -> None:
    while _idle_engines:
        _idle_engines.pop().close()


def _disown_connections() -> None:
    for connection in _connections:
        connection.disown()


os.register_at_fork(after_in_child=_disown_connections)


def require_numbers(**arguments: object) -> None:
    """Raise `TypeError` unless each argument is a number or None."""
    for name, value in arguments.items():
        if value is not None and not isinstance(value, numbers.Real):
            raise TypeError(f"{name} must be a number, not {value!r}")


def copy_as_json(arguments: Mapping[str, object]) -> Message:
    """Return the arguments as the engine would receive them now."""
    return dict(json.loads(json.dumps(arguments, default=_encode_argument)))


def _encode_argument(value: object) -> object:
    match value:
        case os.PathLike():
            return os.fsdecode(value)
        case numbers.Integral():  # such as NumPy's
            return int(value)
        case numbers.Real():
            return float(value)
        case Mapping():
            return dict(value)
        case Iterable() if not isinstance(value, bytes):
            return list(value)
        case _:
            return str(value)  # such as a Decimal; the engine rejects it if it expects another type


def decode[T](value: object, result_type: type[T]) -> T:
    """Convert a JSON value to one of the public classes."""
    return msgspec.convert(value, result_type, dec_hook=lambda path_type, text: path_type(text))


async def wait_for(future: Future[Any]) -> None:
    """Wait until another thread resolves `future`, under asyncio or Trio."""
    try:
        call_soon = asyncio.get_running_loop().call_soon_threadsafe
        done = asyncio.Event()
    except RuntimeError:
        trio = sys.modules["trio"]
        call_soon = trio.lowlevel.current_trio_token().run_sync_soon
        done = trio.Event()

    def wake(_future: object) -> None:
        with suppress(RuntimeError):  # the event loop has ended
            call_soon(done.set)

    future.add_done_callback(wake)
    await done.wait()
