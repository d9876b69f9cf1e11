"""Determines the value that a key held before its history began, for a store that did not start empty.

The user can state the initial value. Otherwise, this module infers *candidates* for the checker to try. For example, if
a read returns 7 before any write has completed, the candidates are "absent" and 7.

"Absent" is always a candidate. The others are the values that an operation may have observed before the key was first
overwritten. On a key with appends, a prefix of such a value can be a candidate too.
"""

from collections.abc import Iterable, Iterator, Sequence

from cluster.check.formats.edn import EdnError, Symbol, edn_text, parse_single_value
from cluster.check.models import EMPTY_VALUES, Value, has_append, observed_value
from cluster.check.operations import NEVER, Operation
from cluster.check.register.append_content import to_content
from cluster.check.register.search import SearchLimitExceeded
from cluster.core.errors import UsageError

# Sentinel for an initial value that the user did not state. It is not valid EDN.
UNSTATED = "\1"
INITIAL_VALUES_MAX = 64


def parse_initial_value(text: str) -> Value:
    """Return the canonical EDN text of an initial value in JSON or EDN. Raise `UsageError` if it is invalid."""
    try:
        value = parse_single_value(text)
    except EdnError as error:
        raise UsageError(f"cannot parse the initial value {text!r}: {error.reason}") from None
    if isinstance(value, Symbol) and value.name == "null":
        return None
    if isinstance(value, Symbol):
        raise UsageError(f"the initial value {text} is neither a number nor a quoted string: use '\"{text}\"'")
    return None if value is None else edn_text(value)


def normalize_initial_value(value: Value, operations: Sequence[Operation], model: str) -> Value:
    """Normalize a stated initial value as `models.normalize_values` does for operations.

    Raise `UsageError` if the key has appends and the value's type (list or string) does not match them.
    """
    if has_append(operations):
        example = next((v for o in operations for v in (o.value, o.expect) if v is not None), '"')
        if value is not None and value[0] != example[0]:
            expected_type = "a list" if example[0] == "[" else "text"
            key = operations[0].key or "the key"
            raise UsageError(
                f"invalid initial value {value}: expected {expected_type}, because {key} has append operations"
            )
        return None if value in EMPTY_VALUES else value
    writes_empty_string = any(o.f in ("write", "cas") and o.value == '""' for o in operations)
    return None if model == "kv" and value == '""' and not writes_empty_string else value


def infer_initial_values(operations: Sequence[Operation], is_excerpt: bool = False) -> tuple[Value, ...]:
    """Return the candidate initial values of one key, absent first. Raise `SearchLimitExceeded` if there are too many.

    A value that may have come from a failed write is left out. For example, if write(7) fails and a read then returns
    7, accepting 7 as the initial value would hide that violation. "Failed" means that the store reported that the write
    had no effect. It does not include an unknown outcome, such as a timeout.

    Set `is_excerpt` if `operations` are only a part of a longer history. Such values are then kept, because an earlier
    write may have stored them successfully.
    """
    has_appends = has_append(operations)
    found: dict[Value, None] = {None: None}
    for observer in _early_observations(operations):
        observed = observed_value(observer)
        for value in (
            _values_before_appends(observed, observer.effective_by, operations) if has_appends else (observed,)
        ):
            if value not in found and (is_excerpt or not _comes_from_failed_write(value, operations)):
                found[value] = None
            if len(found) > INITIAL_VALUES_MAX:
                raise SearchLimitExceeded(f"more than {INITIAL_VALUES_MAX} initial values are possible")
    return tuple(found)


def _early_observations(operations: Sequence[Operation]) -> Iterable[Operation]:
    """Return the reads and CAS operations that may have observed the initial value, one per value, earliest first."""
    overwrites = [o for o in operations if o.f not in ("read", "append")]
    first_invoked_at = min((o.invoked_at for o in overwrites), default=NEVER)
    first_returned_at = min((o.effective_by for o in overwrites if o.outcome == "ok"), default=NEVER)
    # An operation that was invoked after a successful write or CAS returned cannot observe the initial value.
    early = [
        o
        for o in operations
        if o.invoked_at < first_returned_at and (o.f == "cas" or (o.f == "read" and o.outcome == "ok"))
    ]
    early.sort(key=lambda o: o.effective_by)
    if early and early[0].effective_by < first_invoked_at:
        return early[:1]  # it returned before any write or CAS started, so it determines the initial value
    distinct: dict[Value, Operation] = {}
    for observer in early:
        distinct.setdefault(observed_value(observer), observer)
    return distinct.values()


def _values_before_appends(observed: Value, before_position: int, operations: Sequence[Operation]) -> Iterator[Value]:
    """Yield `observed`, then each prefix of it that the key may have held before some of the append operations.

    For example, if "abc" is observed and "c" was appended, yield "abc" and "ab". Only append operations that were
    invoked before `before_position` are considered.
    """
    pieces = {to_content(o.value) for o in operations if o.f == "append" and o.invoked_at < before_position} - {""}
    text = to_content(observed)
    left = [len(text)]
    reached = {len(text)}
    while left:
        at = left.pop(0)
        yield _value_with_content(text[:at], observed)
        for length in sorted({len(piece) for piece in pieces if text.endswith(piece, 0, at)}):
            if at - length not in reached:
                reached.add(at - length)
                left.append(at - length)


def _value_with_content(content: str, example: Value) -> Value:
    """Format `content` as an EDN string or list, whichever `example` is. Return None (absent) if `content` is empty."""
    if not content or example is None:
        return None
    return f"[{content[:-1]}]" if example[0] == "[" else f'"{content}"'


def _comes_from_failed_write(value: Value, operations: Sequence[Operation]) -> bool:
    """Return whether a failed write or append may have produced `value` before it was first observed."""
    first_seen = min(
        (
            o.effective_by
            for o in operations
            if o.outcome == "ok" and o.f in ("read", "cas") and observed_value(o) == value
        ),
        default=NEVER,
    )
    failed = [o for o in operations if o.outcome == "fail" and o.invoked_at < first_seen and o.value is not None]
    if any(o.f == "write" and o.value == value for o in failed):
        return True
    return any(
        to_content(value).endswith(to_content(o.value)) for o in failed if o.f == "append" and to_content(o.value)
    )
