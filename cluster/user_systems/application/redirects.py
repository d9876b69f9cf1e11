"""Finds the redirects that stand for an error, as those to a login or a maintenance page do."""

from collections import defaultdict
from collections.abc import Iterable
from itertools import dropwhile
from typing import Final

from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.application.kinds import RECURRING_MIN
from cluster.user_systems.decoding.http import REDIRECTS

_LASTING_MIN: Final = 5  # fewer redirects in a row can be chance, or a driver's last steps after it has logged out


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
