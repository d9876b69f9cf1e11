"""`Unit`: a transaction, or else the requests that a program has sent at once. A *step* is one write of a unit."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import groupby

from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.application.points import NO_REPLIES, extend_digest


@dataclass(eq=False)
class Unit:
    requests: list[RequestRecord]

    @property
    def source(self) -> NodeId:
        return self.requests[0].source

    @property
    def target(self) -> NodeId:
        return self.requests[0].target

    @property
    def sent_us(self) -> Micros:
        return self.requests[0].sent_us

    @property
    def last(self) -> RequestRecord:
        return self.requests[-1]

    @property
    def statements(self) -> list[RequestRecord]:
        """The requests other than `BEGIN`, `COMMIT` and the like."""
        return [each for each in self.requests if each.access != "control"]

    @property
    def shapes(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(each.shape for each in self.statements))

    @property
    def may_write(self) -> bool:
        return any(each.may_write for each in self.requests)

    @property
    def main(self) -> RequestRecord:
        """The statement that names the unit. Earlier ones usually prepare the last write, as a lock or a key does."""
        writes = [each for each in self.statements if each.may_write]
        return writes[-1] if writes else self.statements[0]

    @property
    def ending(self) -> str:
        """The word that ends a transaction of SQL, or "". `EXEC` says nothing, because nearly no `MULTI` is undone."""
        return self.last.command if self.last.access == "control" and self.last.command != "EXEC" else ""

    @property
    def is_answered(self) -> bool:
        return bool(self.last.ended_us) and not self.last.loss

    @property
    def has_found_nothing(self) -> bool:
        return all(each.is_empty or each.is_error for each in self.statements)

    def list_steps(self) -> list[list[RequestRecord]]:
        return [list(step) for _, step in groupby(self.requests, key=_get_point)]

    def find_step(self, request: RequestRecord) -> int:
        return next(index for index, step in enumerate(self.list_steps()) if request in step)

    def digest_replies(self, step_count: int) -> str:
        """Return the digest of the replies to the first steps, as an aim computes it."""
        steps = self.list_steps()[:step_count]
        return extend_digest(NO_REPLIES, (request.result for step in steps for request in step))

    def contains(self, request_id: int) -> bool:
        return any(each.id == request_id for each in self.requests)


def list_units(requests: Iterable[RequestRecord]) -> list[Unit]:
    """Return the units in the order of their first requests. `requests` must be in the order of sending."""
    units = []
    latest: dict[int, Unit] = {}  # by connection
    for request in requests:
        unit = latest.get(request.connection)
        if unit and _continues(unit.last, request):
            unit.requests.append(request)
        else:
            latest[request.connection] = Unit([request])
            units.append(latest[request.connection])
    return [unit for unit in units if unit.statements]


def _get_point(request: RequestRecord) -> tuple[str, int]:
    return request.point_key, request.occurrence


def _continues(previous: RequestRecord, request: RequestRecord) -> bool:
    if request.point_key and _get_point(request) == _get_point(previous):
        return True
    return bool(request.transaction) and request.transaction == previous.transaction
