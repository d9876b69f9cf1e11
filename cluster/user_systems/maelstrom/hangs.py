"""Reports nodes that are running but have stopped working.

A hang is reported as a warning, not a violation, because a hung node cannot be distinguished from one that is slow or
is waiting for a partition to heal.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Final

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.text.stderr_errors import LastError
from cluster.user_systems.clients.requests import Clients
from cluster.user_systems.maelstrom.initialization import PipeState
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Clock, Outbox

# Shorter than the usual client timeout, so that a hang just before the end of a run is still reported.
HANG_THRESHOLD_US: Final[Micros] = 4 * SECOND
# A closed stdout counts as a hang only after this delay, because it usually means that the process is about to exit.
_EXIT_DELAY_US: Micros = SECOND
_CHECK_INTERVAL_US: Micros = 500 * MS


class HangDetector:
    """Warns once per hang.

    Attributes:
        stdout_closed_us: For each node whose stdout has ended but whose process has not exited, the time on `clock` at
            which stdout ended. The caller maintains it.
        errors: Follows the stderr of each node's current process. The caller maintains it too.
    """

    def __init__(self, nodes: Sequence[NodeId], clients: Clients, clock: Clock, outbox: Outbox) -> None:
        self._clients = clients
        self._clock = clock
        self._outbox = outbox
        self._last_exempt_us = dict.fromkeys(nodes, 0)  # when each node was last unable to work
        self._hung: set[NodeId] = set()
        self._due_us: Micros = 0
        self.stdout_closed_us: dict[NodeId, Micros] = {}
        self.errors = {node: LastError() for node in nodes}

    def check(self, exempt: Collection[NodeId], inspect_pipes: Callable[[NodeId], PipeState]) -> None:
        """Report new hangs. Skip the `exempt` nodes, which are not expected to make progress, such as paused nodes."""
        now_us = self._clock.lab_us
        self._last_exempt_us |= dict.fromkeys(exempt, now_us)
        if now_us < self._due_us:
            return
        self._due_us = now_us + _CHECK_INTERVAL_US
        for node, last_exempt_us in self._last_exempt_us.items():
            symptom = self._diagnose(node, inspect_pipes) if self._is_overdue(last_exempt_us) else ""
            if not symptom:
                self._hung.discard(node)
            elif node not in self._hung:
                self._hung.add(node)
                # Reports show only the first warning of each code.
                code = "hang after error" if self.errors[node].text else "hang"
                self._outbox.report_problem(node, code, f"{node} {symptom}", ProblemKind.WARNING)

    def _is_overdue(self, since_us: Micros | None, limit_us: Micros = HANG_THRESHOLD_US) -> bool:
        return since_us is not None and self._clock.lab_us - since_us >= limit_us

    def _diagnose(self, node: NodeId, inspect_pipes: Callable[[NodeId], PipeState]) -> str:
        """Return the symptom of a hang, or ""."""
        if self._is_overdue(self.stdout_closed_us.get(node), _EXIT_DELAY_US):
            return "closed its stdout without exiting, and is treated as down"
        if node not in self._clients.ready:
            return ""
        pipes = inspect_pipes(node)
        duration = f"{HANG_THRESHOLD_US // SECOND} s"
        error = self.errors[node].text and f"its last error was {self.errors[node].text}"
        if pipes.unread_age_us >= HANG_THRESHOLD_US:
            return f"has not read its pending input for {duration}; {error or 'it is blocked or overloaded'}"
        if not self._is_overdue(self._clients.silent_since_us.get(node)):
            return ""
        cause = (
            "its last output does not end with a newline"
            if pipes.partial_output
            else error or "it is blocked, waits for a message, or has not flushed stdout"
        )
        return f"has sent nothing for {duration} after a client request; {cause}"
