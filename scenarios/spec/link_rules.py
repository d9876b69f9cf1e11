"""Combines the network faults that are in effect into one `LinkRule` per link, for a proxy or a server to apply.

For example, two latency faults of 50 ms each on the link from w1 to Redis become one rule with a delay of 100 ms.

Invariant: the order of overlapping faults does not matter. Any partition blocks the link, losses are independent, and
delays add up.
"""

from collections.abc import Iterable, Mapping

import msgspec

from cluster.faults.plan import LinkFault, compose_links
from scenarios.spec.link_targets import DirectedLink


class ResponseFault(msgspec.Struct, frozen=True, array_like=True):
    """Drops or delays the responses to selected RPC requests, such as the first two for the order o7.

    Attributes:
        fault_index: The fault's index in the run (`FaultStep.index`).
        field: The request field to test, such as "order".
        values: The field values to select, such as ("o7",). `field=""` with `values=("",)` selects every request.
        hits: How many responses are affected for each value.
        method: The RPC method to select, or "" for any.
        hold_ms: How long to delay each response, or None to drop it.
    """

    fault_index: int
    field: str
    values: tuple[str, ...]
    hits: int
    method: str = ""
    hold_ms: float | None = None


class LinkRule(msgspec.Struct, frozen=True, array_like=True):
    """The combined effect of all faults on one link.

    Attributes:
        impairment: The link's two ends, and its partition, loss and latency.
        resets: How many times the link's connections have been reset so far.
    """

    impairment: LinkFault
    response_faults: tuple[ResponseFault, ...] = ()
    rejects_connections: bool = False
    resets: int = 0


class ActiveNetworkFault(msgspec.Struct, frozen=True):
    """One network fault that is in effect, on all of its `links`.

    Attributes:
        fault_index: The fault's index in the run (`FaultStep.index`).
        fault_type: The fault type, such as "loss".
        delay_ms, jitter_ms: The added latency, already multiplied by the time scale.
        percent: The percentage of messages that are lost.
    """

    fault_index: int
    fault_type: str
    links: frozenset[DirectedLink]
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    percent: float = 0.0
    response_fault: ResponseFault | None = None


def rules_by_link(
    active_faults: Iterable[ActiveNetworkFault], reset_counts: Mapping[DirectedLink, int]
) -> dict[DirectedLink, LinkRule]:
    """Return the rule of every link that has an active fault or has ever been reset.

    `reset_counts` holds the number of `reset` faults on each link so far, including those that have ended.
    """
    rules = {link: LinkRule(LinkFault(*link), resets=count) for link, count in reset_counts.items()}
    for active in sorted(active_faults, key=lambda active: active.fault_index):
        for link in active.links:
            rule = rules.get(link) or LinkRule(LinkFault(*link))
            rules[link] = LinkRule(
                impairment=compose_links(rule.impairment, _impairment_on_link(active, link)),
                response_faults=(*rule.response_faults, *([active.response_fault] if active.response_fault else [])),
                rejects_connections=rule.rejects_connections or active.fault_type == "reset",
                resets=rule.resets,
            )
    return rules


def _impairment_on_link(fault: ActiveNetworkFault, link: DirectedLink) -> LinkFault:
    """Return the partition, loss and latency that one fault causes on one link."""
    return LinkFault(
        *link,
        cut=fault.fault_type == "cut",
        loss=fault.percent / 100,
        delay_us=round(fault.delay_ms * 1_000),
        jitter_us=round(fault.jitter_ms * 1_000),
        fault_id=fault.fault_index + 1,
    )
