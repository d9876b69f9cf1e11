"""Requests, their events, and the reporter through which each protocol's decoder emits them."""

import re
from collections.abc import Sequence, Sized
from functools import partial
from typing import Final, Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from cluster.server_file.passwords import MASK, PART_CHARS_MIN, mask_passwords
from cluster.telemetry.event_types.requests import RequestAccess, RequestFate
from cluster.text.escaping import escape_line
from cluster.user_systems.decoding.values import is_whole, remove_ids, shorten

TEXT_CHARS_MAX: Final = 240  # more than a screen shows, so that a search for an ID finds it late in a statement
_TAIL_CHARS_MAX: Final = 110  # of a text that is too long; its start gets the rest
# Timestamps and empty fields identify nothing, and RQ has ten of them before a job's arguments.
_FILLER = re.compile(r'\b\d{4}-\d\d-\d\d[T ]\d\d:[\d:.+Z-]+|(?<= )[a-z_]+ ""(?: [a-z_]+ "")*')
_DOCUMENT_START = re.compile(r'(?<![:,]) \{"')  # not of a nested one
PENDING_MAX: Final = 10_000  # bulk loaders pipeline thousands of requests

# How a server has responded:
#     ok       The request has succeeded.
#     empty    It has succeeded, but found nothing, like a poll of an empty queue.
#     refused  The server works, but has declined it: a 4xx status, an error of SQL or Redis, or an aborted transaction.
#     failed   The server could not handle it: a 5xx status, or an error that ends the connection.
Outcome = Literal["ok", "empty", "refused", "failed"]
ERRORS: Final = ("refused", "failed")
# Whether a request waits until the server has something for it. `BLPOP` does, and any HTTP `GET` may be a long poll.
Blocking = Literal["no", "maybe", "yes"]
LOGIN: Final = "login"  # the shape of a login that PostgreSQL has refused


class Description(NamedTuple):
    """What a request's bytes say about it, before the known passwords are masked. See `Request`."""

    text: str
    shape: str
    access: RequestAccess
    subject: str = ""
    item: str = ""
    is_whole: bool = True
    old_shape: str = ""
    shape_14: str = ""
    coarse_shape: str = ""
    script_hash: str = ""
    operation: str = ""
    is_housekeeping: bool = False


class Request(Struct, frozen=True):
    """`RequestRecord` explains the fields that it has too, and when a text is whole."""

    number: int  # from 0 on each connection
    text: str
    shape: str
    is_routine: bool  # sets up or tests the connection, as `AUTH`, `PING` and `SELECT 1` do
    is_framing: bool = False  # only begins, fills or ends a transaction, so its success shows no work
    blocks: Blocking = "no"
    access: RequestAccess = ""
    subject: str = ""
    item: str = ""
    is_whole: bool = False
    has_fate: bool = False  # it may write to a database, so a `Settlement` follows
    old_shape: str = ""  # what the patterns of repros up to format 12 expect, if that differs
    shape_14: str = ""
    coarse_shape: str = ""
    script_hash: str = ""
    operation: str = ""
    # It shows no work either, like a pool's reset. But a fault can strike it, and may then cause a retry of the work.
    is_housekeeping: bool = False
    # Set only if the shape has a secret. They are for matching patterns, and are never shown or stored.
    unmasked_shape: str = ""
    unmasked_coarse_shape: str = ""

    @property
    def command(self) -> str:
        """Every decoder begins a shape with it."""
        return self.shape.partition(" ")[0].rstrip(";").upper()

    @property
    def shows_work(self) -> bool:
        return not (self.is_routine or self.is_framing or self.is_housekeeping)


class Settlement(NamedTuple):
    """The fate of the request `number`, and the number of the request that decided it."""

    number: int
    fate: RequestFate
    settled_by: int | None


class RequestEvent(Struct, frozen=True):
    """`status` is the `result` without values. `outcome` is None while it is unknown.

    `detail` tells HTTP responses with one status apart, as in `to /login` or `with ok=false`.
    """

    kind: Literal["sent", "responding", "answered"]
    request: Request
    result: str = ""
    status: str = ""
    outcome: Outcome | None = None
    is_whole: bool = False  # the result
    transaction: int | None = None  # once it is answered: the number of its transaction's first request
    http_status: int = 0
    detail: str = ""

    @property
    def is_error(self) -> bool:
        return self.outcome in ERRORS


class Reporter:
    """Collects the events of one connection. Responses must be reported in the order of their requests."""

    def __init__(self, keeps_values: bool, passwords: Sequence[str]) -> None:
        self._keeps_values = keeps_values
        self._passwords = passwords
        self._remnants = _list_remnants(passwords)
        self._sent_count = 0
        self._responding_number = -1
        self.events: list[RequestEvent] = []
        self.settlements: list[Settlement] = []
        self.has_pushed = False  # whether the server has sent data that answers no request

    def report_request(
        self,
        description: Description,
        *,
        is_routine: bool = False,
        is_framing: bool = False,
        blocks: Blocking = "no",
    ) -> Request:
        """Report a request to a database."""
        request = self.build_request(
            description, is_routine=is_routine, is_framing=is_framing, blocks=blocks, is_to_database=True
        )
        return self.report(request)

    def build_request(
        self, description: Description, *, is_routine: bool, is_framing: bool, blocks: Blocking, is_to_database: bool
    ) -> Request:
        """Return the next request, without reporting it."""
        clean_shape = partial(self.clean_shape, source=description.text)
        shape = clean_shape(description.shape)
        text = shape
        item = ""
        if self._keeps_values:
            text = _cut_middle(self._sanitize(description.text))
            item = self._clean(description.item)
        request = Request(
            number=self._sent_count,
            text=text,
            shape=shape,
            is_routine=is_routine,
            is_framing=is_framing,
            blocks=blocks,
            access=description.access,
            subject=clean_shape(description.subject),
            item=item if item and is_whole(item) else "",  # two masked or cut values would look equal
            is_whole=description.is_whole and _has_kept_all(text, description.text),
            has_fate=is_to_database and description.access in ("write", "call"),
            old_shape=clean_shape(description.old_shape),
            shape_14=self._clean_earlier_shape(description.shape_14, description, shape),
            coarse_shape=self._clean_earlier_shape(description.coarse_shape, description, shape),
            script_hash=description.script_hash,
            operation=self._clean(description.operation),
            is_housekeeping=description.is_housekeeping,
        )
        if MASK in shape:
            coarse_shape = description.coarse_shape or description.shape
            request = replace(request, unmasked_shape=description.shape, unmasked_coarse_shape=coarse_shape)
        return request

    def _clean_earlier_shape(self, earlier: str, description: Description, shape: str) -> str:
        """Return the shape of an earlier format of repro, or "" if it is the same. `shape` is the clean one."""
        if not earlier or earlier == description.shape:
            return ""
        earlier = self.clean_shape(earlier, description.text)
        if MASK in shape and "%" in earlier and MASK not in earlier:
            return ""  # it has pieces of the encoded password
        return earlier

    def report(self, request: Request) -> Request:
        self._sent_count += 1
        self.events.append(RequestEvent("sent", request))
        return request

    def begin_response(self, request: Request, http_status: int = 0, outcome: Outcome | None = None) -> None:
        if request.number > self._responding_number:
            self._responding_number = request.number
            status = str(http_status or "")
            self.events.append(RequestEvent("responding", request, status, status, outcome, http_status=http_status))

    def begin_response_out_of_order(self, request: Request) -> None:
        """Begin the response to the newest request, although earlier ones may still be waiting."""
        self.events.append(RequestEvent("responding", request))

    def end_response(
        self,
        request: Request,
        result: str,
        status: str,
        outcome: Outcome,
        transaction: int | None = None,
        *,
        http_status: int = 0,
        detail: str = "",
    ) -> None:
        """Report the end of a response that has begun."""
        status = self._clean(status)
        shown = self._clean(result) if self._keeps_values else status
        is_result_whole = is_whole(result) and _has_kept_all(shown, result)
        event = RequestEvent(
            "answered", request, shown, status, outcome, is_result_whole, transaction, http_status, self._clean(detail)
        )
        self.events.append(event)

    def clean_shape(self, shape: str, source: str) -> str:
        """Mask the passwords in the shape of the text `source`, even those of which a part was removed as an ID."""
        for password, remnant in self._remnants.items():
            if mask_passwords(source, [password]) != source:  # in another request, the same words are no secret
                shape = mask_passwords(shape, [remnant])
        return self._clean(shape)

    def _sanitize(self, text: str) -> str:
        text = mask_passwords(text, self._passwords).strip()
        return text if text.isprintable() else escape_line(text)  # escaping is slow, and each request has many texts

    def _clean(self, text: str) -> str:
        return text and shorten(self._sanitize(text), TEXT_CHARS_MAX)


def _list_remnants(passwords: Sequence[str]) -> dict[str, str]:
    """Return what a shape would reveal of each password: `open sesame ?` of `open sesame 42`."""
    remnants = {}
    for password in passwords:
        remnant = remove_ids(password)
        if remnant != password and sum(map(str.isalpha, remnant)) >= PART_CHARS_MIN:
            remnants[password] = remnant
    return remnants


def _has_kept_all(shown: str, original: str) -> bool:
    return shown == original or shown == escape_line(original.strip())


def _cut_middle(text: str) -> str:
    """Shorten a request's text. Its ID is usually among its first or last values, or follows its `WHERE`."""
    if len(text) > TEXT_CHARS_MAX:
        text = _FILLER.sub("…", text)
    if len(text) <= TEXT_CHARS_MAX:
        return text
    head_chars = TEXT_CHARS_MAX - _TAIL_CHARS_MAX - len(" … ")
    tail_start = len(text) - _TAIL_CHARS_MAX
    telling_start = _find_telling_start(text)
    if 0 <= telling_start < head_chars:
        return shorten(text, TEXT_CHARS_MAX)
    if telling_start >= 0:
        tail_start = min(tail_start, telling_start)
    # Cut between words if possible, because a part of one ID can look like another.
    head = re.sub(r"[\w-]{1,40}$", "", text[:head_chars]).rstrip()
    tail = re.sub(r"^[\w-]{0,40}[\s,]*", "", text[tail_start:])
    return shorten(f"{head} … {tail}", TEXT_CHARS_MAX)


def _find_telling_start(text: str) -> int:
    """Return where a statement's conditions or a shortened job begin, or -1. Such a job has its arguments first."""
    where = max(text.rfind(" WHERE "), text.rfind(" where "))  # allow(prose): SQL
    if where < 0 and text.endswith(", …}"):
        return max((job.start() for job in _DOCUMENT_START.finditer(text)), default=-1)
    return where


def add_operation(shape: str, operation: str) -> str:
    return f"{shape} ({operation})" if operation else shape


def check_backlog(pending: Sized) -> None:
    if len(pending) >= PENDING_MAX:
        raise ValueError("too many unanswered requests")
