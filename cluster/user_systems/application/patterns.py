"""`Write`: the requests that a program has sent at once. `Pattern`: the text after `after`, which selects writes.

A pattern matches if it occurs in the shapes (see `cluster.user_systems.decoding`) of one write. Case, spacing,
quotes and percent-encoding do not matter, a number or a placeholder matches any value, and `…` stands for any text.

An operation, as in `POST /rpc (charge)`, counts only for a pattern that has a parenthesis or begins with the command.
Otherwise `GET user` would strike `POST /graphql (getUser)`.

A pattern matches a shape with or without its secrets, so a mask never makes a fault miss.

A pattern can end with a *point* (see `points`), as in `RPUSH jobs ? @3f9a12c4/7!0b1c2d3e`. Its text is then only a
label. It matches the writes with the key 3f9a12c4 from the seventh on, unless their replies have a digest after a `!`.

Invariant: a write's label is a pattern that matches it, and a script line can quote it.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple
from urllib.parse import unquote

from cluster.commands.normalization import normalize_characters
from cluster.user_systems.application.points import Point

if TYPE_CHECKING:
    from cluster.user_systems.decoding.model import Request

RETURNS_DATA: Final = "returns data"  # ends a pattern that skips the polls that find nothing

_SHAPE_CHARS_MAX: Final = 60  # for each request in a story's line
_LABEL_SHAPES_MAX: Final = 3
_COMMITS: Final = ("COMMIT", "END")  # alone, they do not say which transaction they end
_COMMIT_WORD: Final = re.compile(r"(?i)\bcommit\b")
# Redis has a `SET` too, but its shape has only two words.
# allow(prose): parses SQL
_SQL_START: Final = re.compile(r"(?i)(?:select|insert|update|merge|with|begin|start|create|alter|\w+ from|set \S+) ")
_DATA_SUFFIX: Final = re.compile(r"(?i)\s+returns\s+data$")
_POINT_SUFFIX: Final = re.compile(r"\s@([0-9a-f]{8})/([0-9]{1,9})((?:![0-9a-f]{8})*)$")
_OPERATION_START: Final = re.compile(r"\(|…|\.\.\.")
_IGNORED: Final = re.compile(r"""[\s"']+""")
_VALUES: Final = re.compile(r"(?:\$?\b\d+\b|%s|\?)(?:\s*,\s*(?:\$?\d+\b|%s|\?))*")  # a shape has one `?` for a list
_WORD: Final = re.compile(r"[^\W\d]\w*")
_HEALTH_CHECK_OF_OLD_REPROS: Final = re.compile(r"(?:GET|HEAD) \S*/(?:health|ready|live|ping)z?/?")


class Write(NamedTuple):
    """`sent` has the distinct shapes of the requests, and `shapes` those that name the write best."""

    shapes: tuple[str, ...]
    sent: tuple[str, ...]
    old_shapes: tuple[str, ...]  # `shapes`, as old repros know them
    coarse: Write | None = None  # the same write with its coarse shapes, if those differ
    in_14: Write | None = None  # the same write with its shapes 14, if those differ
    unmasked: Write | None = None  # the same write with the secrets in its shapes, if it has any; only for matching

    @classmethod
    def build(cls, shapes: Sequence[str], previous: Write | None = None, old_shapes: Sequence[str] = ()) -> Write:
        """`previous` is the write before this one on the same connection."""
        previous = previous or cls((), (), ())
        return cls(
            shapes=_choose_names(shapes, previous.shapes),
            sent=tuple(dict.fromkeys(shapes)),
            old_shapes=_choose_names(old_shapes or shapes, previous.old_shapes),
        )

    @classmethod
    def from_requests(cls, requests: Sequence[Request], previous: Write | None) -> Write:
        shapes = [each.shape for each in requests]
        coarse_shapes = [each.coarse_shape or each.shape for each in requests]
        old_shapes = [each.old_shape or each.coarse_shape or each.shape for each in requests]
        write = cls._build_with_coarse(shapes, coarse_shapes, previous, old_shapes)
        if any(each.shape_14 for each in requests):
            shapes_14 = [each.shape_14 or each.shape for each in requests]
            write = write._replace(in_14=cls._build_with_coarse(shapes_14, coarse_shapes, previous, ()))
        unmasked_previous = previous and previous.unmasked
        if not unmasked_previous and not any(each.unmasked_shape for each in requests):
            return write
        shapes = [each.unmasked_shape or each.shape for each in requests]
        coarse_shapes = [each.unmasked_coarse_shape or each.coarse_shape or each.shape for each in requests]
        unmasked = cls._build_with_coarse(shapes, coarse_shapes, unmasked_previous or previous, ())
        if (unmasked.shapes, unmasked.sent) == (write.shapes, write.sent):
            return write
        return write._replace(unmasked=unmasked)

    @classmethod
    def _build_with_coarse(
        cls, shapes: Sequence[str], coarse_shapes: Sequence[str], previous: Write | None, old_shapes: Sequence[str]
    ) -> Write:
        write = cls.build(shapes, previous, old_shapes)
        if coarse_shapes == shapes:
            return write
        return write._replace(coarse=cls.build(coarse_shapes))

    @property
    def label(self) -> str:
        shapes = [_shorten(shape) for shape in self.shapes]
        if len(shapes) > _LABEL_SHAPES_MAX:
            shapes = [*shapes[: _LABEL_SHAPES_MAX - 1], "…", shapes[-1]]
        label = normalize_characters("; ".join(shapes))
        return label.replace('"', "'").strip()  # a script has it between double quotes

    def describe_point(self) -> str:
        return f"between sending `{self.label}` and reading the response"


class Pattern(NamedTuple):
    text: str
    needs_data: bool = False
    point: Point | None = None
    idle_replies: tuple[str, ...] = ()

    @classmethod
    def parse(cls, after: str) -> Pattern:
        if found := _POINT_SUFFIX.search(after):
            key, occurrence, digests = found.groups()
            idle_replies = tuple(digests.split("!")[1:])
            return cls(after[: found.start()], point=Point(key, int(occurrence)), idle_replies=idle_replies)
        text, suffix_count = _DATA_SUFFIX.subn("", after)
        return cls(text, needs_data=bool(suffix_count))

    def format(self) -> str:
        if self.point:
            digests = "".join(f"!{digest}" for digest in self.idle_replies)
            return f"{self.text} @{self.point.key}/{self.point.occurrence}{digests}"
        return f"{self.text} {RETURNS_DATA}" if self.needs_data else self.text

    @property
    def judges_response(self) -> bool:
        """Whether only a complete response shows if a matching write is to be struck."""
        return self.needs_data or bool(self.idle_replies)

    def matches_point(self, point: Point) -> bool:
        if self.point is None:
            return False
        for each in (point, *point.earlier):
            if each.key == self.point.key:
                return each.occurrence >= self.point.occurrence
        return False

    def matches(self, write: Write) -> bool:
        if write.unmasked is not None and self.matches(write.unmasked):
            return True
        if write.in_14 is not None and self.matches(write.in_14):
            return True
        if write.coarse is not None:
            if self.matches(write.coarse):
                return True
            commands = tuple(_simplify(shape.partition(" ")[0]) for shape in write.sent)
            has_operation = "".join(write.sent).count("(") > "".join(write.coarse.sent).count("(")
            if has_operation and "(" not in self.text and not _simplify(self.text).startswith(commands):
                return False
        return self.matches_shapes(write.shapes) or self.matches_shapes(write.sent)

    def may_match(self, unfinished: Write) -> bool:
        """Return whether a request can match once it is complete. Its operation may be in the part yet to come."""
        before_operation = _OPERATION_START.split(self.text)[0]
        return Pattern(before_operation).matches(unfinished)

    def matches_shapes(self, shapes: Sequence[str]) -> bool:
        if _simplify(self.text) == "commit":
            return any(map(_has_commit, shapes))
        return self._occurs_in("; ".join(shapes))

    def matches_in_repro_13(self, write: Write) -> bool:
        """Match without operations, and `COMMIT` only as a whole word, even in a path."""
        write = write.coarse or write
        if _simplify(self.text) == "commit":
            return any(map(_COMMIT_WORD.search, (*write.shapes, *write.sent)))
        return self.matches(write)

    def matches_in_old_repro(self, write: Write) -> bool:
        """Match as in the repros up to format 12, whose faults must strike the same requests again."""
        text = "; ".join(write.old_shapes)
        return self._occurs_in(text) and not _HEALTH_CHECK_OF_OLD_REPROS.fullmatch(text)

    def _occurs_in(self, text: str) -> bool:
        rest = _simplify(text)
        parts = _simplify(self.text).replace("...", "…").replace(";…;", "…").split("…")
        for part in parts:
            index = rest.find(part)
            if index < 0:
                return False
            rest = rest[index + len(part) :]
        return True

    def find_longer_word(self, write: Write) -> str:
        """Return the word of a matching write of which the pattern has only a part, such as `HSET` for `SET`, or ""."""
        if self.point:
            return ""
        words: dict[str, str] = {word.casefold(): word for word in _WORD.findall(" ".join(write.shapes + write.sent))}
        for wanted in _WORD.findall(_VALUES.sub(" ", self.text.casefold())):
            if wanted in words:
                continue
            for folded, word in words.items():
                if wanted in folded:
                    return word
        return ""


def _has_commit(shape: str) -> bool:
    """In SQL, the commonest pattern means the keyword, and not `READ COMMITTED` or `SET committed_at = ?`."""
    if _SQL_START.match(shape):
        return bool(_COMMIT_WORD.search(shape))
    return "commit" in shape.casefold()


def _choose_names(shapes: Sequence[str], previous: Sequence[str]) -> tuple[str, ...]:
    sent = tuple(dict.fromkeys(shapes))
    if sent[-1].startswith("EXEC"):  # its shape lists the commands of its transaction
        return sent[-1:]
    if previous and sent[0].upper().rstrip(";") in _COMMITS:
        return (previous[-1], *sent)
    return sent


@lru_cache(maxsize=1_024)
def _simplify(text: str) -> str:
    return _IGNORED.sub("", _VALUES.sub("?", normalize_characters(unquote(text)).casefold()))


def _shorten(shape: str) -> str:
    if len(shape) <= _SHAPE_CHARS_MAX:
        return shape
    start = shape[:_SHAPE_CHARS_MAX].rsplit(" ", 1)[0]
    if " " in start:
        return f"{start} …"
    # `POST …` would name every long path, so the second word stays whole.
    words = shape.split(" ", 2)
    return shape if len(words) <= 2 else f"{words[0]} {words[1]} …"
