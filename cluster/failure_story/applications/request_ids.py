"""Finds the ID that a failed check names, as in "order 5ae301 was charged twice", and the requests that contain it."""

import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.telemetry.event_types.requests import RequestRecord

LONG_ID: Final = re.compile(r"\b(?=\d*[a-f-])[0-9a-f]{8}[0-9a-f-]{12,}\b")  # a UUID or a hash
_SAME_SHAPE_MAX = 12  # a word in more requests of one shape is a constant, as in `LIMIT 1`
_ID_CHARS_MIN = 3  # a shorter number in a result is usually a count, as in `INSERT 0 1`
_WORD = re.compile(r"\w+(?:[-.:@]\w+)*")
# "The balance is 120" and "ran 2 times" state quantities. The parentheses are faultline's own additions.
_NOT_AN_ID = re.compile(
    r"\b(?:is|are|was|were|to|of|has|have|by|but|than|not|only|got)\s-?[\d.]+\b|\b\d+\stimes|\s\(.*\)$"
)


class Trail(NamedTuple):
    """The requests about one ID, which is "" if there is none.

    Attributes:
        named: Those that contain the ID.
        related: Those, the ones that use another name for it such as a job's UUID, and the commits of them all.
    """

    id: str
    named: list[RequestRecord]
    related: list[RequestRecord]


def find_trail(evidence: str, requests: Sequence[RequestRecord]) -> Trail:
    word, telling = find_id(evidence, requests)
    related = set(telling)
    aliases = dict.fromkeys(alias for each in telling for alias in LONG_ID.findall(f"{each.text} {each.result}"))
    similar = list_similar_ids(word, telling, requests)[:_SAME_SHAPE_MAX]
    for index, alias in enumerate(aliases):
        found = [each for each in requests if alias in each.text or alias in each.result]
        # A worker's own name is a UUID too, but it is in many requests, or in those about other IDs. The first UUID is
        # usually the job's, which retries can also put in many requests.
        is_common = index > 0 and max(Counter(each.shape for each in found).values()) > _SAME_SHAPE_MAX
        if not is_common and not any(contains_id(each, other) for each in found for other in similar):
            related.update(found)
    commits = {each.settled_by for each in related}
    return Trail(word, telling, [each for each in requests if each.id in commits or each in related])


def find_id(evidence: str, requests: Sequence[RequestRecord]) -> tuple[str, list[RequestRecord]]:
    """Return the word of a check's output that best identifies some requests, and those requests."""
    totals = Counter(request.shape for request in requests)
    words = dict.fromkeys(_WORD.findall(_NOT_AN_ID.sub(" ", evidence)))
    for word in sorted(words, key=lambda word: not _has_digit(word)):
        by_shape = defaultdict[str, list[RequestRecord]](list)
        for request in requests:
            if contains_id(request, word):
                by_shape[request.shape].append(request)
        found = []
        for shape, group in by_shape.items():
            # A plain word in most requests of its shape is the name of a field, such as "order".
            limit = _SAME_SHAPE_MAX if _has_digit(word) else totals[shape] // 3
            if len(group) <= limit:
                found += group
        if found:
            return word, sorted(found, key=lambda each: each.id)
    return "", []


def contains_id(request: RequestRecord, word: str) -> bool:
    """Return whether a value of the request or of its result is, or contains, this whole word."""
    is_in_result = len(word) >= _ID_CHARS_MIN and has_id(request.result, word)
    if not is_in_result and not has_id(request.text, word):
        return False
    return find_word(request.shape, word) < 0


def has_id(text: str, word: str) -> bool:
    if not word or word not in text:
        return False
    return find_word(_drop_other_ids(text, word), word) >= 0


def find_word(text: str, word: str) -> int:
    """Like `str.find`, but skip a part of a longer word or of a decimal number."""
    found = re.search(rf"(?<![^\W_])(?<!\d\.){re.escape(word)}(?![^\W_]|\.\d)", text)
    return found.start() if found else -1


def list_similar_ids(word: str, named: Sequence[RequestRecord], requests: Sequence[RequestRecord]) -> list[str]:
    """Return the IDs that differ from `word` only in their digits, from requests like the first that sent it."""
    example = next((each for each in named if has_id(each.text, word)), None)
    if example is None:
        return []
    digit = r"[0-9a-f]" if re.search(r"\d[a-f]", word) else r"\d"
    template = re.sub(digit, lambda _: digit, re.escape(word))
    pattern = re.compile(rf"\b{template}\b")
    found = []
    for request in requests:
        if request.shape == example.shape:
            found += pattern.findall(_drop_other_ids(request.text, word))
    return [each for each in dict.fromkeys(found) if not has_id(example.text, each)]


def _has_digit(word: str) -> bool:
    return any(map(str.isdigit, word))


def _drop_other_ids(text: str, word: str) -> str:
    """A part of a UUID can look like a short ID."""
    return text if LONG_ID.search(word) else LONG_ID.sub("", text)
