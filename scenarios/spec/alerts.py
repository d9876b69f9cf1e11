"""The `[[drill.alert]]` tables of an incident spec, and the metric expressions in which their rules are written.

An alert computes a number from a run's records, the JSON lines that its processes write, and fires when that number
passes a test. This alert fires when an order is charged twice:

    [[drill.alert]]
    name = "DuplicateCharges"
    is = "surplus ledger/payd:charged by order"
    when = "> 0"
    say = "duplicate charges: {value}"

The value of `is` is a metric expression: a function applied to a source of records. A source is written
`FOLDER[/PROCESS]:KIND`, so `ledger/payd:charged` selects the `charged` records in the ledger of the process `payd`.

In the functions below, S and T are sources, and F and G are record fields. S may have a filter, as in
`ledger:refused where left > 0`.

    count S                         the number of records
    sum F S                         the sum of F
    newest F S                      the latest value of F
    most S by F                     the size of the largest group of records with the same F
    surplus S by F                  the number of duplicates: records with the same F as an earlier record
    distinct F S by G               the number of G values for which processes disagree on the latest F
    lacking S by F in T after 2s    the number of F values that appeared in S at least 2 s ago but are not in T
    oldest S by F until T           the longest time, in seconds, that an F value in S has waited to appear in T
    stale F S by G than T           the number of reads in S that returned a lower F than an earlier write in T
                                    with the same G
    silence S                       the seconds since the last record
    share S of T                    the count of S as a percentage of the count of T

Commas list several fields (`by order,user`), or several sources that together form T. `A - B` subtracts one expression
from another. If a run is slowed down by some factor, the results of `oldest` and `silence` are divided by that factor.

Invariant: an alert uses only what an operator could measure. It has no access to faults, settings or the verdict.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

import msgspec

from scenarios.spec.parts import SpecTable
from scenarios.spec.view import COMPARISON, Source, parse_source, source_errors

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,39}\Z")
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_CONDITION = re.compile(r"([a-z_][a-z0-9_]*) ?(>=|<=|==|!=|>|<|=) ?(\S+)\Z")
_SOURCE_ARGUMENT = r"(?P<of>\S+:\S+(?: where [^|]+?)?)"
_FIELD_ARGUMENT = r"(?P<field>[a-z_][a-z0-9_]*)"
_GROUP_BY_ARGUMENT = r"(?P<by>[a-z0-9_,]+)"
_OTHER_SOURCES_ARGUMENT = r"(?P<other>\S+:\S+)"
# Function name -> the syntax of its arguments.
_FUNCTION_PATTERNS = {
    verb: re.compile(f"{verb} {rest}\\Z")
    for verb, rest in {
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
        # A record of T counts as earlier if it existed when the request of the record in S was sent.
        "stale": f"{_FIELD_ARGUMENT} {_SOURCE_ARGUMENT}(?: by {_GROUP_BY_ARGUMENT})? than {_OTHER_SOURCES_ARGUMENT}",
        "silence": _SOURCE_ARGUMENT,
        "share": f"{_SOURCE_ARGUMENT} of {_OTHER_SOURCES_ARGUMENT}",
    }.items()
}
_MINUS_OPERATOR = re.compile(r" (?:-|−) ")


class Alert(SpecTable, frozen=True, kw_only=True):
    """One alert rule.

    Attributes:
        expression: The metric expression (TOML key "is").
        when: The test that fires the alert, such as "> 0".
        lasting_s: How long the test must keep passing before the alert fires.
        against: If "baseline", the test applies to the percent change from a healthy run, when the workload ends.
        message: The text to show when the alert fires (TOML key "say"). `{value}` stands for the measured value.
        formerly: The alert's names in earlier releases.
    """

    name: str
    expression: str = msgspec.field(name="is")
    when: str
    lasting_s: float = 0.0
    against: str = ""
    message: str = msgspec.field(default="current value: {value}", name="say")
    formerly: tuple[str, ...] = ()

    def baseline(self, stored: Mapping[str, float]) -> float | None:
        """Return the value of this alert's expression in a healthy run, or None if `stored` does not have it."""
        # The keys of `stored` are metric expressions. Files from earlier releases use alert names instead.
        return next((stored[key] for key in (self.expression, *self.formerly, self.name) if key in stored), None)


class Condition(msgspec.Struct, frozen=True):
    """A filter on a record field. `test` is a comparison, such as `> 0`."""

    field: str
    test: str


class ConditionedSource(msgspec.Struct, frozen=True):
    """A record source with the conditions of its `where` clause, such as `ledger:refused where left > 0`."""

    source: Source
    where: tuple[Condition, ...] = ()


class Term(msgspec.Struct, frozen=True):
    """One parsed function call of a metric expression, such as `lacking S by F in T after 2s`.

    Attributes:
        function: The function's name, such as "lacking".
        of: The main record source, S.
        field: The record field whose values the function reads, as in `sum F S`; "" if it reads none.
        by: The fields by which records are grouped.
        others: The sources that form T.
        after_s: The waiting time of `lacking`.
    """

    function: str
    of: ConditionedSource
    field: str = ""
    by: tuple[str, ...] = ()
    others: tuple[ConditionedSource, ...] = ()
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
        ConditionedSource(parse_source(source_text))
        for source_text in (groups.get("other") or "").split(",")
        if source_text
    )
    return Term(
        text.partition(" ")[0],
        parse_conditioned_source(groups["of"]),
        groups.get("field") or "",
        tuple(filter(None, by.split(","))),
        others,
        float(groups.get("after") or 0),
    )


def parse_conditioned_source(text: str) -> ConditionedSource:
    """Parse a validated record source with an optional `where` clause."""
    source, _, conditions = text.partition(" where ")
    found = [_CONDITION.match(condition) for condition in conditions.split(" and ") if condition]
    return ConditionedSource(
        parse_source(source),
        tuple(Condition(match[1], f"{'==' if match[2] == '=' else match[2]} {match[3]}") for match in found if match),
    )


def alert_errors(key: str, alert: Alert, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield an alert's validation errors. `processes` includes the backend servers."""
    if not NAME.match(alert.name):
        yield (
            f"{key}.name: expected one word of at most 40 letters, digits and _.:- such as Http5xxRate, "
            f"not {alert.name!r}"
        )
    yield from expression_errors(f"{key}.is", alert.expression, processes)
    if not COMPARISON.match(alert.when) or not re.search(r"-?[0-9.]+\Z", alert.when):
        yield f"{key}.when: expected a comparison with a number such as '> 1', not {alert.when!r}"
    if alert.against not in ("", "baseline", "quiet"):
        yield f"{key}.against: invalid value {alert.against!r}; use 'baseline' to compare with the baseline, or omit it"
    if alert.lasting_s < 0:
        yield f"{key}.lasting_s: expected 0 or more, not {alert.lasting_s:g}"
    for name in _PLACEHOLDER.findall(alert.message):
        if name != "value":
            yield f"{key}.say: unknown placeholder {{{name}}}; only {{value}} is supported"


def expression_errors(key: str, expression: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of a metric expression, each starting with `key`."""
    for text in _MINUS_OPERATOR.split(expression):
        yield from _term_errors(key, text, processes)


def _term_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    verb = text.partition(" ")[0]
    match = _FUNCTION_PATTERNS[verb].match(text) if verb in _FUNCTION_PATTERNS else None
    if match is None:
        yield f"{key}: invalid metric expression {text!r} (functions: {', '.join(_FUNCTION_PATTERNS)})"
        return
    yield from conditioned_source_errors(key, match["of"], processes)
    for source_text in filter(None, (match.groupdict().get("other") or "").split(",")):
        yield from source_errors(key, source_text, processes)


def conditioned_source_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of a record source with an optional `where` clause."""
    source, _, conditions = text.partition(" where ")
    yield from source_errors(key, source, processes)
    for condition in conditions.split(" and ") if conditions else ():
        if not _CONDITION.match(condition):
            yield f"{key}: expected a condition such as 'left > 0', not {condition!r}"
