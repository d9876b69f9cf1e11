"""Parses metric expressions, with which an incident spec computes a number from a run's records.

An expression applies a function to a source. The table shows each function, with short names such as `charges` in place
of sources.

    count charges                               how many charges there are
    sum cents charges                           the total of their `cents` field
    newest cents charges                        the `cents` of the latest charge
    silence charges                             the seconds since the latest charge
    share charges of orders                     the number of charges, as a percentage of the number of orders
    most charges by user                        the highest number of charges that one user has
    surplus charges by order                    how many charges repeat an earlier charge's order (duplicates)
    lacking orders by id in charges after 2s    how many orders are 2 s old and still have no charge with their `id`
    oldest orders by id until charges           the age in seconds of the oldest order that has no charge
    distinct value reads by key                 for how many keys the processes' latest reads disagree on the `value`
    stale version reads by key than writes      how many reads have a lower `version` than an earlier write of the key

Further syntax:
- A function's first source may have a filter, as in `ledger:refused where left > 0`.
- `by` accepts several fields, as in `by order,user`.
- The second source may be a list of sources, as in `lacking orders by id in charges,refunds`.
- `A - B` subtracts one expression from another.

`oldest` and `silence` give seconds at normal speed. For example, in a run at half speed, 10 real seconds count as 5.
"""

# allow-file(prose): parses a spec's metric expressions

import re
from collections.abc import Iterator

import msgspec

from scenarios.spec.sources import Source, parse_source, source_errors

_CONDITION = re.compile(r"([a-z_][a-z0-9_]*) ?(>=|<=|==|!=|>|<|=) ?(\S+)\Z")
_SOURCE_ARGUMENT = r"(?P<of>\S+:\S+(?: where [^|]+?)?)"
_FIELD_ARGUMENT = r"(?P<field>[a-z_][a-z0-9_]*)"
_GROUP_BY_ARGUMENT = r"(?P<by>[a-z0-9_,]+)"
_OTHER_SOURCES_ARGUMENT = r"(?P<other>\S+:\S+)"
# Function name -> the syntax of its arguments.
_FUNCTION_PATTERNS = {
    function: re.compile(f"{function} {rest}\\Z")
    for function, rest in {
        "count": _SOURCE_ARGUMENT,
        "sum": f"{_FIELD_ARGUMENT} {_SOURCE_ARGUMENT}",
        "newest": f"{_FIELD_ARGUMENT} {_SOURCE_ARGUMENT}",
        "most": f"{_SOURCE_ARGUMENT} by {_GROUP_BY_ARGUMENT}",
        "surplus": f"{_SOURCE_ARGUMENT} by {_GROUP_BY_ARGUMENT}",
        "distinct": f"{_FIELD_ARGUMENT} {_SOURCE_ARGUMENT} by {_GROUP_BY_ARGUMENT}",
        "lacking": (
            f"{_SOURCE_ARGUMENT} by {_GROUP_BY_ARGUMENT} in {_OTHER_SOURCES_ARGUMENT}(?: after (?P<after>[0-9.]+)s)?"
        ),
        "oldest": f"{_SOURCE_ARGUMENT} by {_GROUP_BY_ARGUMENT} until {_OTHER_SOURCES_ARGUMENT}",
        # A write counts as earlier if its record existed when the read's request was sent.
        "stale": f"{_FIELD_ARGUMENT} {_SOURCE_ARGUMENT}(?: by {_GROUP_BY_ARGUMENT})? than {_OTHER_SOURCES_ARGUMENT}",
        "silence": _SOURCE_ARGUMENT,
        "share": f"{_SOURCE_ARGUMENT} of {_OTHER_SOURCES_ARGUMENT}",
    }.items()
}
_MINUS_OPERATOR = re.compile(r" (?:-|−) ")


class Condition(msgspec.Struct, frozen=True):
    """A filter on a record field. `test` is a comparison, such as `> 0`."""

    field: str
    test: str


class FilteredSource(msgspec.Struct, frozen=True):
    """A record source with the conditions of its `where` clause, such as `ledger:refused where left > 0`."""

    source: Source
    where: tuple[Condition, ...] = ()


class Term(msgspec.Struct, frozen=True):
    """One operand of an expression: a function with its arguments, such as `lacking orders by id in charges after 2s`.

    Attributes:
        function: The function's name ("lacking").
        source: The first source (`orders`).
        field: The field whose values the function reads, such as `cents` in `sum cents charges`; "" if it reads none.
        group_by: The fields after `by` (`id`).
        other_sources: The sources that the first one is compared with (`charges`).
        after_s: The waiting time of `lacking` (2).
    """

    function: str
    source: FilteredSource
    field: str = ""
    group_by: tuple[str, ...] = ()
    other_sources: tuple[FilteredSource, ...] = ()
    after_s: float = 0.0


def parse_terms(expression: str) -> tuple[Term, ...]:
    """Parse a validated metric expression. Terms after the first are subtracted from it."""
    return tuple(map(_parse_term, _MINUS_OPERATOR.split(expression)))


def _parse_term(text: str) -> Term:
    match = _FUNCTION_PATTERNS[text.partition(" ")[0]].match(text)
    assert match is not None, text
    groups = match.groupdict()
    by = groups.get("by") or ""
    others = tuple(
        FilteredSource(parse_source(source_text))
        for source_text in (groups.get("other") or "").split(",")
        if source_text
    )
    return Term(
        text.partition(" ")[0],
        parse_filtered_source(groups["of"]),
        groups.get("field") or "",
        tuple(filter(None, by.split(","))),
        others,
        float(groups.get("after") or 0),
    )


def parse_filtered_source(text: str) -> FilteredSource:
    """Parse a validated record source with an optional `where` clause."""
    source, _, conditions = text.partition(" where ")
    found = [_CONDITION.match(condition) for condition in conditions.split(" and ") if condition]
    return FilteredSource(
        parse_source(source),
        tuple(Condition(match[1], f"{'==' if match[2] == '=' else match[2]} {match[3]}") for match in found if match),
    )


def expression_errors(key: str, expression: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of a metric expression."""
    for text in _MINUS_OPERATOR.split(expression):
        yield from _term_errors(key, text, processes)


def _term_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    function = text.partition(" ")[0]
    match = _FUNCTION_PATTERNS[function].match(text) if function in _FUNCTION_PATTERNS else None
    if match is None:
        yield f"{key}: invalid metric expression {text!r} (functions: {', '.join(_FUNCTION_PATTERNS)})"
        return
    yield from filtered_source_errors(key, match["of"], processes)
    for source_text in filter(None, (match.groupdict().get("other") or "").split(",")):
        yield from source_errors(key, source_text, processes)


def filtered_source_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of a record source with an optional `where` clause."""
    source, _, conditions = text.partition(" where ")
    yield from source_errors(key, source, processes)
    for condition in conditions.split(" and ") if conditions else ():
        if not _CONDITION.match(condition):
            yield f"{key}: expected a condition such as 'left > 0', not {condition!r}"
