"""Converts the answer to the debugger's `why` command into printable lines.

An answer is a *chain* of claims that together explain an event. Each claim becomes one line, which is a `Reason`.
"""

from collections.abc import Iterable
from itertools import groupby
from typing import Final

import msgspec

from cluster.debugger.answers.rendering import render
from cluster.debugger.claims import Claim, FaultStarted, InputHandled, Omitted, TraceIncomplete

REASONS_MAX: Final = 16  # a chain with more claims than this is shortened


class Reason(msgspec.Struct, frozen=True):
    """One line of the debugger's output.

    Attributes:
        step: The step of the run that the line is about.
        message_id: The id of the network message that the line is about, or 0.
        claim: The claim that `text` states. None if the line is not part of a chain, for example a search result.
    """

    step: int
    text: str
    message_id: int = msgspec.field(default=0, name="message")
    claim: Claim | None = None


def render_reasons(claims: Iterable[Claim]) -> tuple[Reason, ...]:
    return tuple([Reason(claim.step, render(claim), claim.selected_message_id, claim) for claim in claims])


def in_time_order(reasons: Iterable[Reason]) -> tuple[Reason, ...]:
    """Sort a chain by step. Within a step, causes come before their effects, and lists such as a proof stay intact."""
    runs = [
        list(run)[:: -1 if kind is InputHandled else 1]
        for kind, run in groupby(reasons, key=lambda reason: type(reason.claim))
    ]
    causes_first = [reason for run in reversed(runs) for reason in run]
    return tuple(sorted(causes_first, key=lambda reason: (reason.step, not isinstance(reason.claim, FaultStarted))))


def remove_repeats(claims: Iterable[Claim]) -> list[Claim]:
    """Keep the first of equal claims, and the first claim about the start of each fault."""
    unique: dict[Claim | int, Claim] = {}
    for claim in claims:
        unique.setdefault(claim.fault if isinstance(claim, FaultStarted) else claim, claim)
    return list(unique.values())


def shorten_chain(claims: Iterable[Claim]) -> list[Claim]:
    """Remove repeated claims. If more than `REASONS_MAX` remain, replace the middle ones with one `Omitted` claim."""
    chain = remove_repeats(claims)
    if len(chain) <= REASONS_MAX:
        return chain
    head = REASONS_MAX // 2
    tail = len(chain) - (REASONS_MAX - head - 1)
    # Faults, and claims that report a missing part of the trace, are never omitted.
    kept = [claim for claim in chain[head:tail] if isinstance(claim, FaultStarted | TraceIncomplete)]
    folded = tuple([claim for claim in chain[head:tail] if claim not in kept])
    omitted = [Omitted(folded[0].step, folded)] if folded else []
    return [*chain[:head], *omitted, *kept, *chain[tail:]]
