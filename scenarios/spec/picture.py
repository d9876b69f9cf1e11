"""The `[view.picture]` table of an incident spec: the picture that shows who did what to whom, and why it did harm.

A picture has a card for each *actor*, above a sequence, a chart or a diagram. A sequence follows one *subject*, such as
an order. Each *rule* (`[[view.picture.step]]`) turns one kind of record into a step, or only updates the cards:

    [view.picture]
    follow = "order"
    actors = { "w*" = "worker", payd = "payments" }

    [[view.picture.step]]
    source = "ledger/payd:charged"
    where = { charges = "> 0" }
    add = { charges = "1" }
    from = "{caller}"
    to = "payd"
    text = "charged again"
    tone = "harm"
    cards = { payd = "!{charges} charges" }

A record uses the first rule that it matches. Faults need no rules.

A *placeholder* names a field of the record, `process` (which wrote it), `subject`, `setting.NAME` or a *variable*. Each
subject has its own variables, and sees those of the shared rules. `where` tests them before the rule changes them, and
the texts show them afterwards. `{x:,}` groups digits, `{x:$}` shows cents as dollars, and `{x:s}` milliseconds as
seconds. `time_ms` is the record's time, divided by the run's time scale; only differences between two are meaningful.
"""

import re
from collections.abc import Container, Iterable, Iterator
from typing import Final, Literal

import msgspec

from cluster.commands.words import did_you_mean
from scenarios.spec.fault_types import FAULT_NAMES
from scenarios.spec.faults import Fault
from scenarios.spec.figure import RowRule, row_errors
from scenarios.spec.sources import source_errors

PLACEHOLDER: Final = re.compile(r"\{((?:setting\.)?\w+)(?::([,$s]))?\}")
HIT_SOURCES: Final = ("hit:drop_response", "hit:hold_response")  # the field `value` identifies the response
VERDICT_PREFIX: Final = "verdict:"
PICTURE_PREFIX: Final = "picture:"  # the events of `Process.record_for_picture`
_MISTYPED_COMPARISON = re.compile(r"=[<>]|=[^=]|<>| +[<>=!]")  # would be taken as a value, and never match
_AMOUNT = re.compile(r"[-+]?\d+(\.\d+)?")
_PLACEHOLDER_FORMS = "{FIELD} or {setting.NAME}, optionally with a format: {x:,}, {x:$} or {x:s}"
_RULES_MAX = 100
_TEXT_CHARS_MAX = 200  # far more than a screen has room for


class StepRule(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """A `[[view.picture.step]]` table.

    Attributes:
        source: The records, such as `ledger/payd:charged`, `picture:EVENT` or one of `HIT_SOURCES`. For harm that
            leaves no record, such as a refund that is never made, `verdict:RULE` is a violation of that rule, at the
            end of the run.
        where: A value or a comparison, such as "> {limit}", for each of some placeholders.
        follow: The field that names the subject, if it differs from the picture's.
        is_shared (key `shared`): Whether the record concerns every subject, as an election does.
        sender, receiver (keys `from`, `to`): The actors. Without `from`, the step is a note at `to`.
        text: The label. Without one, the rule draws no step.
        is_blocked (key `blocked`): Whether the receiver refused the arrow, or never got it.
        folds (key `fold`): Whether later steps of this rule between the same actors are only counted in the first.
        cards: What some actors now believe or hold. A leading "!" marks it as wrong.
        assigns, adds (keys `set`, `add`): The new values of some variables, and the amounts to add to others.
        lease_ms: The sender grants the receiver a lease for this long, or renews it. "0" releases it.
        expiry, expiry_cards: The note at the sender and the new cards, if that lease expires.
        is_essential (key `essential`): Whether the step, and the expiry of its lease, stay when rows are short.
        locked: Whether each of some actors now holds a lock that has no expiry. It is drawn like a lease.
    """

    source: str
    where: dict[str, str] = {}
    follow: str = ""
    is_shared: bool = msgspec.field(default=False, name="shared")
    sender: str = msgspec.field(default="", name="from")
    receiver: str = msgspec.field(default="{process}", name="to")
    text: str = ""
    tone: Literal["", "harm", "good", "leader"] = ""
    is_blocked: bool = msgspec.field(default=False, name="blocked")
    folds: bool = msgspec.field(default=False, name="fold")
    cards: dict[str, str] = {}
    assigns: dict[str, str] = msgspec.field(default_factory=dict, name="set")
    adds: dict[str, str] = msgspec.field(default_factory=dict, name="add")
    lease_ms: str = ""
    expiry: str = "lease expires"
    expiry_cards: dict[str, str] = {}
    is_essential: bool = msgspec.field(default=False, name="essential")
    locked: dict[str, bool] = {}

    def list_templates(self) -> Iterator[str]:
        yield from (self.sender, self.receiver, self.text, self.lease_ms, self.expiry, *self.cards, *self.expiry_cards)
        yield from self.locked
        for table in (self.where, self.cards, self.assigns, self.adds, self.expiry_cards):
            yield from table.values()


class PictureSpec(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """The `[view.picture]` table.

    Attributes:
        form: What is below the cards. A chart shows the view's curves, and a diagram its layout, such as `ring`.
        follow: The field that names a record's subject. Without one, all records are shared.
        label: The subject in words, such as "order {subject}".
        actors: The plain name of each actor, from left to right. A key with `*` or `[…]` is a pattern, whose processes
            appear only once they take part. An actor need not be a process.
        groups: The processes that are drawn as one actor, for a role that a different one can have in each run.
        minor_faults: The planned faults that get no step, as "TYPE" or "TYPE TARGET". The lifelines still show them.
        row: The figure above a chart or a diagram (see `scenarios.spec.figure`).
    """

    form: Literal["sequence", "chart", "diagram"] = "sequence"
    follow: str = ""
    label: str = "{subject}"
    actors: dict[str, str] = {}
    step: tuple[StepRule, ...] = ()
    groups: dict[str, tuple[str, ...]] = {}
    minor_faults: tuple[str, ...] = ()
    row: tuple[RowRule, ...] = ()

    def find_actor(self, process: str) -> str:
        """Return the group of a process, or else the process itself."""
        for group, members in self.groups.items():
            if process in members:
                return group
        return process

    @property
    def variables(self) -> dict[str, str]:
        """The initial value of each variable."""
        texts = {name: "" for rule in self.step for name in rule.assigns}
        return texts | {name: "0" for rule in self.step for name in rule.adds}


def picture_errors(picture: PictureSpec, processes: tuple[str, ...], settings: Container[str]) -> Iterator[str]:
    """Yield the validation errors of `[view.picture]`. Only a run can show whether its records have the fields."""
    if len(picture.step) > _RULES_MAX:
        yield f"view.picture.step: expected at most {_RULES_MAX} steps"
        return
    if picture.form == "sequence" and not any(rule.text for rule in picture.step):
        yield "view.picture.step: a sequence needs at least one step with a `text`"
    yield from _group_errors(picture, processes)
    known = [*processes, *picture.actors]
    for i, rule in enumerate(picture.step):
        key = f"view.picture.step[{i}]"
        if rule.source not in HIT_SOURCES and not rule.source.startswith((VERDICT_PREFIX, PICTURE_PREFIX)):
            yield from source_errors(f"{key}.source", rule.source, processes)
        for actor in (rule.sender, rule.receiver, *rule.cards, *rule.expiry_cards, *rule.locked):
            if actor and "{" not in actor and actor not in known:
                yield f"{key}: {actor!r} is neither a process nor a key of `actors`{did_you_mean(actor, known)}"
        if (rule.lease_ms or rule.is_blocked) and not rule.sender:
            yield f"{key}.from: required with `lease_ms` or `blocked`"
        for name, amount in rule.adds.items():
            if "{" not in amount and not _AMOUNT.fullmatch(amount):
                yield f"{key}.add.{name}: expected a number or a placeholder, not {amount!r}"
        yield from _template_errors(key, rule, settings)
    yield from _figure_errors(picture, settings)


def list_fault_names(fault_type: str, target: str) -> tuple[str, str]:
    """Return the names that `minor_faults` can use for a fault of this stored type."""
    name = FAULT_NAMES.get(fault_type, fault_type)
    return name, f"{name} {target}"


def minor_fault_errors(picture: PictureSpec, faults: Iterable[Fault]) -> Iterator[str]:
    """Yield an error for each entry of `minor_faults` that names none of the planned `faults`."""
    known = [name for fault in faults for name in list_fault_names(fault.do, fault.target)]
    for name in picture.minor_faults:
        if name not in known:
            yield f"view.picture.minor_faults: {name!r} matches no [[fault]]{did_you_mean(name, known)}"


def _group_errors(picture: PictureSpec, processes: tuple[str, ...]) -> Iterator[str]:
    for group, members in picture.groups.items():
        key = f"view.picture.groups.{group}"
        if group not in picture.actors:
            yield f"{key}: expected a key of `actors`{did_you_mean(group, list(picture.actors))}"
        for member in members:
            if member not in processes:
                yield f"{key}: {member!r} is not a process{did_you_mean(member, processes)}"
            elif picture.find_actor(member) != group:
                yield f"{key}: {member!r} is already in the group {picture.find_actor(member)!r}"


def _figure_errors(picture: PictureSpec, settings: Container[str]) -> Iterator[str]:
    if len(picture.row) > _RULES_MAX:
        yield f"view.picture.row: expected at most {_RULES_MAX} rows"
        return
    if picture.row and picture.form == "sequence":
        yield 'view.picture.row: requires `form` to be "chart" or "diagram"'
    sources = {rule.source for rule in picture.step}
    for i, row in enumerate(picture.row):
        key = f"view.picture.row[{i}]"
        yield from row_errors(key, row, sources)
        yield from _template_errors(key, row, settings)


def _template_errors(key: str, rule: StepRule | RowRule, settings: Container[str]) -> Iterator[str]:
    for name, test in rule.where.items():
        if _MISTYPED_COMPARISON.match(test):
            yield f"{key}.where.{name}: invalid comparison {test!r}; it must begin with >, >=, <, <=, == or !="
    for template in (*rule.list_templates(), *(f"{{{name}}}" for name in rule.where)):
        if len(template) > _TEXT_CHARS_MAX:
            yield f"{key}: expected texts of at most {_TEXT_CHARS_MAX} characters"
        elif "{" in PLACEHOLDER.sub("", template):
            yield f"{key}: invalid placeholder in {template!r}; expected {_PLACEHOLDER_FORMS}"
        for name, _ in PLACEHOLDER.findall(template[:_TEXT_CHARS_MAX]):
            if name.startswith("setting.") and name.removeprefix("setting.") not in settings:
                yield f"{key}: unknown setting in {{{name}}}"
