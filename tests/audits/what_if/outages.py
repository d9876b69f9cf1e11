"""Finds the outages and the slow time in a whole history of client requests.

A *gap* begins at an invocation, or at a success while other requests are pending. It ends at the next success of any
request, or where the workload becomes idle. A long gap is an outage, unless the clients had stopped sending requests,
or the cluster was only slow. A period is a pair of its start and its end.
"""

from dataclasses import dataclass
from math import inf

from cluster.core.types import MS, SECOND
from cluster.telemetry.history.history_line import NOT_SWAPPED

_NOTICEABLE_US = 100 * MS  # the shortest outage, slow request, and piece of slow time
_WAIT_MIN_US = 50 * MS  # a redirect to the leader takes less
_SLOWNESS_MAX_US = SECOND  # a longer gap is an outage, however slow the cluster is
_IDLE_US = 2 * SECOND
_BATCH_US = 20 * MS  # a disk completes the writes of one batch within this time


@dataclass
class _Request:
    start_us: int
    is_write: bool
    end_us: float = inf
    has_succeeded: bool = False

    @property
    def duration_us(self):
        return self.end_us - self.start_us


@dataclass
class _Gap:
    start_us: int
    end_us: int


def find_outages_and_slow_time(history, end_us):
    """Return the outages and the periods of slow time in a history that was recorded until `end_us`."""
    requests, gaps = _read_history(history, end_us)
    outages = []
    slow = []
    for gap in gaps:
        if gap.end_us - gap.start_us < _NOTICEABLE_US or _have_clients_stopped(gap, requests):
            continue
        periods = slow if _is_slowness(gap, requests) else outages
        periods.append((gap.start_us, gap.end_us))
    late = [request for request in requests if request.has_succeeded and request.duration_us >= _NOTICEABLE_US]
    slow += [(request.start_us, request.end_us) for request in late]
    slow += _list_rests(late, requests)
    pieces = _subtract(_merge(slow), outages)
    return outages, [(start_us, until_us) for start_us, until_us in pieces if until_us - start_us >= _NOTICEABLE_US]


def _read_history(history, end_us):
    requests = []
    gaps = []
    pending = {}
    gap_start_us = None
    previous_us = 0
    for line in history:
        if line.kind == "invoke":
            if gap_start_us is not None and not pending and line.at_us - previous_us >= _IDLE_US:
                gaps.append(_Gap(gap_start_us, previous_us))
                gap_start_us = None
            if gap_start_us is None:
                gap_start_us = line.at_us
            pending[line.process] = _Request(line.at_us, is_write=line.f != "read")
            requests.append(pending[line.process])
        else:
            request = pending.pop(line.process)
            request.end_us = line.at_us
            request.has_succeeded = line.kind == "ok" or line.error == NOT_SWAPPED
            if request.has_succeeded:
                gaps.append(_Gap(gap_start_us, line.at_us))
                gap_start_us = line.at_us if pending else None
        previous_us = line.at_us
    if gap_start_us is not None:
        is_idle = not pending and end_us - previous_us >= _IDLE_US
        gaps.append(_Gap(gap_start_us, previous_us if is_idle else end_us))
    return requests, gaps


def _has_failure(requests, start_us, end_us):
    return any(not request.has_succeeded and start_us < request.end_us <= end_us for request in requests)


def _have_clients_stopped(gap, requests):
    if _has_failure(requests, gap.start_us + _WAIT_MIN_US, gap.end_us):
        return False
    pending = [request for request in requests if request.start_us <= gap.end_us <= request.end_us]
    return all(gap.end_us - request.start_us < _WAIT_MIN_US for request in pending)


def _is_slowness(gap, requests):
    length_us = gap.end_us - gap.start_us
    if length_us >= _SLOWNESS_MAX_US:
        return False
    pending = [request for request in requests if request.start_us <= gap.end_us <= request.end_us]
    was_awaited = any(2 * (gap.end_us - request.start_us) >= length_us for request in pending)
    if _has_failure(requests, gap.start_us, gap.end_us) and not was_awaited:
        return False
    writes = _list_successful_writes(requests)
    before = [write for write in writes if write.end_us <= gap.start_us]
    after = [write for write in writes if write.start_us >= gap.end_us and write.end_us <= gap.end_us + _IDLE_US]
    # A write that finishes at once may have just caught a batch, so the one after it counts too.
    caught = [write for write in after if write.end_us - gap.end_us < _BATCH_US]
    waits_us = [write.duration_us for write in _find_slowest_of_last_batch(before)]
    for write in after[: len(caught) + 1]:
        overtaken = [each for each in requests if gap.end_us <= each.start_us <= write.end_us <= each.end_us]
        waits_us += [write.end_us - each.start_us for each in overtaken]  # which include the write itself
    return any(2 * wait_us >= length_us for wait_us in waits_us)


def _list_successful_writes(requests):
    writes = [request for request in requests if request.is_write and request.has_succeeded]
    return sorted(writes, key=lambda write: write.end_us)


def _find_slowest_of_last_batch(writes):
    """Return a list with that write, or an empty one."""
    slowest = []
    for write in writes:
        if not slowest or write.end_us - slowest[0].end_us >= _BATCH_US or write.duration_us >= slowest[0].duration_us:
            slowest = [write]
    return slowest


def _list_rests(late, requests):
    """List the periods from a late write to the start of the next late request."""
    writes = _list_successful_writes(requests)
    for request in late:
        for write in _find_slowest_of_last_batch([write for write in writes if write.end_us < request.end_us]):
            if write.duration_us >= _NOTICEABLE_US and 0 < request.start_us - write.end_us < _SLOWNESS_MAX_US:
                yield write.end_us, request.start_us


def _merge(periods):
    """Return the union of periods, in time order."""
    merged = []
    for start_us, end_us in sorted(periods):
        if merged and start_us <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(merged[-1][1], end_us))
        else:
            merged.append((start_us, end_us))
    return merged


def _subtract(periods, holes):
    for start_us, end_us in periods:
        rest_us = start_us
        for hole_start_us, hole_end_us in clip(holes, start_us, end_us):
            yield rest_us, hole_start_us
            rest_us = hole_end_us
        yield rest_us, end_us


def clip(periods, start_us, end_us):
    """Return the parts of periods that lie between two times."""
    parts = [(max(first_us, start_us), min(last_us, end_us)) for first_us, last_us in periods]
    return [(first_us, last_us) for first_us, last_us in parts if first_us < last_us]


def select_whole(periods, start_us, end_us):
    """Return the periods that reach between two times, each from its own start."""
    parts = [(first_us, min(last_us, end_us)) for first_us, last_us in periods]
    return [(first_us, last_us) for first_us, last_us in parts if max(first_us, start_us) < last_us]


def total_us(periods, start_us, end_us):
    return sum(last_us - first_us for first_us, last_us in clip(periods, start_us, end_us))
