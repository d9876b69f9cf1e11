"""The engine's main loop, which reads requests from standard input and writes messages to standard output.

Both are JSON lines:
- A request is `{"id": 1, "method": "run", "arguments": {…}}`. An empty line asks the engine to exit.
- `{"cwd": …, "environ": {…}}` sets the context of the requests that follow, and has no response.
- A response is `{"id": 1, "result": …}` or `{"id": 1, "error": CLASS, "arguments": […]}`.
- A message without an `id` is an update from a lab.

Invariant: when standard input ends, even because the user's process was killed, the engine stops its work and exits.
"""

import asyncio
import json
import os
import signal
import tempfile
import threading
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from importlib import import_module
from queue import SimpleQueue
from typing import Any

import msgspec

from cluster.core import errors
from cluster.processes import prestart
from cluster.runtime.interrupts import resend_discarded_interrupts
from cluster.text.escaping import escape_controls
from faultline import _errors
from faultline._verdicts import BaseReport
lazy from faultline._engine.lab import EngineLab

Request = dict[str, Any]

_MODULE_BY_FUNCTION = {
    "check": "histories",
    "simulate": "simulation",
    "run_incident": "incidents",
    "validate_lab": "options",
}


class _Channel:
    """The pipes to the user's process. It takes them over, so that other code and child processes cannot use them."""

    def __init__(self) -> None:
        self.requests: SimpleQueue[Request | None] = SimpleQueue()
        self._input = open(os.dup(0), "rb")
        self._output = open(os.dup(1), "wb")
        with open(os.devnull, "rb") as null:
            os.dup2(null.fileno(), 0)
        os.dup2(2, 1)

    def read_requests(self) -> None:
        """Queue the requests until the input ends, and then interrupt the main thread."""
        with self._input:
            while (line := self._input.readline()).endswith(b"}\n"):
                self.requests.put(json.loads(line))
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
        # A signal that arrives just before the main thread blocks is handled only when something else wakes it.
        self.requests.put(None)

    def send(self, message: Mapping[str, object]) -> None:
        line = json.dumps(msgspec.to_builtins(message, enc_hook=os.fspath))
        with suppress(BrokenPipeError):  # the user's process has exited, so the input ends too
            self._output.write(f"{line}\n".encode())
            self._output.flush()

    def close(self) -> None:
        with suppress(BrokenPipeError):
            self._output.close()

    @contextmanager
    def respond(self, request: Request) -> Iterator[dict[str, object]]:
        """Yield the response to `request`, and send it when the block ends. An exception becomes an error response.

        Error messages, reasons and warnings are escaped, because Python and pytest print them unchanged.
        """
        response = {"id": request["id"]}
        try:
            yield response
        except Exception as error:  # noqa: BLE001 - the user's process raises it
            public = _convert_error(error)
            response |= {"error": type(public).__name__, "arguments": [escape_controls(text) for text in public.args]}
        if isinstance(report := response.get("result"), BaseReport):
            warnings = tuple(map(escape_controls, report.warnings))
            response["result"] = replace(report, reason=escape_controls(report.reason), warnings=warnings)
        self.send(response)


def _convert_error(error: Exception) -> _errors.FaultlineError:
    match error:
        case _errors.FaultlineError():
            return error
        case errors.UsageError():
            return _errors.UsageError(str(error))
        case errors.EnvironmentFailed():
            return _errors.EnvironmentFailed(str(error))
        case errors.FaultlineError():
            return _errors.FaultlineError(str(error))
        case _:
            return _errors.EnvironmentFailed(f"internal error:\n{''.join(traceback.format_exception(error))}")


def _serve(channel: _Channel) -> None:
    """Run one function at a time, in the main thread, where it can be interrupted. After "start", serve that lab."""
    while request := channel.requests.get():
        if "environ" in request:
            _set_context(**request)
        elif request["method"] == "start":
            asyncio.run(_serve_lab(channel, request))
        else:
            with channel.respond(request) as response:
                module = import_module(f"faultline._engine.{_MODULE_BY_FUNCTION[request['method']]}")
                response["result"] = getattr(module, request["method"])(**request["arguments"])


def _set_context(cwd: str, environ: Mapping[str, str]) -> None:
    os.chdir(cwd if os.access(cwd, os.X_OK) else "/")
    os.environ.clear()
    os.environ.update(environ)
    tempfile.tempdir = None  # it caches TMPDIR


async def _serve_lab(channel: _Channel, start: Request) -> None:
    """Run the methods of one `EngineLab` concurrently. They start in the order of their requests."""
    prestart.start("cluster.supervisor_main")  # first, so that both processes import their modules in parallel

    async def handle(request: Request) -> None:
        with channel.respond(request) as response:
            response["result"] = await getattr(lab, request["method"])(**request["arguments"])

    lab = EngineLab(channel.send)
    try:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(handle(start))
            while request := await asyncio.to_thread(channel.requests.get):
                tasks.create_task(handle(request))
    finally:
        channel.requests.put(None)  # ends the thread that waits for a request
        await lab.stop()


def main() -> None:
    """Serve requests until the input ends."""
    signal.signal(signal.SIGINT, signal.default_int_handler)  # the user's process may ignore it
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    channel = _Channel()
    with suppress(KeyboardInterrupt), resend_discarded_interrupts():
        threading.Thread(target=channel.read_requests, daemon=True).start()
        _serve(channel)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a resent interrupt may come after the work has ended
    channel.close()
