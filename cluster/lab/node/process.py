"""The entry point of a node process, which the zygote forks.

Exit codes:
    0  Asked to stop, or the supervisor disconnected.
    1  Internal error.
    2  Malformed spec.
    4  The disk, port or supervisor cannot be used. One line on standard error says which.

Invariant: when the control connection closes, the process exits within milliseconds, without waiting for the disk.
"""

import asyncio
import os
import signal
import sys
from typing import Any, NoReturn

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.lab.node.node import EXIT_DEFECT, EXIT_ENVIRONMENT, EXIT_OK, Node
from cluster.processes.limits import describe_limit_error
from cluster.runtime.event_loop import loop_factory
from cluster.telemetry.specs import NodeSpec

EXIT_USAGE = 2
# The storage thread must reacquire the GIL quickly after fdatasync. With the default interval, a busy event loop would
# add 5 ms to every commit.
SWITCH_INTERVAL_S = 0.0005


def run(spec: bytes) -> None:
    """Run the node that `spec`, a msgpack `NodeSpec`, describes. Exit the process when it ends."""
    try:
        decoded = msgspec.msgpack.decode(spec, type=NodeSpec)
    except UNDECODABLE as error:
        _exit(EXIT_USAGE, f"malformed node spec: {error}")
    os.nice(decoded.niceness)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the UI process handles Ctrl-C
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    with asyncio.Runner(loop_factory=loop_factory()) as runner:
        code = runner.run(_run_node(decoded))
        _exit(code)


async def _run_node(spec: NodeSpec) -> int:
    loop = asyncio.get_running_loop()
    node = Node(spec, _exit_on_disconnect)
    loop.add_signal_handler(signal.SIGTERM, node.end)
    loop.set_exception_handler(lambda _, context: _callback_failed(node, context))
    try:
        return await node.run()
    except Exception as error:  # noqa: BLE001 - reported, logged and reflected in the exit code
        if reason := describe_limit_error(error):
            node.fail(reason)
            return EXIT_ENVIRONMENT
        node.fail_internally(error)
        return EXIT_DEFECT


def _callback_failed(node: Node, context: dict[str, Any]) -> None:
    """Handle an event loop exception. An `OSError`, such as running out of descriptors, is only a warning."""
    error = context.get("exception")
    message = str(context.get("message"))
    if isinstance(error, OSError):
        node.warn("system", f"{message}: {error.strerror or error}")
    else:
        node.fail_internally(error if isinstance(error, BaseException) else RuntimeError(message))


def _exit_on_disconnect(reason: str) -> None:
    _exit(EXIT_ENVIRONMENT if reason else EXIT_OK, reason)


def _exit(code: int, line: str = "") -> NoReturn:
    """Exit immediately. Interpreter shutdown would join the storage thread, which a hung disk can block."""
    if line:
        sys.stderr.write(line + "\n")
    sys.stderr.flush()
    sys.stdout.flush()
    os._exit(code)


loop_factory()  # imports uvloop once in the zygote, which saves 10 ms per node

__all__ = ["EXIT_DEFECT", "EXIT_ENVIRONMENT", "EXIT_OK", "EXIT_USAGE", "loop_factory", "run"]
