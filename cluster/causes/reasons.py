"""Converts claims (the checkable statements of a `why` answer) to the lines that the debugger prints."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from cluster.causes.claims import Claim, Omitted, TraceIncomplete
from cluster.causes.rendering import render

REASONS_MAX: Final = 16  # the most lines of a causal chain that are printed in full


class Reason(msgspec.Struct, frozen=True):
    """One line that the debugger prints.

    `claim` is the claim that `text` states. It is None for other lines, such as the results of searching the trace.
    `message` is the id of the network message that the line is about, or 0.
    """

    step: int
    text: str
    message: int = 0
    claim: Claim | None = None


def render_reasons(claims: Iterable[Claim]) -> tuple[Reason, ...]:
    """Build one line for each claim."""
    return tuple([Reason(claim.step, render(claim), claim.selected_message, claim) for claim in claims])


def shorten_chain(claims: Iterable[Claim]) -> list[Claim]:
    """Remove repeated claims. If more than `REASONS_MAX` remain, replace the middle ones with one `Omitted` claim.

    Claims that report a gap in the trace are never omitted.
    """
    chain = list(dict.fromkeys(claims))
    if len(chain) <= REASONS_MAX:
        return chain
    head = REASONS_MAX // 2
    tail = len(chain) - (REASONS_MAX - head - 1)
    gaps = [claim for claim in chain[head:tail] if isinstance(claim, TraceIncomplete)]
    folded = tuple([claim for claim in chain[head:tail] if not isinstance(claim, TraceIncomplete)])
    omitted = [Omitted(folded[0].step, folded)] if folded else []
    return [*chain[:head], *omitted, *gaps, *chain[tail:]]
