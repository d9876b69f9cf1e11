"""What a key can have held before its history began, where nobody says: as if one write of an unknown value had come before everything.

Law 1: a first value matters only to what saw it before any change took effect. So only what was seen that early is looked at; where
nobody saw the first value, any will do, and absent stands for all.
Law 2: a value that a write tried to put there, before anybody saw it, is that write's doing, even if the write was reported failed:
first values excuse nothing that the history itself tells of.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from cluster.check.formats.edn import EdnError, Symbol, edn_text, only_value_in_text
from cluster.check.models import EMPTY, State, quoted_content
from cluster.check.operations import NEVER, Operation
from cluster.check.search import TooHard
from cluster.core.errors import UsageError

# A first value that nobody stated: no text in EDN.
UNSTATED = "\1"
FIRST_VALUES_MAX = 64


def said(text: str) -> State:
    """A first value as somebody types it: as histories write values, in JSON or EDN. Raises `UsageError`."""
    try:
        value = only_value_in_text(text)
    except EdnError as error:
        raise UsageError(f"cannot parse the initial value {text!r}: {error.reason}") from None
    if isinstance(value, Symbol) and value.name == "null":
        return None
    if isinstance(value, Symbol):
        raise UsageError(f"the initial value {text} is neither a number nor a quoted string: use '\"{text}\"'")
    return None if value is None else edn_text(value)


def normalized_first_value(value: State, operations: Sequence[Operation], model: str) -> State:
    """The first value that somebody states, in the form that `models.prepare` gave to those of the operations. Raises `UsageError`."""
    if any(o.f == "append" for o in operations):
        like = next((v for o in operations for v in (o.value, o.expect) if v is not None), '"')
        if value is not None and value[0] != like[0]:
            what = "a list" if like[0] == "[" else "text"
            raise UsageError(
                f"the initial value {value} is not {what}, which the appends to {operations[0].key or 'the key'} require"
            )
        return None if value in EMPTY else value
    meant = any(o.f in ("write", "cas") and o.value == '""' for o in operations)
    return None if model == "kv" and value == '""' and not meant else value


def first_values(operations: Sequence[Operation], part: bool = False) -> tuple[State, ...]:
    """Absent, and whatever else one key can have begun with as far as its operations can tell. Raises `TooHard` when that is too much.

    `part`: they are part of a longer history, which told what had been tried (Law 2) before.
    """
    grows = any(o.f == "append" for o in operations)
    found: dict[State, None] = {None: None}
    for sight in _early_observations(operations):
        seen = _observed_value(sight)
        for value in _values_before_appends(seen, sight.ended, operations) if grows else (seen,):
            if value not in found and (part or not _was_tried_in_vain(value, operations)):
                found[value] = None
            if len(found) > FIRST_VALUES_MAX:
                raise TooHard(f"more than {FIRST_VALUES_MAX} initial values are possible")
    return tuple(found)


def _early_observations(operations: Sequence[Operation]) -> Iterable[Operation]:
    """What can have seen the first value, or what appends made of it, in order of return; one of each value that was seen.

    What failed in the end counts: until then it may have had an effect.
    """
    changes = [o for o in operations if o.f not in ("read", "append")]
    first_begun = min((o.begun for o in changes), default=NEVER)
    first_ended = min((o.ended for o in changes if o.outcome == "ok"), default=NEVER)
    early = [o for o in operations if o.begun < first_ended and (o.f == "cas" or (o.f == "read" and o.outcome == "ok"))]
    early.sort(key=lambda o: o.ended)
    if early and early[0].ended < first_begun:
        return early[:1]  # there was nothing else to be seen
    distinct: dict[State, Operation] = {}
    for sight in early:
        distinct.setdefault(_observed_value(sight), sight)
    return distinct.values()


def _observed_value(operation: Operation) -> State:
    return operation.value if operation.f == "read" else operation.expect


def _values_before_appends(seen: State, before: int, operations: Sequence[Operation]) -> Iterator[State]:
    """What appends that began `before` that place can have made `seen` of; the longest first."""
    pieces = {quoted_content(o.value) for o in operations if o.f == "append" and o.begun < before} - {""}
    text = quoted_content(seen)
    left = [len(text)]
    reached = {len(text)}
    while left:
        at = left.pop(0)
        yield _value_with_content(text[:at], seen)
        for length in sorted({len(piece) for piece in pieces if text.endswith(piece, 0, at)}):
            if at - length not in reached:
                reached.add(at - length)
                left.append(at - length)


def _value_with_content(text: str, like: State) -> State:
    """The state whose `quoted_content` is `text`."""
    if not text or like is None:
        return None
    return f"[{text[:-1]}]" if like[0] == "[" else f'"{text}"'


def _was_tried_in_vain(value: State, operations: Sequence[Operation]) -> bool:
    """Law 2. Of writes that had an effect, or may have had, the search knows."""
    first_seen = min(
        (o.ended for o in operations if o.outcome == "ok" and o.f in ("read", "cas") and _observed_value(o) == value),
        default=NEVER,
    )
    failed = [o for o in operations if o.outcome == "fail" and o.begun < first_seen and o.value is not None]
    if any(o.f == "write" and o.value == value for o in failed):
        return True
    return any(
        quoted_content(value).endswith(quoted_content(o.value))
        for o in failed
        if o.f == "append" and quoted_content(o.value)
    )
