"""Requests, their events, and the reporter through which each protocol's decoder emits them."""

from __future__ import annotations

from collections.abc import Sequence, Sized
from typing import Final, Literal

from msgspec import Struct

from cluster.net.decoding.values import shorten
from cluster.server_file.passwords import mask_passwords
from cluster.text.escaping import escape_line

TEXT_CHARS_MAX: Final = 240  # more than a screen shows, so that a search for an ID finds it late in a statement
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


class Request(Struct, frozen=True):
    number: int  # from 0 on each connection
    text: str
    shape: str
    is_routine: bool  # sets up or tests the connection, as `AUTH`, `PING` and `SELECT 1` do
    is_framing: bool = False  # only begins, fills or ends a transaction, so its success shows no work
    blocks: Blocking = "no"


class RequestEvent(Struct, frozen=True):
    """`status` is the `result` without values. `outcome` is None while it is unknown."""

    kind: Literal["sent", "responding", "answered"]
    request: Request
    result: str = ""
    status: str = ""
    outcome: Outcome | None = None

    @property
    def is_error(self) -> bool:
        return self.outcome in ERRORS


class Reporter:
    """Collects the events of one connection. Responses must be reported in the order of their requests."""

    def __init__(self, keeps_values: bool, passwords: Sequence[str]) -> None:
        self._keeps_values = keeps_values
        self._passwords = passwords
        self._sent_count = 0
        self._responding_number = -1
        self.events: list[RequestEvent] = []

    def report_request(
        self, text: str, shape: str, *, is_routine: bool = False, is_framing: bool = False, blocks: Blocking = "no"
    ) -> Request:
        shape = self._clean(shape)
        text = self._clean(text) if self._keeps_values else shape
        request = Request(self._sent_count, text, shape, is_routine, is_framing, blocks)
        self._sent_count += 1
        self.events.append(RequestEvent("sent", request))
        return request

    def begin_response(self, request: Request, status: str = "", outcome: Outcome | None = None) -> None:
        if request.number > self._responding_number:
            self._responding_number = request.number
            self.events.append(RequestEvent("responding", request, status, status, outcome))

    def end_response(self, request: Request, result: str, status: str, outcome: Outcome) -> None:
        self.begin_response(request)
        self._report_result(request, result, status, outcome)

    def respond_out_of_order(self, request: Request, result: str, status: str, outcome: Outcome) -> None:
        """Report the whole response to the newest request, although earlier ones may still be waiting."""
        self.events.append(RequestEvent("responding", request))
        self._report_result(request, result, status, outcome)

    def _report_result(self, request: Request, result: str, status: str, outcome: Outcome) -> None:
        status = self._clean(status)
        result = self._clean(result) if self._keeps_values else status
        self.events.append(RequestEvent("answered", request, result, status, outcome))

    def _clean(self, text: str) -> str:
        return shorten(escape_line(mask_passwords(text, self._passwords).strip()), TEXT_CHARS_MAX)


def check_backlog(pending: Sized) -> None:
    if len(pending) >= PENDING_MAX:
        raise ValueError("too many unanswered requests")
