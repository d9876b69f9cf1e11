"""Decides whether an application whose checks pass has earned that verdict, and says what the run has not shown."""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Activity
from cluster.telemetry.applications.work import RequestKind, StruckRequest, Work, select_telling
from cluster.text.phrases import format_count, join_words
from cluster.user_systems.application.declarations import Declarations, quote_expected, quote_optional
from cluster.user_systems.application.faults import DAMAGING_VERBS, FaultHistory
from cluster.user_systems.application.habits import Roles, is_gate
from cluster.user_systems.application.kinds import RECURRING_MIN
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.application.redirects import list_dead_ends, list_turned_away, may_be_from_guest

SUCCESSES_MIN: Final = 10  # a run with fewer successful requests or operations is vacuous


class Vacuity(NamedTuple):
    """Why a run proves nothing, and the next step."""

    reason: str
    hint: str


class Evidence(NamedTuple):
    """The facts of a finished run.

    Attributes:
        broken_driver: See `Ending`.
        has_workload: Whether faultline's own clients have tested the servers too.
        sees_only_proxies: In real time, a request to any other port is invisible.
        is_cell: A cell of `faultline app` ends soon after its fault. Its baseline has shown that there is enough work.
    """

    work: Work
    faults: FaultHistory
    servers: Sequence[Server] = ()
    broken_driver: str = ""
    has_checks: bool = True
    has_drivers: bool = True
    has_workload: bool = False
    sees_only_proxies: bool = False
    is_cell: bool = False

    def find_vacuity(self) -> Vacuity | None:
        needs_work = self.has_checks or not self.has_workload
        if needs_work and (vacuity := self._explain_lack_of_work()):
            return vacuity
        if self.broken_driver:
            return Vacuity(self.broken_driver, "first make the driver succeed without faults")
        if self._have_faults_come_too_late():
            reason = "every fault came after the last request, so none could affect the application"
            hint = 'use `faultline app`, which aims at each request, or repeat the work with on_exit = "restart"'
            return Vacuity(reason, hint)
        if self.is_cell:
            return None
        return self._explain_untested_kind() or self._explain_redirects()

    def _explain_untested_kind(self) -> Vacuity | None:
        """The reads of an application can succeed, although every write that its checks are about fails."""
        declarations = Declarations(self.servers)
        served = {(kind.caller, kind.shape) for kind in self.work.kinds if _count_successes([kind])}
        for activity in Roles(self.servers, self.work).list_judged():
            if not activity.shape or (activity.caller, activity.shape) in served:
                continue
            errors = [each for each in activity.statuses if _is_error(activity, each, declarations)]
            has_recurred = sum(activity.paces[each].count for each in errors) >= RECURRING_MIN
            if has_recurred and len(errors) == len(activity.statuses) and not declarations.is_optional(*activity.key):
                kind = f"`{activity.shape}` from {activity.caller} to {activity.target}"
                reason = f"{kind} only ever got {join_words(errors, 'or')}, so it was not tested"
                line = quote_optional(activity.target, [activity.shape])
                return Vacuity(reason, f"make it succeed or, if the application may do without it, {line}")
        return None

    def _explain_redirects(self) -> Vacuity | None:
        for kind in self._list_turned_away():
            if not may_be_from_guest(kind, self._list_driver_kinds()):
                line = quote_expected(kind.target, list_dead_ends(kind))
                return Vacuity(_describe_turned_away(kind), f"make it succeed or, if that is a success, {line}")
        return None

    def _list_driver_kinds(self) -> list[Activity]:
        roles = Roles(self.servers, self.work)
        return [each for each in roles.list_judged() if each.shape and each.caller in roles.drivers]

    def _list_turned_away(self) -> list[Activity]:
        declarations = Declarations(self.servers)
        undeclared = []
        for kind in list_turned_away(self._list_driver_kinds()):
            is_expected = any(declarations.is_expected(kind.target, answer) for answer in list_dead_ends(kind))
            if not (is_expected or declarations.is_optional(*kind.key)):
                undeclared.append(kind)
        return undeclared

    def _explain_lack_of_work(self) -> Vacuity | None:
        kinds = [kind for kind in self.work.kinds if kind.is_from_driver]
        if self.is_cell or _count_work(kinds) >= SUCCESSES_MIN:
            return None
        telling = select_telling(kinds)
        successes = _count_successes(telling)
        subject = f"only {format_count(successes, 'request')}" if successes else "no request"
        if self.has_drivers:
            subject += " from the drivers"
        reason = f"{subject} succeeded, and at least {SUCCESSES_MIN} must"
        if _have_mostly_failed(telling):
            hint = "first make the requests succeed"
            if _count_successes(kinds) > successes:
                hint += "; logins and health checks do not count as work"
            worst = max(telling, key=lambda kind: kind.failed)
            return Vacuity(f"{reason}; {_describe_errors(worst)}", hint)
        if self.sees_only_proxies:
            reason += "; only those to a {PORT.proxy} port count"
        hint = "check the addresses that the programs use, and their logs (--log-dir); if they are slow, raise --for"
        return Vacuity(reason, hint)

    def _have_faults_come_too_late(self) -> bool:
        """A script may well strike after the work, as a test of durability does. Random faults are meant to meet it."""
        faults = self.faults
        if not faults.has_begun or not faults.are_all_random or faults.verbs & DAMAGING_VERBS:
            return False
        return bool(self.work.kinds) and not self.work.has_met_fault and not self.has_workload

    def list_notes(self) -> list[str]:
        notes = []
        for struck in () if self.is_cell else self.work.strikes:  # a cell's pattern is not the user's
            notes += _question_strike(struck)
        if self._explain_lack_of_work() is None:
            notes += _describe_refused(self.work.kinds)
        if not self.is_cell and self._explain_redirects() is None:
            notes += map(_describe_turned_away, self._list_turned_away())
        return notes


def describe_unused_servers(servers: Sequence[Server], work: Work, also_used: Iterable[str]) -> dict[str, str]:
    """Return the reason and the advice for each table with a proxy port that has had no part in the work.

    A form that rejects every request with the status 200 never reaches its database, whose checks then pass.
    """
    used = set(also_used)
    for kind in work.kinds:
        if (kind.is_work or kind.purpose == "one-way") and kind.key not in work.startup:
            used |= {kind.caller, kind.target}
    unused = {}
    for server in servers:
        if server.proxied and not (server.group in used or server.is_driver or server.is_optional):
            advice = f"make the drivers' requests reach it or, if they need not, {quote_optional(server.group)}"
            unused[server.group] = f"{server.group} was given no work; {advice}"
    return unused


def _describe_turned_away(kind: Activity) -> str:
    subject = f"`{kind.shape}` from {kind.caller} to {kind.target}"
    return f"{subject} only ever got {join_words(list_dead_ends(kind), 'or')}, so it was not tested"


def _is_error(activity: Activity, answer: str, declarations: Declarations) -> bool:
    """Any other refusal can be what the request is for, as when it looks for a key that must not exist."""
    is_error = activity.paces[answer].outcome == "failed" or is_gate(answer)
    return is_error and not declarations.is_expected(activity.target, answer)


def _count_work(kinds: Sequence[RequestKind]) -> int:
    """Logins and health checks succeed even if the application does no work, so they cannot outweigh its errors."""
    telling = select_telling(kinds)
    return _count_successes(telling if _have_mostly_failed(telling) else kinds)


def _count_successes(kinds: Sequence[RequestKind]) -> int:
    """A request has done its work even if a fault has lost its response."""
    return sum(kind.succeeded + kind.unread for kind in kinds)


def _have_mostly_failed(kinds: Sequence[RequestKind]) -> bool:
    return sum(kind.failed - kind.unread for kind in kinds) > _count_successes(kinds)


def _describe_errors(kind: RequestKind) -> str:
    return f"{kind.describe()} failed {format_count(kind.failed, 'time')}: {kind.commonest_error}"


def _describe_refused(kinds: Sequence[RequestKind]) -> list[str]:
    broken = [kind for kind in kinds if kind.failed >= RECURRING_MIN and not _count_successes([kind])]
    worst = max((kind for kind in broken if kind.is_work), key=lambda kind: kind.failed, default=None)
    return [f"one kind of request never succeeded: {_describe_errors(worst)}"] if worst else []


def _question_strike(struck: StruckRequest) -> list[str]:
    """Point out a fault that has probably missed what the user meant."""
    notes = []
    if struck.longer_word:
        notes.append(f"the pattern `{struck.pattern}` matched inside the word `{struck.longer_word}`")
    if struck.is_empty_poll:
        better = Pattern(struck.pattern, needs_data=True).format()
        notes.append(
            f"the {struck.verb} struck an empty poll: `{struck.label}` found nothing; "
            f'to strike one that finds work, write after "{better}"'
        )
    return notes
