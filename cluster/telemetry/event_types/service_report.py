"""`ServiceReport`: the outages and slow periods of a lab so far, as `cluster.check.outages` defines them."""

import msgspec

from cluster.core.types import Micros, NodeId

Periods = tuple[tuple[Micros, Micros], ...]  # the start and the end of each, in time order


class ZoneService(msgspec.Struct, frozen=True, array_like=True):
    """What the clients of one zone have experienced lately.

    Attributes:
        clients: Their numbers, such as 1 for c1.
        node: The node that served their latest successful request, or "".
        write_us, read_us: The median latency of the last few requests that this node served, or None.
        unserved_us: For how long they have been trying without a success. While all is well, this is at most the age
            of one request.
        run_write_us, run_read_us: The median latency of all their successful requests so far, to 0.1 ms, or None.
    """

    zone: str
    clients: tuple[int, ...]
    node: NodeId
    write_us: Micros | None
    read_us: Micros | None
    unserved_us: Micros
    run_write_us: Micros | None = None
    run_read_us: Micros | None = None


class ServiceReport(msgspec.Struct, frozen=True, array_like=True):
    """The totals, which never decrease, and the periods of the last few seconds.

    All times are lab times. Their origin is arbitrary, so they only have a meaning in relation to `now_us`.

    Attributes:
        now_us: The time of the event that carries this report.
        decided_us: The totals cover the outages up to this time. It is a little before `now_us`, or else the start
            of an undecided gap.
        outages, slow_periods: A period that has grown replaces its earlier version.
        likely_outages: The undecided gaps that would be outages if the run ended now. No total includes them.
        is_down: Whether the last outage has not ended.
        is_final: Whether the clients have stopped for good.
    """

    now_us: Micros
    decided_us: Micros
    outage_count: int = 0
    outage_us: Micros = 0
    longest_outage_us: Micros = 0
    slow_us: Micros = 0
    outages: Periods = ()
    slow_periods: Periods = ()
    likely_outages: Periods = ()
    is_down: bool = False
    is_final: bool = False
    zones: tuple[ZoneService, ...] = ()  # one for each zone that has clients
