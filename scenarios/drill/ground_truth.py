"""What the records of a batch really show: the facts against which a drill's diagnosis and evidence are scored.

Invariant: the trainee sees none of this before the debrief.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import msgspec

# Words that may accompany a detail without naming anything, as in "it was worker w1".
_FILLER_WORDS = frozenset(
    re.findall(
        r"\w+",
        """a account address an and at between cart client customer database event from host id instance intent ip
        is it job key leader link member node number on order page payment process product purchase
        release replica request scheduler server service shard the to transaction transfer url user
        visitor was worker""",
    )
)


class InjectedFault(msgspec.Struct, frozen=True):
    """A fault that faultline injected into a batch.

    Attributes:
        after_s: When it started, in seconds since the batch started.
        text: What happened, such as "w1 paused for 2.5 s".
    """

    after_s: float
    text: str


class EvidenceExample(msgspec.Struct, frozen=True):
    """The earliest log line that one `[[drill.evidence]]` table selects, and what it shows."""

    file: str
    number: int
    shows: str


class GroundTruth(msgspec.Struct, frozen=True, omit_defaults=True):
    """The facts of one batch.

    Attributes:
        evidence: Log file (such as "ledger/payd") -> the numbers of its lines that show the root cause or the impact.
        details: The correct answers to the drill's detail question. Empty if the answer is a release.
        impact: The customer impact in the incident's business unit; None if it has no unit.
    """

    evidence: dict[str, tuple[int, ...]] = {}
    details: tuple[str, ...] = ()
    impact: int | None = None
    faults: tuple[InjectedFault, ...] = ()
    examples: tuple[EvidenceExample, ...] = ()


def matches_detail(answer: str, details: Iterable[str]) -> bool:
    """Return whether a free-text answer names at least one of the correct `details`, and nothing else.

    Case, punctuation and word order are ignored. A detail's numbered parts suffice: "1003" names "order-1003".
    """
    words = _split_words(answer)
    named: set[str] = set()
    for parts in map(_split_words, details):
        numbered = {part for part in parts if any(map(str.isdigit, part))}
        if (numbered or parts) <= words:
            named |= parts
    return bool(named) and words <= named | _FILLER_WORDS


def _split_words(text: str) -> set[str]:
    words = re.findall(r"\d+(?:\.\d+)+|[^\W_]+", text.casefold())  # an IP address is one word
    return {word.lstrip("0") or "0" if word.isdigit() else word for word in words}
