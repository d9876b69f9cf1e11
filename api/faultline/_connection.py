"""The connection to an *engine*: a child process that implements the API. `faultline._engine.server` has the protocol.

A thread reads the engine's messages, so a connection works from any thread and any event loop.

Invariants:
- Every call ends when the engine exits.
- The engine exits when the connection is closed or this process ends.
"""

from __future__ import annotations

import itertools
import json
import os
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from typing import Any, Generic, Literal, TypeVar

import msgspec

from faultline import _errors
from faultline._errors import EnvironmentFailed, LabStopped, is_deliberate

__tracebackhide__ = is_deliberate

StrPath = str | os.PathLike[str]
Message = dict[str, Any]
T = TypeVar("T")

_EXIT_TIMEOUT_S = 30.0
_API_DIR = Path(__file__).resolve().parents[1]
# The folder that contains `cluster`: in an installation, or else in a checkout.
_PACKAGES_DIR = _API_DIR / "faultline_packages" if (_API_DIR / "faultline_packages").is_dir() else _API_DIR.parent
# The supervisor starts first, so that both processes import their modules in parallel.
_ENGINE_SCRIPT = """\
import gc, sys
packages, api, kind = sys.argv[1:]
sys.path[:0] = [packages] if api in sys.path else [packages, api]
gc.disable()
if kind == "lab":
    from cluster.processes import prestart
    prestart.start("cluster.supervisor")
    import faultline._engine.lab
from faultline._engine.server import main
gc.freeze()
gc.enable()
main(kind)
"""


class Call(Generic[T]):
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
    """A running engine. `on_update` is called in the reading thread, with each message that is not a response.

    Attributes:
        exited: Resolves when the engine has exited, with a description of the exit.
    """

    def __init__(
        self,
        kind: Literal["lab", "functions"],
        on_update: Callable[[Message], None] = lambda update: None,
        cwd: str | None = None,
    ) -> None:
        self.exited: Future[str] = Future()
        self._exit_error = LabStopped if kind == "lab" else EnvironmentFailed
        self._on_update = on_update
        self._ids = itertools.count()
        self._responses: dict[int, Future[Message]] = {}
        self._write_lock = threading.RLock()
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-c", _ENGINE_SCRIPT, _PACKAGES_DIR, _API_DIR, kind],
                cwd=cwd,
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

    def call(self, result_type: type[T], method: str, /, **arguments: object) -> Call[T]:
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
        """Close the connection. If the wait is cancelled, block until the engine has exited."""
        try:
            self._write("")
            await wait_for(self.exited)
        finally:
            self.close()


_connections: weakref.WeakSet[Connection] = weakref.WeakSet()


def _disown_connections() -> None:
    for connection in _connections:
        connection.disown()


os.register_at_fork(after_in_child=_disown_connections)


def _encode_argument(value: object) -> object:
    match value:
        case os.PathLike():
            return os.fsdecode(value)
        case Mapping():
            return dict(value)
        case Iterable() if not isinstance(value, bytes):
            return list(value)
        case _:
            return str(value)  # such as a Decimal; the engine rejects it if it expects another type


def decode(value: object, result_type: type[T]) -> T:
    """Convert a JSON value to one of the public classes."""
    return msgspec.convert(value, result_type, dec_hook=lambda path_type, text: path_type(text))


async def wait_for(future: Future[Any]) -> None:
    """Wait until another thread resolves `future`, under asyncio or Trio."""
    import asyncio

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
