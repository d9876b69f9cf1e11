"""Finds the stalled kinds of request, and decides which of their errors are failures."""

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.applications.work import NO_RESPONSE, FailingKind, StalledKind
from cluster.user_systems.application.kinds import RECURRING_MIN, KindState, generalize

_BLOCKED_US: Final[Micros] = 10 * SECOND  # longer than a broken server usually takes to return its error
_FAILING_US: Final[Micros] = (
    5 * SECOND
)  # without a success, which chance does not explain; a control's window is longer


def list_standbys(kinds: Sequence[KindState]) -> list[KindState]:
    """Find the requests for a lock, on which a standby times out for as long as the holder keeps working.

    A lock is granted once, and again only because of a fault. An ordinary request that hangs has succeeded more often.
    """
    standbys = []
    for kind in kinds:
        is_waiting = kind.waiting or kind.error == NO_RESPONSE
        is_like_lock = not kind.has_recurred or kind.was_timing_out
        if kind.counts.succeeded and is_waiting and is_like_lock and _is_holder_working(kind, kinds):
            standbys.append(kind)
    return standbys


def _is_holder_working(lock: KindState, kinds: Sequence[KindState]) -> bool:
    """The holder may be another thread, another instance, or a program of another table that has taken the lock."""
    request = (lock.counts.target, lock.counts.shape)
    grants = [kind for kind in kinds if (kind.counts.target, kind.counts.shape) == request and kind.counts.succeeded]
    latest = max(grants, key=attrgetter("last_success_us"))
    for kind in kinds:
        is_holders_work = kind.counts.is_work and kind.counts.caller == latest.counts.caller
        has_worked_since = kind.last_success_us > latest.last_success_us
        if is_holders_work and has_worked_since and (kind.counts.after or not lock.has_met_fault):
            return True
    return False


def list_stalled(kinds: Sequence[KindState], standbys: Container[KindState], now_us: Micros) -> tuple[StalledKind, ...]:
    # After a failover, the former leader may fail for good what another server now handles.
    served = set()
    for counts in (kind.counts for kind in kinds if kind.counts.after):
        served.add((counts.caller, counts.shape))
        if counts.is_work:
            served.add((counts.caller, generalize(counts.shape)))
    stalled = []
    for kind in (*kinds, *_merge_unique_shapes(kinds)):
        counts = kind.counts
        # No fault is to blame for a kind that had already stopped working.
        was_working = counts.succeeded and kind.failures_before < RECURRING_MIN
        if not was_working or counts.purpose == "handshake" or (counts.caller, counts.shape) in served:
            continue
        described = _describe(kind, now_us, is_poll=kind in standbys or _is_blocking(kind, kinds))
        # If it has also waited without a fault, or has been granted despite one, its timeouts need no note.
        if kind in standbys and (kind.was_held or counts.succeeded > counts.before):
            described = replace(described, poll_timeouts=0)
        stalled.append(described)
    return tuple(stalled)


def list_failing(kinds: Sequence[KindState], standbys: Container[KindState], now_us: Micros) -> tuple[FailingKind, ...]:
    """Return the kinds that only fail at the end of a run without faults."""
    failing = []
    for kind in kinds:
        failures = kind.failures_before + kind.aftermath.failed_connections
        has_timed_out = kind.failed_us and kind.has_recurred and kind not in standbys and not _is_blocking(kind, kinds)
        if (failures or has_timed_out) and kind.error and now_us - kind.last_success_us >= _FAILING_US:
            failing.append(FailingKind(kind=kind.copy_counts(), failures=failures, error=kind.error))
    return tuple(failing)


def _merge_unique_shapes(kinds: Sequence[KindState]) -> Iterator[KindState]:
    """`GET /users/alice` has succeeded before the faults, and the requests for other users fail: `GET …` is stalled."""
    families = defaultdict[tuple[str, str, str], list[KindState]](list)
    for kind in kinds:
        if kind.counts.purpose == "real":
            families[kind.counts.caller, kind.counts.target, generalize(kind.counts.shape)].append(kind)
    for (_, _, shape), family in families.items():
        new = [kind for kind in family if kind.failed_us and not kind.counts.succeeded and not kind.failures_before]
        if len(new) >= RECURRING_MIN:
            yield _merge(family, shape)


def _merge(family: Sequence[KindState], shape: str) -> KindState:
    last_served = max(family, key=attrgetter("last_success_us"))
    last_failed = max(family, key=attrgetter("failed_us"))
    counts = replace(last_served.counts, shape=shape, succeeded=sum(kind.counts.succeeded for kind in family))
    merged = KindState(counts, last_failed.blocks, last_served.route)
    merged.first_success_us = merged.last_success_us = last_served.last_success_us
    merged.error = last_failed.error
    merged.failed_us = last_failed.failed_us
    merged.waiting = family[-1].waiting
    for kind in family:
        merged.was_held |= kind.was_held or kind.slow_before > 0
        merged.failures_before += kind.failures_before
        merged.aftermath.refusals += kind.aftermath.refusals
        merged.aftermath.failures += kind.aftermath.failures
        merged.aftermath.timeouts += kind.aftermath.timeouts
    return merged


def _is_blocking(kind: KindState, kinds: Sequence[KindState]) -> bool:
    """On the wire, a long poll with nothing to get is the same as a `GET` that hangs. Any sign of one is enough."""
    if kind.blocks != "maybe":
        return kind.blocks == "yes"
    if not (kind.waiting or kind.aftermath.timeouts):  # it then makes no difference
        return False
    is_usually_slow = 2 * kind.slow_before > kind.counts.before
    target = kind.counts.target
    is_target_working = any(each.counts.after for each in kinds if each.counts.is_work and each.counts.target == target)
    return kind.was_held or is_usually_slow or is_target_working or any(map(_is_idle_producer, kinds))


def _is_idle_producer(kind: KindState) -> bool:
    """Return whether a driver has stopped sending these requests, which may leave a long poll with nothing to get."""
    counts = kind.counts
    is_recurring = counts.is_work and counts.succeeded >= RECURRING_MIN
    is_sent = counts.after or kind.waiting or kind.aftermath.error_count
    return counts.is_from_driver and is_recurring and not is_sent


def _describe(kind: KindState, now_us: Micros, *, is_poll: bool) -> StalledKind:
    aftermath = kind.aftermath
    stalled = StalledKind(
        kind=kind.copy_counts(),
        nodes=(kind.route.source, kind.route.target),
        succeeded_us=kind.last_success_us,
        interval_us=(kind.last_success_us - kind.first_success_us) // kind.counts.succeeded,
        failures=aftermath.failures + aftermath.failed_connections,
        refusals=aftermath.refusals,
        error=kind.error,
        failed_us=max(kind.failed_us, aftermath.unconnected_us),
    )
    waiting_since_us = next((attempt.sent_us for attempt in kind.waiting), 0)
    if not is_poll:
        return replace(stalled, failures=stalled.failures + aftermath.timeouts, waiting_since_us=waiting_since_us)
    is_blocked = bool(kind.waiting)
    if stalled.failures:  # the newest request may be just about to fail too
        is_blocked = is_blocked and now_us - waiting_since_us >= _BLOCKED_US
    return replace(stalled, is_polling=is_blocked or aftermath.timeouts > 0, poll_timeouts=aftermath.timeouts)
