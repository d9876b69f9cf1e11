"""Works out what PostgreSQL has done with each write, from its responses.

The server completes each statement with a tag, such as `INSERT 0 1`, or with an error. Outside a transaction block, all
statements up to the next Sync, or to the end of a simple query, commit together. ReadyForQuery then confirms that.

The tags decide, since a `COMMIT` can complete as `ROLLBACK`. A statement's text only adds what its tag lacks:

    INSERT a      INSERT 0 1
    SAVEPOINT s   SAVEPOINT    The text has the name.
    INSERT b      INSERT 0 1
    ROLLBACK TO s ROLLBACK     Only the text shows that `a` survives. Without it, both fates are unknown.
"""

# allow-file(prose): parses PostgreSQL's command tags

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from cluster.telemetry.event_types.requests import RequestFate
from cluster.user_systems.decoding.model import Reporter, Request, Settlement
from cluster.user_systems.decoding.sql_steps import UNKNOWN_STEP, Step
from cluster.user_systems.decoding.transaction import Transaction

_SAVEPOINTS_MAX: Final = 1_000  # a loop that never releases its savepoints only returns to the newest


@dataclass(slots=True)
class Progress:
    """A request, the statements that it has yet to complete, and the first request of its transaction."""

    request: Request
    steps: Sequence[Step]
    transaction: int | None = None

    def take_step(self) -> Step:
        if not self.steps or self.steps[0] == UNKNOWN_STEP:  # which stands for any number of statements
            return UNKNOWN_STEP
        step = self.steps[0]
        self.steps = self.steps[1:]
        return step


class _Savepoint(NamedTuple):
    name: str  # "" stands for any number of forgotten ones
    position: int


class PostgresFates:
    def __init__(self, reporter: Reporter) -> None:
        self.transaction = Transaction(reporter)
        self._savepoints: list[_Savepoint] = []
        self._is_in_block = False
        self._may_have_committed = False  # inside a procedure
        self._has_failed = False  # since the last ReadyForQuery
        self._latest: int | None = None  # the request that the server ran last

    def complete(self, progress: Progress, tag: str, *, is_alone: bool) -> None:
        """Handle a statement's success. `is_alone` says that a Sync follows its request."""
        step = self._start_step(progress)
        self._is_in_block |= tag in ("BEGIN", "START TRANSACTION")
        self._join(progress, is_alone=is_alone)
        match tag:
            case "BEGIN" | "START TRANSACTION":
                pass
            case "COMMIT":
                self._end("committed", is_chained=step.is_chained)
            case "PREPARE TRANSACTION":  # any connection can commit it later
                self._end("unknown")
            case "ROLLBACK" if step.verb == "commit" and not self._is_in_block:
                self._end("unknown")  # a misplaced PREPARE TRANSACTION has this tag, although it undoes nothing
            case "ROLLBACK" if step.verb in ("commit", "rollback"):
                self._end(self._undone, is_chained=step.is_chained)
            case "ROLLBACK":
                self._roll_back_to(step.name)
            case "SAVEPOINT":
                self._add_savepoint(step.name)
            case "RELEASE":
                self._release(step.name)
            case _ if step.may_write:
                self.transaction.add_write(progress.request)

    def fail(self, progress: Progress | None, *, is_fatal: bool) -> None:
        """Handle an error, which undoes the writes since the newest savepoint. A fatal one ends the connection."""
        self._has_failed = True
        if progress is not None:
            self._join(progress, is_alone=True)
            has_writes_left = any(step.may_write for step in progress.steps)
            may_commit = not self._is_in_block or any(step.may_commit for step in progress.steps)
            self._may_have_committed |= is_fatal and may_commit
            if progress.steps:
                self._start_step(progress)
            if has_writes_left:
                self.transaction.add_write(progress.request)
            progress.steps = ()
        elif is_fatal:
            self._may_have_committed |= not self._is_in_block
            self._latest = None
        since = 0
        if self._savepoints and not is_fatal:
            since = self._savepoints[-1].position
        self.transaction.settle(self._undone, self._latest, since)

    def lose_server(self, unanswered: Iterable[Progress | None]) -> None:
        """Handle a pooler that has given up. Its server can still run all that the client has sent, even a commit."""
        for progress in unanswered:
            if progress is not None:
                self._may_have_committed |= any(step.may_commit for step in progress.steps)

    def skip(self, progress: Progress) -> None:
        """Handle a request that the server has discarded after an error."""
        self._join(progress, is_alone=True)
        position = self.transaction.position
        self.transaction.add_write(progress.request)
        self.transaction.settle("rolled-back", self._latest, position)

    def become_ready(self, *, is_idle: bool) -> None:
        if is_idle:
            self._end(self._undone if self._has_failed else "committed")
        self._is_in_block = not is_idle
        self._has_failed = False

    def predict_end(self, unanswered: Iterable[Progress | None]) -> list[Settlement]:
        """Return the fates if nothing more is sent or received. None stands for a Sync."""
        waiting = self.transaction.list_open()
        undone: list[int] = []  # by a rollback, unless an earlier error makes the server skip that
        in_doubt: dict[int, int | None] = {}  # with the request that may have committed each
        if self._may_have_committed:
            in_doubt = dict.fromkeys(waiting)
        is_in_block = self._is_in_block
        has_sent_begin = False  # the server may skip it too, so it only counts until the next Sync
        latest = self._latest
        for progress in unanswered:
            if progress is None:
                if not is_in_block and not has_sent_begin:
                    in_doubt.update(dict.fromkeys(waiting, latest))
                    waiting = []
                has_sent_begin = False
                continue
            latest = progress.request.number
            for step in progress.steps:
                if step.may_write:
                    waiting.append(latest)
                is_free_procedure = step.verb == "procedure" and not is_in_block and not has_sent_begin
                if step.may_commit or is_free_procedure:
                    in_doubt.update(dict.fromkeys(undone + waiting, latest))
                    undone = []
                elif step.verb == "rollback":
                    undone += waiting
                else:
                    has_sent_begin |= step.verb == "begin"
                    continue
                waiting = []
                is_in_block = has_sent_begin = False
        settlements = {number: self.transaction.predict(number, "abandoned") for number in undone + waiting}
        for number, settled_by in in_doubt.items():
            settlements[number] = Settlement(number, "unknown", settled_by)
        return list(settlements.values())

    @property
    def _undone(self) -> RequestFate:
        return "unknown" if self._may_have_committed else "rolled-back"

    def _start_step(self, progress: Progress) -> Step:
        step = progress.take_step()
        self._latest = progress.request.number
        self._may_have_committed |= step.verb == "procedure" and not self._is_in_block
        return step

    def _join(self, progress: Progress, *, is_alone: bool) -> None:
        if self._is_in_block or self.transaction.has_begun or not is_alone:
            progress.transaction = self.transaction.join(progress.request)

    def _end(self, fate: RequestFate, *, is_chained: bool = False) -> None:
        self.transaction.end(fate, self._latest)
        self._savepoints.clear()
        self._is_in_block = is_chained
        self._may_have_committed = False

    def _add_savepoint(self, name: str) -> None:
        if not name:  # it may hide an earlier one
            self._savepoints.clear()
        self._savepoints.append(_Savepoint(name, self.transaction.position))
        if len(self._savepoints) > _SAVEPOINTS_MAX:
            self._savepoints[:2] = [_Savepoint("", self._savepoints[1].position)]

    def _find_savepoint(self, name: str) -> int | None:
        for index in reversed(range(len(self._savepoints))):
            if name and self._savepoints[index].name == name:
                return index
        return None

    def _release(self, name: str) -> None:
        index = self._find_savepoint(name)
        if index is None:
            self._add_savepoint("")
        else:
            del self._savepoints[index:]

    def _roll_back_to(self, name: str) -> None:
        index = self._find_savepoint(name)
        if index is None:
            self.transaction.settle("unknown", self._latest)
            self._add_savepoint("")
            self._is_in_block &= bool(name)  # without its text, it may have been a plain ROLLBACK
        else:
            del self._savepoints[index + 1 :]
            self.transaction.settle("rolled-back", self._latest, self._savepoints[index].position)
