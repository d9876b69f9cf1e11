"""What an application's requests have achieved: the evidence behind its verdict.

`cluster.user_systems.application` defines the terms, and has the rules. Recordings store these structs by field name.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final, Literal

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.applications.activity import Activity

KINDS_MAX: Final = 300  # a plain word in a key or a path makes a new kind; a large test suite has about 100
STRIKES_MAX: Final = 32
ERRORS_MAX: Final = 6  # of each kind; reports name only the commonest
NO_RESPONSE: Final = "no response"
OTHER_SHAPES: Final = "other requests"  # the shape of the kinds beyond `KINDS_MAX`

# What a success shows:
#     real       The application does its work.
#     undecoded  Presumably the same, because any data has come back.
#     routine    Only that the server is up: a health check, `PING`, `BEGIN`.
#     handshake  Not even that the caller may use it: a step of a login, or the preparation of a statement.
# A "one-way" kind has no successes. It only says that its route carries undecoded data, which may get no response.
Purpose = Literal["real", "undecoded", "routine", "handshake", "one-way"]


class RequestKind(msgspec.Struct, kw_only=True):
    """The results of one kind of request. `caller` and `target` are the names of `[server.NAME]` tables.

    Attributes:
        is_from_driver: Also true for a caller outside the file, and for every program if the file has no driver.
        failed: The requests with any error, or without a response.
        unread: Those of them that succeeded in the server, although the response never reached the caller.
        before, after: The successes before the first fault, and of the requests that were sent after the last one.
        relapses: The failures long after the last fault, and after such a request had succeeded again.
        struck: How many aimed faults have struck such a request.
        statuses: How often each HTTP status below 400 was returned.
        errors: How often each error occurred, by the text of its first occurrence.
    """

    caller: str
    target: str
    shape: str
    purpose: Purpose = "real"
    is_from_driver: bool = True
    succeeded: int = 0
    failed: int = 0
    unread: int = 0
    before: int = 0
    after: int = 0
    relapses: int = 0
    struck: int = 0
    statuses: dict[str, int] = {}
    errors: dict[str, int] = {}

    @property
    def key(self) -> tuple[str, str, str]:
        return self.caller, self.target, self.shape

    @property
    def is_work(self) -> bool:
        return self.purpose in ("real", "undecoded")

    @property
    def commonest_error(self) -> str:
        return max(self.errors, key=self.errors.__getitem__, default="")

    def describe(self) -> str:
        return f"`{self.shape}` from {self.caller} to {self.target}"


class StruckRequest(msgspec.Struct, frozen=True, kw_only=True):
    """The request at which a fault of the user's has struck.

    Attributes:
        longer_word: The word inside which `pattern` has matched, or "".
        is_empty_poll: Whether the request found nothing, although others of its kind did.
    """

    verb: str
    node: NodeId
    pattern: str
    label: str
    longer_word: str = ""
    is_empty_poll: bool = False


class StalledKind(msgspec.Struct, frozen=True, kw_only=True):
    """A kind of request that has succeeded, but not since the last fault ended. The counts begin at that end too.

    Attributes:
        nodes: The caller and the target of the last success, which was at `succeeded_us`.
        interval_us: The average time between its successes.
        failures, refusals: As the decoders define them. A missing response and a failed connection are failures.
        error, failed_us: The latest error, and the time of the latest failure, even during a fault. Otherwise "" and 0.
        waiting_since_us: When the oldest request that should have a response by now was sent, or 0.
        is_polling: Whether a blocking read is still waiting, or has merely timed out.
        poll_timeouts: Its timeouts, if it only looks like a long poll.
        is_partial: Whether some of its requests do succeed, as when only one ID fails. `error` then has the counts.
    """

    kind: RequestKind
    nodes: tuple[NodeId, NodeId]
    succeeded_us: Micros
    interval_us: Micros
    failures: int = 0
    refusals: int = 0
    error: str = ""
    failed_us: Micros = 0
    waiting_since_us: Micros = 0
    is_polling: bool = False
    poll_timeouts: int = 0
    is_partial: bool = False


class FailingKind(msgspec.Struct, frozen=True, kw_only=True):
    """A kind of request that has only failed for a while, the latest time with `error`. `failures` omits timeouts."""

    kind: RequestKind
    failures: int
    error: str


class Work(msgspec.Struct, frozen=True, kw_only=True):
    """The requests between the first and the last run of the checks.

    Attributes:
        has_met_fault: Whether any real request was sent, or was still waiting, after the first fault had begun.
        failing: Takes the place of `stalled` in a run without faults.
        startup: The caller, target and shape of each kind that was sent only by programs that were starting again.
        doubt, change, dropped: Only recordings up to 0.11.0 have them, and only `export` shows them.
    """

    kinds: tuple[RequestKind, ...] = ()
    strikes: tuple[StruckRequest, ...] = ()
    stalled: tuple[StalledKind, ...] = ()
    failing: tuple[FailingKind, ...] = ()
    activities: tuple[Activity, ...] = ()
    has_faults: bool = False
    has_met_fault: bool = False
    doubt: str = ""
    change: str = ""
    dropped: tuple[str, ...] = ()
    startup: tuple[tuple[str, str, str], ...] = ()

    def document(self) -> dict[str, object]:
        """Return the fields of a JSON report."""
        kinds = [kind for kind in self.kinds if kind.purpose not in ("handshake", "one-way")]
        return {"requests": msgspec.to_builtins(kinds), "struck": msgspec.to_builtins(list(self.strikes))}

    def merge(self, other: Work) -> Work:
        """Return the kinds and the strikes of two runs together."""
        kinds: dict[tuple[str, ...], RequestKind] = {}
        for kind in (*self.kinds, *other.kinds):
            key = (kind.caller, kind.target, kind.shape, kind.purpose)
            if key not in kinds and len(kinds) >= KINDS_MAX:
                kind = replace(kind, shape=OTHER_SHAPES)
                key = (kind.caller, kind.target, kind.shape, kind.purpose)
            kinds[key] = _add(kinds[key], kind) if key in kinds else kind
        strikes = tuple(dict.fromkeys((*self.strikes, *other.strikes)))
        has_faults = self.has_faults or other.has_faults
        return Work(kinds=tuple(kinds.values()), strikes=strikes[:STRIKES_MAX], has_faults=has_faults)


def select_telling(kinds: Iterable[RequestKind]) -> list[RequestKind]:
    """Return the kinds that show work. A test that only pings has none, and then its routine requests stand in."""
    kinds = list(kinds)
    work = [kind for kind in kinds if kind.is_work]
    return work or [kind for kind in kinds if kind.purpose == "routine"]


def _add(first: RequestKind, second: RequestKind) -> RequestKind:
    errors = Counter(first.errors) + Counter(second.errors)
    return replace(
        first,
        succeeded=first.succeeded + second.succeeded,
        failed=first.failed + second.failed,
        unread=first.unread + second.unread,
        before=first.before + second.before,
        after=first.after + second.after,
        relapses=first.relapses + second.relapses,
        struck=first.struck + second.struck,
        statuses=dict(Counter(first.statuses) + Counter(second.statuses)),
        errors=dict(errors.most_common(ERRORS_MAX)),
    )
