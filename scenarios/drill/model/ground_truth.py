"""Defines the ground truth of a drill: the facts against which the trainee's diagnosis and evidence are scored.

Each batch has its own `GroundTruth`. The trainee sees none of it before the debrief.

`matches_detail` checks the trainee's free-text answer.
"""

import re
from collections.abc import Iterable, Sequence

import msgspec

SIDE_EFFECT_WEIGHT = 1 / 3  # relative to one of the incident's own violations
# A change that serves less than this share of the requests served before it is an outage, not a mitigation.
MITIGATION_SERVED_RATIO_MIN = 0.5

IMPACT_ITEMS_MAX = 1_000  # per batch, to bound the size of a saved drill
# Words that are ignored in an answer, so that "I think it was worker w1" is read as "w1".
_FILLER_WORDS = frozenset(
    re.findall(
        r"\w+",
        """a account address affected an and answer are at between both called cart client customer database event
        example for from host i id in instance intent ip is it its job key leader link member name named node number of
        on one order page payment probably process product purchase release replica request s scheduler server service
        shard that the think this to transaction transfer url user visitor was were word worker""",
    )
)
_NEGATED_WORD = re.compile(r"\bnot (\w+)")  # allow(prose): a trainee's free-text answer
# Numbers that only give context, and so do not count as a wrong answer: "in batch 4", "for 2.5 s".
# allow(prose): a trainee's free-text answer
_CONTEXT_NUMBER = re.compile(r"\bbatch \d+\b|(?<![\w.-])\d+(?:\.\d+)? ?(?:ms|s|seconds|times)\b")
_SPELLED_OUT_NAME = re.compile(r"\b([a-z]+) (\d+)\b")  # "node 3", which may stand for "n3"


class InjectedFault(msgspec.Struct, frozen=True):
    """A fault that faultline injected into a batch.

    Attributes:
        after_s: When it started, in seconds since the batch started.
        text: What happened, such as "w1 paused for 2.5 s".
    """

    after_s: float
    text: str


class EvidenceExample(msgspec.Struct, frozen=True):
    """A log line that is shown after the drill as an example of evidence. It is the earliest line of its kind.

    Attributes:
        number: The line's 1-based position in the log file `file`.
        shows: Text that explains what the line shows about the incident.
    """

    file: str
    number: int
    shows: str


def distinct_examples(examples: Iterable[EvidenceExample]) -> tuple[EvidenceExample, ...]:
    """Return the first example for each distinct `shows` text."""
    first: dict[str, EvidenceExample] = {}
    for example in examples:
        first.setdefault(example.shows, example)
    return tuple(first.values())


class SideEffect(msgspec.Struct, frozen=True):
    """The violations of one `[[drill.side_effect]]` in a batch. `one` and `many` are its singular and plural name."""

    count: int
    one: str
    many: str


def weigh_violations(violations: int, side_effects: int) -> float:
    """Return the harm of `violations`, of which `side_effects` are side effects and therefore weigh less."""
    return violations - (1 - SIDE_EFFECT_WEIGHT) * side_effects


class GroundTruth(msgspec.Struct, frozen=True, omit_defaults=True):
    """The facts of one batch.

    Attributes:
        evidence: Maps a log file, such as "ledger/payd", to the line numbers that show the root cause or the impact.
        details: The correct answers to the drill's question, such as node names or release ids.
        impact: The customer impact in the incident's own unit, such as orders charged twice; None if it has no unit.
        impact_items: The distinct items that `impact` counts, such as order IDs, up to `IMPACT_ITEMS_MAX`.
        impact_span_s: The times of the first and the last record of the impact, in seconds since the batch started;
            None if the records do not date the impact.
        cause_evidence: In a server drill, the part of `evidence` that shows the root cause.
        alert: In a server drill whose cause pages by a probe, that alert's name if it fired during the batch.
    """

    evidence: dict[str, tuple[int, ...]] = {}
    details: tuple[str, ...] = ()
    impact: int | None = None
    faults: tuple[InjectedFault, ...] = ()
    examples: tuple[EvidenceExample, ...] = ()
    side_effects: tuple[SideEffect, ...] = ()
    impact_items: tuple[str, ...] = ()
    impact_span_s: tuple[float, float] | None = None
    cause_evidence: dict[str, tuple[int, ...]] = {}
    alert: str = ""

    @property
    def side_effect_count(self) -> int:
        return sum(effect.count for effect in self.side_effects)


def total_impact(truths: Sequence[GroundTruth]) -> int:
    """Add up the impact of several batches. An item that more than one of them names counts once."""
    items = {item for truth in truths for item in truth.impact_items}
    worst = max((truth.impact or 0 for truth in truths if truth.impact_items), default=0)  # its list may be cut off
    return max(len(items), worst) + sum(truth.impact or 0 for truth in truths if not truth.impact_items)


def matches_detail(answer: str, details: Iterable[str], question: str = "") -> bool:
    """Return whether the trainee's answer names one of the `details` and nothing wrong.

    For the detail "w1", "I think it was worker W1" matches, but "w1 or w2" and "not w1" do not. Case, punctuation and
    word order are ignored, and the answer may repeat words from the `question`.
    """
    candidates = [_split_words(detail) for detail in details]
    text = _join_spelled_out_names(" ".join(answer.casefold().split()), set[str]().union(*candidates))
    words = _split_words(text)
    # The number in a detail is enough: "1003" names "order-1003".
    named = set[str]().union(*(parts for parts in candidates if (set(filter(_has_digit, parts)) or parts) <= words))
    terms = _CONTEXT_NUMBER.sub(" ", text).split()
    if all(any(map(_has_digit, parts)) for parts in candidates):
        # Every detail has a number, so only a word with a digit can be a wrong answer.
        terms = [term for term in terms if _has_digit(term)]
    common = _FILLER_WORDS | {word for word in _split_words(question) if not _has_digit(word)}
    is_denied = not named.isdisjoint(_NEGATED_WORD.findall(text))
    # Any remaining word that is neither common nor part of a named detail is a wrong answer.
    return bool(named) and not is_denied and _split_words(" ".join(terms)) <= named | common


def _join_spelled_out_names(text: str, known: set[str]) -> str:
    """Replace "kv 4" with "kv4", and "node 3" with "n3", where the result is one of the `known` words."""

    def join(found: re.Match[str]) -> str:
        word, number = found.groups()
        return next((name for name in (word + number, word[0] + number) if name in known), found[0])

    return _SPELLED_OUT_NAME.sub(join, text)


def _has_digit(text: str) -> bool:
    return any(map(str.isdigit, text))


def _split_words(text: str) -> set[str]:
    words = re.findall(r"\d+(?:\.\d+)+|[^\W_]+", text.casefold())  # an IP address is one word
    return {word.lstrip("0") or "0" if word.isdigit() else word for word in words}
