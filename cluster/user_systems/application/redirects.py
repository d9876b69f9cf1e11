"""Finds the redirects that stand for an error, as those to a login or a maintenance page do."""

import re
from collections import defaultdict
from collections.abc import Iterable
from itertools import dropwhile
from typing import Final

from cluster.telemetry.applications.activity import Activity
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.application.kinds import RECURRING_MIN
from cluster.user_systems.decoding.http import REDIRECTS

_LASTING_MIN: Final = 5  # fewer redirects in a row can be chance, or a driver's last steps after it has logged out
# Only its target's name tells a redirect that never changes from the usual one after a successful `POST`.
_LOGIN = r"log[-_]?[io]n|sign[-_]?[io]n|sso|saml|o?auth(2|orize|enticate)?|sessions?/new"
_ERROR = r"error|maintenance|unavailable|unauthori[sz]ed|forbidden|denied"
# The last word of the path decides, since `/auth/done` and `/error/7/comments` can follow a success.
# allow(prose): the decoder's name for an answer, which `expect_status` also uses
_DEAD_END: Final = re.compile(rf"(?i)3\d\d to \S*(?<![a-z])((?P<login>{_LOGIN})|{_ERROR})(\.\w+)?/?")
# These rightly lead to the login page, or are that page.
_ACCOUNT: Final = re.compile(
    rf"(?i)(?<![a-z])({_LOGIN}|{_ERROR}|log[-_]?out|sign[-_]?(out|up)|regist\w+|password|sessions?)(?![a-z])"
)


def is_redirect(request: RequestRecord) -> bool:
    return request.http_status in REDIRECTS


def describe_lasting_redirect(requests: Iterable[RequestRecord]) -> str:
    """Describe a kind of request that succeeds at first, and from some point on is only redirected, or return "".

    A baseline with such a request would make the redirect count as usual. The `requests` are a driver's, oldest first.
    """
    kinds = defaultdict[tuple[str, str], list[RequestRecord]](list)
    for request in requests:
        if request.result and not request.is_error:
            kinds[request.target, request.shape].append(request)
    for (_, shape), answered in kinds.items():
        later = list(dropwhile(lambda request: not is_redirect(request), answered))
        has_worked = len(answered) - len(later) >= RECURRING_MIN
        if has_worked and len(later) >= _LASTING_MIN and all(map(is_redirect, later)):
            redirects = f"its last {len(later):,} requests were redirected ({later[-1].result})"
            return f"`{shape}` worked at first, but {redirects}"
    return ""


def list_turned_away(kinds: Iterable[Activity]) -> list[Activity]:
    """Return those kinds of the drivers' requests that have only ever led to a login or an error page."""
    work = _select_work(kinds)
    turned_away = list(filter(_is_turned_away, work))
    if len(turned_away) == len(work):
        return turned_away
    # Beside other work, a `GET` can be the first step of each visit.
    return [kind for kind in turned_away if not _is_read(kind)]


def may_be_from_guest(kind: Activity, kinds: Iterable[Activity]) -> bool:
    """Return whether a kind that is turned away only leads to a login page, while another of the writes succeeds."""
    ends = filter(None, map(_DEAD_END.fullmatch, kind.statuses))
    writes = [each for each in _select_work(kinds) if not _is_read(each)]
    return all(end["login"] for end in ends) and not all(map(_is_turned_away, writes))


def list_dead_ends(kind: Activity) -> list[str]:
    return [answer for answer in kind.statuses if _DEAD_END.fullmatch(answer)]


def _select_work(kinds: Iterable[Activity]) -> list[Activity]:
    return [kind for kind in kinds if kind.successes.count and not _ACCOUNT.search(kind.shape)]


def _is_read(kind: Activity) -> bool:
    return kind.shape.split()[0] in ("GET", "HEAD", "OPTIONS")


def _is_turned_away(kind: Activity) -> bool:
    good = [answer for answer in kind.statuses if kind.paces[answer].outcome == "ok"]
    return good == list_dead_ends(kind) and sum(kind.paces[answer].count for answer in good) >= RECURRING_MIN
