"""Words an application's request for a story or a picture. A shortened text keeps `followed_id`, which can be ""."""

# allow-file(prose): shortens SQL

import re
from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.applications.request_ids import LONG_ID, find_word, has_id
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.text.durations import format_duration

SLOW_US: Final[Micros] = SECOND  # such a response has waited for something, as for a row's lock
# With the programs' names, a text and a result fill two rows of 80 columns.
_TEXT_CHARS_MAX = 90
_RESULT_CHARS_MAX = 50
_LABEL_CHARS_MAX = 30
_HASH_CHARS = 6  # enough to tell tokens apart
# A statement's values say more than its lists of columns, so these go first.
_COLUMN_LISTS = (
    re.compile(r"(?i)(?<=^select ).*?(?= from )"),
    re.compile(r"(?i)(?<= returning ).*"),
    re.compile(r"(?i)(?<=\()[^()]*(?=\) values )"),
)


def label_request(request: RequestRecord, followed_id: str) -> str:
    """Name a request by its command, its table, key or path, and the ID if it has it."""
    words = request.text.split()[:2]
    if not request.access and len(request.shape.split()) > len(words):  # an older statement has no subject
        words = [request.text]
    elif request.command == "EXEC":  # its text lists the commands of its transaction
        words = words[:1]
    elif request.subject and request.subject not in request.shape.split()[:2]:  # as in `INSERT INTO orders`
        words[1:] = [request.subject]
        if request.operation:  # one script can do all the work of a queue
            words.append(request.operation)
    label = abridge(" ".join(words), _LABEL_CHARS_MAX, followed_id)
    if has_id(request.text, followed_id) and not has_id(label, followed_id):
        return f"{label} {followed_id}"
    return label


def describe_exchange(request: RequestRecord, followed_id: str, *, shows_duration: bool) -> str:
    """Return a text such as `BLPOP jobs 0 → [jobs, J7] after 1.2 s`."""
    text = abridge(request.text, _TEXT_CHARS_MAX, followed_id)
    if request.loss == "request":
        return f"{text} → never delivered"
    if not request.result:
        return f"{text} → no response" if request.loss else text
    if request.result == request.text:  # PostgreSQL's response to COMMIT
        text += " → done"
    else:
        text += f" → {abridge(request.result, _RESULT_CHARS_MAX, followed_id)}"
    duration_us = request.ended_us - request.sent_us
    if shows_duration and duration_us >= MS:
        text += f" after {format_duration(duration_us)}"
    if request.loss == "connection":  # as after a timeout
        text += ", never read"
    return text


def describe_fate(request: RequestRecord) -> str:
    """Say what became of a write, or return "" if its result says that already."""
    if request.fate == "partial":
        return "only partly committed"
    if request.is_error or request.loss == "request":
        return ""
    if request.fate == "rolled-back":
        return "rolled back"
    if request.fate == "abandoned":
        return "never committed"
    if not request.result:
        return ""
    if request.fate in ("open", "unknown"):
        return "not seen to commit"
    if request.fate != "committed" or request.settled_by in (0, request.id):
        return ""
    delay_us = request.settled_us - request.ended_us
    return f"committed {format_duration(delay_us)} later" if delay_us >= SLOW_US else "then committed"


def abridge(text: str, chars_max: int, followed_id: str) -> str:
    """Shorten a text, but keep the ID in it."""

    def shorten_other_id(found: re.Match[str]) -> str:
        return found[0] if found[0] == followed_id else f"{found[0][:_HASH_CHARS]}…"

    text = LONG_ID.sub(shorten_other_id, text)
    for columns in _COLUMN_LISTS:
        shorter = columns.sub("…", text)
        if len(text) > chars_max and has_id(shorter, followed_id) == has_id(text, followed_id):
            text = shorter
    if len(text) <= chars_max:
        return text
    index = find_word(text, followed_id) if followed_id else -1
    if index + len(followed_id) < chars_max:
        return f"{text[: chars_max - 1]}…"
    half = chars_max // 2
    # Cut between words, since half a word can look like another ID.
    head = text[: min(half, index)].rsplit(" ", 1)[0]
    lead = text[max(len(head), index - half // 2) : index].split(" ", 1)[-1]
    rest = text[index + len(followed_id) :]
    if len(rest) > half // 3:
        rest = rest[: half // 3].rsplit(" ", 1)[0] + "…"
    return f"{head} … {lead}{followed_id}{rest}"
