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


class Request(Struct, frozen=True):
    number: int  # from 0 on each connection
    text: str
    shape: str
    is_routine: bool  # sets up or tests the connection, as `AUTH`, `PING` and `SELECT 1` do


class RequestEvent(Struct, frozen=True):
    kind: Literal["sent", "responding", "answered"]
    request: Request
    result: str = ""
    is_error: bool = False


class Reporter:
    """Collects the events of one connection. Responses must be reported in the order of their requests."""

    def __init__(self, keeps_values: bool, passwords: Sequence[str]) -> None:
        self._keeps_values = keeps_values
        self._passwords = passwords
        self._sent_count = 0
        self._responding_number = -1
        self.events: list[RequestEvent] = []

    def report_request(self, text: str, shape: str, is_routine: bool = False) -> Request:
        shape = self._clean(shape)
        request = Request(self._sent_count, self._clean(text) if self._keeps_values else shape, shape, is_routine)
        self._sent_count += 1
        self.events.append(RequestEvent("sent", request))
        return request

    def begin_response(self, request: Request, status: str = "", is_error: bool = False) -> None:
        if request.number > self._responding_number:
            self._responding_number = request.number
            self.events.append(RequestEvent("responding", request, status, is_error))

    def end_response(self, request: Request, result: str, status: str, is_error: bool) -> None:
        """Report a result. `status` is its form without values."""
        self.begin_response(request)
        text = self._clean(result if self._keeps_values else status)
        self.events.append(RequestEvent("answered", request, text, is_error))

    def _clean(self, text: str) -> str:
        return shorten(escape_line(mask_passwords(text, self._passwords).strip()), TEXT_CHARS_MAX)


def check_backlog(pending: Sized) -> None:
    if len(pending) >= PENDING_MAX:
        raise ValueError("too many unanswered requests")
