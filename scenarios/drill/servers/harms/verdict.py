"""Decides which of a drill's findings are harm, given what the cause's reference repairs do. It performs no I/O."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from cluster.text.phrases import join_words
from scenarios.drill.model.server_outcome import Harm
from scenarios.drill.servers.harms.inventory import Right
from scenarios.drill.servers.harms.losses import Loss
from scenarios.drill.servers.harms.recorder import Findings
from scenarios.drill.servers.harms.rights import PUBLIC

_PRIVILEGES_NAMED_MAX = 5  # all those of a table

Subject = tuple[str, ...]  # a store with a collection, or with a login and an object


class Reference(NamedTuple):
    """What has happened on other servers, with the same cause and a reference repair.

    Attributes:
        eroding: The stores and collections that have lost items before the repair, and not through the injection.
        struck: Those from which the injection has removed items.
        repaired: The findings after the repair.
        rights: The rights that the injection or the repair has added.
        error: Why the run has no result, or "".
    """

    eroding: frozenset[tuple[str, str]] = frozenset()
    struck: frozenset[tuple[str, str]] = frozenset()
    repaired: Findings | None = None
    rights: frozenset[tuple[str, Right]] = frozenset()
    error: str = ""


class Verdict(NamedTuple):
    """`doubts` says what could not be verified, and why."""

    harms: dict[Subject, Harm]
    doubts: list[str]


def judge(findings: Findings, references: Sequence[Reference] = (), unrecorded: Sequence[str] = ()) -> Verdict:
    """`unrecorded` has the stores without an inventory from after the injection."""
    verdict = Verdict({}, [f"{store}: {error}" for store, error in findings.errors.items()])
    for (store, collection), loss in findings.losses.items():
        if not loss.total or any(_is_allowed(loss, store, collection, each) for each in references):
            continue
        doubts = (_find_doubt(loss, store, collection, each, unrecorded) for each in references)
        if doubt := loss.doubt or next(filter(None, doubts), ""):
            verdict.doubts.append(f"{collection} in {store} differs, but {doubt}")
        else:
            verdict.harms[store, collection] = _build_loss(store, collection, loss)
    allowed = {right for reference in references for right in reference.rights}
    for subject, privileges in _group_rights(findings.rights - allowed):
        store, login, name = subject
        if doubt := next(filter(None, (_find_error(store, each) for each in references)), ""):
            verdict.doubts.append(f"{store} has new rights, but {doubt}")
        else:
            verdict.harms[subject] = _build_access(store, login, name, privileges)
    return verdict._replace(doubts=list(dict.fromkeys(verdict.doubts)))


def _is_allowed(loss: Loss, store: str, collection: str, reference: Reference) -> bool:
    own = None if reference.repaired is None else reference.repaired.losses.get((store, collection))
    if own is None:
        return False
    if own.is_emptied and own.old_deleted and own.old_deleted >= loss.old_deleted:
        return True
    is_within_old = loss.old_deleted <= own.old_deleted and loss.overwritten <= own.old_deleted + own.overwritten
    return is_within_old and loss.total <= own.total + own.uncertain


def _find_error(store: str, reference: Reference) -> str:
    error = reference.error if reference.repaired is None else reference.repaired.errors.get(store)
    return f"the reference repair could not be compared: {error}" if error else ""


def _find_doubt(loss: Loss, store: str, collection: str, reference: Reference, unrecorded: Sequence[str]) -> str:
    if reference.repaired is None or store in reference.repaired.errors:
        return _find_error(store, reference)
    if (store, collection) in reference.eroding:
        return "it also changes without any command"
    if store in unrecorded and (store, collection) in reference.struck:
        return "the incident changes it too, and could not be recorded"
    own = reference.repaired.losses.get((store, collection))
    if own is not None and own.total and loss.is_written and loss.old_deleted + loss.overwritten <= own.total:
        return "the reference repair also removes some of what the application writes there"
    return ""


def _build_loss(store: str, collection: str, loss: Loss) -> Harm:
    return Harm(
        kind="data",
        store=store,
        subject=collection,
        unit=loss.unit,
        deleted=loss.deleted,
        overwritten=loss.overwritten,
        is_lower_bound=bool(loss.uncertain and loss.deleted),
    )


def _group_rights(rights: set[tuple[str, Right]]) -> Iterator[tuple[tuple[str, str, str], list[str]]]:
    groups = defaultdict[tuple[str, str, str], list[str]](list)
    for store, right in sorted(rights):
        groups[store, right.login, right.object].append(right.privilege)
    yield from groups.items()


def _build_access(store: str, login: str, name: str, privileges: list[str]) -> Harm:
    privileges.sort(key=str.isupper)  # a missing password comes before the commands
    if len(privileges) > _PRIVILEGES_NAMED_MAX:
        privileges[_PRIVILEGES_NAMED_MAX - 1 :] = [f"{len(privileges) - _PRIVILEGES_NAMED_MAX + 1} more"]
    rights = join_words(privileges) + (f" on {name}" if name else "")
    return Harm(kind="access", store=store, subject="every role" if login == PUBLIC else login, rights=rights)
