"""Selects the requests around a fault, as in this story of a lock:

    worker1 to redis: SET lock 7f NX PX 2000 → OK      before the fault
    worker1 to db: SELECT balance FROM account → 10    the request at which it struck
    worker1 is paused for 3.0 s before it reads the response
    worker2 to redis: SET lock 9c NX PX 2000 → OK      another program gets the same result meanwhile
    worker2 to db: UPDATE account SET balance = 30     the last such write meanwhile
    worker1 resumes
    worker1 to db: UPDATE account SET balance = 20     the next write

Each function takes all requests of the run, in the order in which they were sent.
"""

from collections.abc import Iterator, Sequence

from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.applications.request_wording import SLOW_US
from cluster.failure_story.suspects import Fault, is_begin
from cluster.telemetry.event_types.requests import RequestRecord

_POLLS_MIN = 3  # equal results in a row, after which another result is news
_WRITES_MAX = 2  # on one side of a fault, so that the story fits on a screen
_STALLED_MAX = 12  # each takes a pass over the nearby requests
_NEARBY_US: Micros = 3 * SECOND  # an earlier or later request belongs to other work
_ROUND_TRIPS_US: Micros = 100 * MS  # the end of a partition lets all of its programs continue at once


def list_around(requests: Sequence[RequestRecord], fault: Fault) -> Iterator[RequestRecord]:
    """Yield the requests that show what a fault has interrupted, the most telling first."""
    began_us = fault.line.at_us
    ended_us = fault.ended_us
    struck = fault.request
    victims = fault.line.nodes
    near = _list_nearby(requests, fault)
    if struck is None and (struck := _find_stalled(near, fault)):  # to its sender, the fault was like a pause
        victims = (struck.source,)
        began_us = struck.sent_us
        ended_us = struck.ended_us
        yield struck
    own = [each for each in near if each.source in victims]
    if not own:  # a database's callers show what it has lost
        writes = [each for each in near if each.target in victims and each.may_write and each.sent_us <= began_us]
        yield from writes[-_WRITES_MAX:]
        return
    if struck:
        earlier = [each for each in own if each.id <= struck.id]
    else:
        earlier = [each for each in own if each.sent_us <= began_us]
    work = _find_unit_of_work(earlier)
    if fault.verb == "crash":  # the next request belongs to new work
        yield from work
        return
    finish = [each for each in own[len(earlier) :] if each.access != "read"][:1]
    yield from work[:1] + finish
    others = [each for each in near if each.source not in victims]
    during = [each for each in others if began_us < each.ended_us and each.sent_us <= ended_us + _ROUND_TRIPS_US]
    yield from _list_rivals(work + finish, during)
    yield from work[1:]


def list_takeover(requests: Sequence[RequestRecord], fault: Fault) -> list[RequestRecord]:
    """Return the write with which a polling program succeeded during a fault, and the victim's last one there."""
    victims_writes: dict[str, RequestRecord] = {}  # by subject
    polls: dict[tuple[str, str], tuple[str, int]] = {}  # the latest result, and how often in a row
    for each in requests:
        if not each.may_write or each.sent_us > fault.ended_us:
            continue
        subject = each.subject or each.shape
        is_victims = each.source in fault.line.nodes
        is_earlier = each.sent_us <= fault.line.at_us
        if is_victims and is_earlier:
            victims_writes[subject] = each
        if is_victims or is_earlier or each.is_error or each.loss:
            continue
        result, count = polls.get((each.source, each.shape), ("", 0))
        if each.result != result:
            if count >= _POLLS_MIN and subject in victims_writes:
                return [victims_writes[subject], each]
            count = 0
        polls[each.source, each.shape] = each.result, count + 1
    return []


def list_lockout(requests: Sequence[RequestRecord], fault: Fault) -> list[RequestRecord]:
    """Return the later attempts at a struck write, if they all got one other result, as for a lock that stays taken."""
    struck = fault.request
    if struck is None or not struck.may_write or not struck.result:
        return []
    attempts = [each for each in requests if (each.shape, each.item) == (struck.shape, struck.item) and each.result]
    later = [each for each in attempts if each.id > struck.id]
    results = {each.result for each in later}
    # A queue that has run empty looks the same, but each of its earlier results was another job.
    was_usual = any(each.result == struck.result for each in attempts if each.id < struck.id)
    if was_usual and len(later) >= _POLLS_MIN and len(results) == 1 and struck.result not in results:
        return later
    return []


def _list_nearby(requests: Sequence[RequestRecord], fault: Fault) -> list[RequestRecord]:
    first_us = fault.line.at_us - _NEARBY_US
    last_us = fault.ended_us + _NEARBY_US
    return [each for each in requests if first_us <= each.sent_us <= last_us and not is_begin(each)]


def _list_rivals(work: Sequence[RequestRecord], during: Sequence[RequestRecord]) -> Iterator[RequestRecord]:
    """Yield the requests with which other programs did the victim's work during the fault."""
    writes = [each for each in work if each.may_write]
    for write in writes[:1]:  # the first often takes a lock, which nobody else should get meanwhile
        yield from [each for each in during if (each.shape, each.result) == (write.shape, write.result)][:1]
    for write in writes[1:2]:  # and the second changes the data
        yield from [each for each in during if each.shape == write.shape and not each.is_error][-1:]


def _find_unit_of_work(requests: Sequence[RequestRecord]) -> list[RequestRecord]:
    """Return a program's last requests, since its longest rest in the last round of its loop."""
    shapes: set[str] = set()
    start = len(requests)
    while start and requests[start - 1].shape not in shapes:
        start -= 1
        shapes.add(requests[start].shape)

    def measure_rest_us(index: int) -> Micros:
        return requests[index].sent_us - requests[index - 1].sent_us if index else _NEARBY_US

    first = max(range(start, len(requests)), key=measure_rest_us, default=0)
    return list(requests[first:])


def _find_stalled(requests: Sequence[RequestRecord], fault: Fault) -> RequestRecord | None:
    """Return the request that a fault has delayed with the most work before it, such as the taking of a lock."""
    if fault.verb in ("pause", "crash") and any(each.source in fault.line.nodes for each in requests):
        return None  # the fault's own target is the victim
    stalled = []
    for request in requests:
        overlap_us = min(request.ended_us, fault.ended_us) - max(request.sent_us, fault.line.at_us)
        if request.result and overlap_us >= SLOW_US:
            stalled.append(request)

    def measure_work(request: RequestRecord) -> int:
        earlier = [each for each in requests if each.source == request.source and each.id <= request.id]
        return len(_find_unit_of_work(earlier))

    return max(stalled[:_STALLED_MAX], key=measure_work, default=None)
