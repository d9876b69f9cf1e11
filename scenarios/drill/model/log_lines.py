"""The log lines that a drill shows to its trainee, and the text that a search covers.

Each line is rendered from a record in a process's log file. The display may rename the record's event type and fields:
the record `lock.lost k=7` might appear as `lock lost key=7`. A search covers the displayed text, and the event
type as the incident's author wrote it.
"""

import re
from collections.abc import Sequence
from functools import cached_property
from typing import AnyStr, Literal

import msgspec

from cluster.text.durations import format_minutes
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER

Level = Literal["DEBUG", "INFO", "WARN", "ERROR"]
LOG_FILE_PATTERN = rf"(?:{'|'.join(KIND_FIELD_BY_FOLDER)})/[a-z][a-z0-9_-]*"
_LINE_ID = re.compile(rf"([0-9]{{1,9}}):({LOG_FILE_PATTERN}):([0-9]{{1,9}})")
_DIGIT = re.compile(r"\d")  # marks a word that varies between repetitions of a line, such as an ID or a duration
_JSON_MESSAGE = re.compile(r'"msg":"([^"]*)"')  # etcd logs JSON objects
_NUMBERED_ID = re.compile(r"[a-z].*\d$")  # such as p-4 or order=order-1001, but not a bare number
_QUOTED = re.compile(r'(?<!\S)["“]([^"”]+)["”](?!\S)')


class ObservedLine(msgspec.Struct, frozen=True, dict=True):
    """One log line, as displayed.

    Attributes:
        file: The log file without its suffix, such as "history/w1".
        text: The displayed event and fields.
        is_periodic: Whether the line is routine noise, shown only when the trainee filters the log.
        number: The 1-based position of the line in its file.
        service: The component that the process is an instance of; "" if the spec names none.
        request_id: The request that the line belongs to, the same in the client's and the server's log; "" if none.
        kind: The record's event type, such as "lock.lost" or "SUSPECT", or the name of a sampled metric.
        value: The measurement, if the line is a sample of a metric.
    """

    at_ns: int
    file: str
    text: str
    is_periodic: bool = False
    number: int = 0
    level: Level = "INFO"
    service: str = ""
    request_id: str = ""
    kind: str = ""
    value: float | None = None

    @property
    def process(self) -> str:
        return self.file.partition("/")[2]

    @property
    def origin(self) -> str:
        """The service and the process, in syslog's form: `payment-worker[w1]`."""
        process = self.process
        return process if self.service in ("", process) else f"{self.service}[{process}]"

    @property
    def message(self) -> str:
        """The text, followed by the request ID if there is one."""
        return f"{self.text} req={self.request_id}" if self.request_id else self.text

    @property
    def summary(self) -> str:
        """The text, or only the message if the text is a JSON object."""
        return match[1] if (match := _JSON_MESSAGE.search(self.text)) else self.text

    @cached_property
    def pattern(self) -> str:
        """The level, the service and the words that repetitions of this line have in common."""
        # Everything from the value of the first `name=value` field on may vary.
        words = [word for word in self.summary.partition("=")[0].split() if not _DIGIT.search(word)]
        return " ".join((self.level, self.service or self.process, *words))

    @cached_property
    def search_text(self) -> str:
        """The lowercase text that a search covers: the whole line as displayed, and its event type."""
        message = self.message
        return f"{self.level} {self.origin} {message}\n{self.process} {message}\n{self.kind}".lower()

    def mentions(self, phrase: str) -> bool:
        """Return whether a phrase occurs in the message or the event type, ignoring case."""
        return phrase.lower() in f"{self.message}\n{self.kind}".lower()


def split_search_terms(phrase: str) -> list[str]:
    """Return the texts that a line must all contain to match a search: its words, and its quoted phrases."""
    words = _QUOTED.sub(" ", phrase)
    if words != phrase and '"' not in words:  # other quotes are part of one phrase, as in a line of JSON
        return [*(text.lower() for text in _QUOTED.findall(phrase)), *normalize_phrase(words).split()]
    normalized = normalize_phrase(phrase)
    is_quoted = phrase.lstrip("/ ").startswith(('"', "'", "“"))
    return [normalized] if normalized and is_quoted else normalized.split()


def find_matches[AnyStr: (bytes, str)](texts: Sequence[AnyStr], terms: Sequence[AnyStr]) -> list[int]:
    """Return the indexes of the texts that contain every term.

    If a term is a whole ID in some text, as `p-4` is, it does not match a longer one, such as `p-41`. Otherwise the
    lines of one purchase would be mixed with those of ten others. The beginning of an ID still matches.
    """
    indexes: Sequence[int] = range(len(texts))
    for term in terms:
        if with_id := _find_whole_id(texts, term):
            indexes = [index for index in indexes if index in with_id]
        else:
            indexes = [index for index in indexes if term in texts[index]]
    return list(indexes)


def _find_whole_id[AnyStr: (bytes, str)](texts: Sequence[AnyStr], term: AnyStr) -> set[int]:
    name = _to_str(term)
    if not _NUMBERED_ID.search(name):
        return set()
    whole = re.compile(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])")
    return {index for index, text in enumerate(texts) if term in text and whole.search(_to_str(text))}


def _to_str(text: str | bytes) -> str:
    return text.decode() if isinstance(text, bytes) else text


def normalize_phrase(phrase: str) -> str:
    """Return a search phrase in lower case, without surrounding quotes, slashes and spaces."""
    return phrase.strip("/\"'“” ").lower()


class LineId(msgspec.Struct, frozen=True):
    """Identifies a log line by its batch, its file and its 1-based position in that file."""

    batch: int
    file: str
    number: int

    def __str__(self) -> str:
        return f"{self.batch}:{self.file}:{self.number}"

    @classmethod
    def parse(cls, text: str) -> LineId | None:
        """Parse `4:ledger/payd:12`. Return None for any other text."""
        match = _LINE_ID.fullmatch(text)
        return cls(int(match[1]), match[2], int(match[3])) if match else None


class LogEntry(msgspec.Struct, frozen=True, gc=False):
    """A line with the number of its batch and its time in seconds since the drill started."""

    batch: int
    at_s: float
    line: ObservedLine

    @property
    def timestamp(self) -> str:
        """The time as `1:05.32`: the format of alerts and changes, plus hundredths."""
        hundredths = max(0, int(self.at_s * 100))
        return f"{format_minutes(hundredths // 100)}.{hundredths % 100:02}"

    @property
    def reference(self) -> str:
        """The ID with which the trainee marks the line as evidence: `BATCH:FILE:LINE`, as in `4:ledger/payd:12`."""
        return f"{self.batch}:{self.line.file}:{self.line.number}"
