"""`DeadThreads`: finds the threads and tasks that an uncaught exception has ended, in the stderr of users' programs."""

# allow-file(prose): parses the errors of other programs

import re
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.text.stderr_errors import FAULT_SYMPTOM, LastError

# What asyncio, Tokio, Python, the JVM and Rust print. A program may have caught any other exception that it logs.
_DEATH = re.compile(
    r"(?P<task>Task exception was never retrieved|^thread 'tokio.* panicked)"
    r"|(?P<thread>^Exception in thread |^thread .* panicked)"
)
_CHAINED = ("During handling of the above exception", "The above exception was the direct cause")
_DEATHS_MAX = 1_000  # a thread can die at every request


class DeadThread(NamedTuple):
    at_us: Micros
    node: NodeId
    noun: str
    error: LastError

    @property
    def is_unexpected(self) -> bool:
        return not FAULT_SYMPTOM.search(self.error.message)

    @property
    def event(self) -> str:
        return f"a {self.noun} of {self.node} died"

    def describe(self, notes: Iterable[str] = ()) -> str:
        """Return the event, and its exception unless one of the `notes` quotes that."""
        is_quoted = any(self.error.message in note for note in notes)
        return self.event if is_quoted else f"{self.event}: {self.error.text}"


class DeadThreads:
    def __init__(self) -> None:
        self._deaths = deque[DeadThread](maxlen=_DEATHS_MAX)
        self._printing: dict[NodeId, LastError] = {}

    def feed(self, at_us: Micros, node: NodeId, line: str) -> None:
        if found := _DEATH.search(line):
            self._printing[node] = LastError()
            self._deaths.append(DeadThread(at_us, node, str(found.lastgroup), self._printing[node]))
        if error := self._printing.get(node):
            is_complete = error.frame and not error.message.endswith(":")
            if line.startswith(_CHAINED):  # the thread died of the last one
                error.clear()
            elif is_complete and line[:1].strip() and not line.startswith("Caused by: "):
                del self._printing[node]
            else:
                error.feed(line)

    def list_deaths(self) -> list[DeadThread]:
        return [each for each in self._deaths if each.error.frame]

    def find_unexpected(self) -> DeadThread | None:
        return next((each for each in self.list_deaths() if each.is_unexpected), None)

    def find_last(self) -> DeadThread | None:
        """If a run ends unlike it began, a death is the likeliest cause, even if it was only of a fault's symptom."""
        return next(reversed(self.list_deaths()), None)
