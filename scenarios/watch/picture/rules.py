"""Applies a picture's rules to a run's records."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from cluster.telemetry.display.sequence import Condition, Step
from scenarios.spec.picture import PLACEHOLDER, PictureSpec, StepRule
from scenarios.spec.sources import format_value
from scenarios.watch.picture.records import list_verdict_records, meets_condition
from scenarios.watch.run_view import PictureRecord, RunView

MISSING: Final = "?"  # takes the place of a field that a record lacks
SHARED: Final = ""  # the subject of an event that concerns all
_VALUE_CHARS_MAX = 80  # a field can hold a whole document, and a variable could double at each record


class Lease(NamedTuple):
    duration_ms: float  # 0 for a release
    expiry: str
    cards: dict[str, str]


class Event(NamedTuple):
    """What a record or a fault adds to a picture. A step without a text is not drawn.

    Attributes:
        fold_key: If not None, the steps with this key and the same actors are drawn as one.
        change: The conditions that begin at the step, with "" for one that ends.
        sides: The sides of a partition that begins at the step, or () if one ends.
        locks: Whether each of some actors holds a lock after the step.
        source, scope: The source of its rule and the values of its placeholders, from which a figure is filled in.
    """

    at_ns: int
    step: Step
    subject: str = SHARED
    cards: dict[str, str] = {}  # noqa: RUF012 - never changed
    fold_key: object = None
    lease: Lease | None = None
    change: tuple[tuple[str, Condition], ...] = ()
    sides: tuple[frozenset[str], ...] | None = None
    locks: dict[str, bool] = {}  # noqa: RUF012 - never changed
    source: str = ""
    scope: Mapping[str, Any] = {}


def list_events(run: RunView, picture: PictureSpec) -> Iterator[Event]:
    """Yield an event for each record that matches a rule, in time order."""
    shared: dict[str, Any] = picture.variables
    variables = defaultdict[str, dict[str, Any]](dict, {SHARED: shared})
    settings = _Settings(run)
    requests: dict[tuple[str, str], dict[str, Any]] = {}
    for record in (*run.picture_records, *list_verdict_records(run, picture)):
        fields = record.fields
        if record.file.startswith("history/"):
            fields = requests.setdefault((record.file, str(fields.get("index"))), fields) | fields
        for index in record.rule_indexes:
            rule = picture.step[index]
            subject = _find_subject(rule, picture, fields)
            if subject is None:
                continue
            context = {"subject": subject, "time_ms": record.at_ns / 1e6 / run.scale}
            scope = {**context, **settings.at(record.at_ns), **fields, **shared, **variables[subject]}
            if all(meets_condition(test, fill(test, scope), scope.get(name)) for name, test in rule.where.items()):
                changes = _compute_variables(rule, scope)
                variables[subject].update(changes)
                scope.update(changes)
                yield _build_event(picture, rule, record, scope)._replace(
                    subject=subject, fold_key=index if rule.folds else None
                )
                break


class _Settings:
    """The settings at times that never decrease. The user can change some during a run."""

    def __init__(self, run: RunView) -> None:
        initial = run.description.settings if run.description else {}
        self._values = {f"setting.{name}": value for name, value in initial.items()}
        self._changes = [fault for fault in run.faults if fault.fault_type == "set"]

    def at(self, at_ns: int) -> dict[str, str]:
        while self._changes and self._changes[0].started_ns <= at_ns:
            name, _, value = self._changes.pop(0).target.partition("=")
            self._values[f"setting.{name}"] = value
        return self._values


def _find_subject(rule: StepRule, picture: PictureSpec, fields: Mapping[str, Any]) -> str | None:
    name = rule.follow or picture.follow
    if rule.is_shared or not name:
        return SHARED
    return None if fields.get(name) is None else format_value(fields[name])


def _compute_variables(rule: StepRule, scope: Mapping[str, Any]) -> dict[str, str]:
    sums = {name: to_number(scope[name]) + to_number(fill(amount, scope)) for name, amount in rule.adds.items()}
    return {name: fill(text, scope) for name, text in rule.assigns.items()} | {
        name: f"{total:.15g}" for name, total in sums.items()
    }


def _build_event(picture: PictureSpec, rule: StepRule, record: PictureRecord, scope: Mapping[str, Any]) -> Event:
    def fill_actor(template: str) -> str:
        return picture.find_actor(fill(template, scope))

    def fill_cards(cards: Mapping[str, str]) -> dict[str, str]:
        return {fill_actor(actor): fill(text, scope) for actor, text in cards.items()}

    sender, receiver = fill_actor(rule.sender), fill_actor(rule.receiver)
    sender = "" if sender in (MISSING, receiver) else sender
    text = fill(rule.text, scope)
    step = Step(
        0, text, sender, receiver, rule.tone, rule.is_blocked, record=record.where, is_essential=rule.is_essential
    )
    locks = {fill_actor(actor): is_locked for actor, is_locked in rule.locked.items()}
    lease = None
    if rule.lease_ms:
        lease = Lease(to_number(fill(rule.lease_ms, scope)), fill(rule.expiry, scope), fill_cards(rule.expiry_cards))
    return Event(
        record.at_ns, step, cards=fill_cards(rule.cards), lease=lease, locks=locks, source=rule.source, scope=scope
    )


def fill(template: str, scope: Mapping[str, Any]) -> str:
    if "{" not in template:
        return template
    return PLACEHOLDER.sub(lambda found: _format(scope.get(found[1]), found[2]), template)


def _format(value: object, form: str | None) -> str:
    if value is None:
        return MISSING
    match form:
        case ",":
            return f"{to_number(value):,.0f}"
        case "$":
            return f"${to_number(value) / 100:,.2f}".replace("$-", "-$").removesuffix(".00")
        case "s":
            return f"{round(to_number(value) / 1_000, 2):g} s"
    return format_value(value)[:_VALUE_CHARS_MAX]


def to_number(value: object) -> float:
    try:
        number = float(str(value))
    except ValueError:
        return 0
    return number if math.isfinite(number) else 0
