"""`[[drill.alert]]`: what pages somebody, as arithmetic over the records that a run writes.

    [[drill.alert]]
    name = "PaidMoreThanOnce"
    is = "surplus ledger/payd:charged by order"
    when = "> 0"                        # lengths of time in seconds; they follow the scale of the run
    lasting_s = 1                       # or: only when it has been so for so long
    against = "quiet"                   # or: in per cent of what it is on a quiet day, when the work is over
    say = "charges beyond the one that is due for each order: {value}"
    formerly = ["PaidTwice"]            # optional: names in earlier releases, under which unfinished drills stored the baseline

S is a source as in [view], of one process or of anybody, with conditions if need be: `history/w1:ok`, `ledger:refused where left > 0`.

    count S                             how many there were
    sum F S · newest F S                the sum of a field, its newest value
    most S by F                         how many have the value of F that most have
    surplus S by F                      how many there are beyond one for each F (`by F,G`: for each pair)
    distinct F S by G                   for how many G the newest F differs between processes
    lacking S by F in T after 2s        how many F there are in S, for so long, and not in T (`in T,U`: in none of them)
    oldest S by F until T,U             for how many seconds the oldest F has waited for a T or U
    stale F S by G than T               how many records have a smaller F than a T of the same G had when they were asked for
    silence S                           for how many seconds there has been none
    share S of T                        in per cent
    A - B                               the difference of two of them

Law 1: an alert knows what somebody on call could measure: it is told nothing of faults, of toggles or of the verdict.
Law 2: its sentence is made from its figure, so it cannot be untrue.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

import msgspec

from scenarios.card.parts import Part
from scenarios.card.view import TEST, Source, read_source, source_errors

NAME = re.compile(r"[A-Z][A-Za-z]{3,29}\Z")
_FIELDS = re.compile(r"\{([^{}]*)\}")
_CONDITION = re.compile(r"([a-z_]+) ?(>=|<=|==|!=|>|<|=) ?(\S+)\Z")
_S = r"(?P<of>\S+:\S+(?: where [^|]+?)?)"
_F = r"(?P<field>[a-z_]+)"
_BY = r"(?P<by>[a-z_,]+)"
_T = r"(?P<other>\S+:\S+)"
# The verb decides what follows it.
_MEASURE_PATTERNS = {
    verb: re.compile(f"{verb} {rest}\\Z")
    for verb, rest in {
        "count": _S,
        "sum": f"{_F} {_S}",
        "newest": f"{_F} {_S}",
        "most": f"{_S} by {_BY}",
        "surplus": f"{_S} by {_BY}",
        "distinct": f"{_F} {_S} by {_BY}",
        "lacking": f"{_S} by {_BY} in {_T}(?: after (?P<after>[0-9.]+)s)?",
        "oldest": f"{_S} by {_BY} until {_T}",
        "stale": f"{_F} {_S}(?: by {_BY})? than {_T}",
        "silence": _S,
        "share": f"{_S} of {_T}",
    }.items()
}
_MINUS = re.compile(r" (?:-|−) ")


class Alert(Part, frozen=True, kw_only=True, rename={"measure": "is"}):
    name: str
    measure: str
    when: str
    lasting_s: float = 0.0
    against: str = ""
    say: str
    formerly: tuple[str, ...] = ()

    def baseline(self, stored: Mapping[str, float]) -> float | None:
        """Look up the alert's value in a quiet batch. Baselines are stored by `measure`; earlier releases stored them by name."""
        return next((stored[key] for key in (self.measure, *self.formerly, self.name) if key in stored), None)


class Condition(msgspec.Struct, frozen=True):
    """`test` as in [view]: `> 0`."""

    field: str
    test: str


class ConditionedSource(msgspec.Struct, frozen=True):
    """A source with its conditions."""

    source: Source
    where: tuple[Condition, ...] = ()


class Term(msgspec.Struct, frozen=True):
    """One figure, taken apart."""

    verb: str
    of: ConditionedSource
    field: str = ""
    by: tuple[str, ...] = ()
    others: tuple[ConditionedSource, ...] = ()
    after_s: float = 0.0


def terms(measure: str) -> tuple[Term, ...]:
    """Of a card that was checked: one, or two of which the second is taken away."""
    return tuple(map(_term, _MINUS.split(measure)))


def _term(text: str) -> Term:
    match = _MEASURE_PATTERNS[text.partition(" ")[0]].match(text)
    assert match is not None, text
    said = match.groupdict()
    by = said.get("by") or ""
    others = tuple(ConditionedSource(read_source(one)) for one in (said.get("other") or "").split(",") if one)
    return Term(
        text.partition(" ")[0],
        _source_with_conditions(said["of"]),
        said.get("field") or "",
        tuple(filter(None, by.split(","))),
        others,
        float(said.get("after") or 0),
    )


def _source_with_conditions(text: str) -> ConditionedSource:
    source, _, conditions = text.partition(" where ")
    found = [_CONDITION.match(condition) for condition in conditions.split(" and ") if condition]
    return ConditionedSource(
        read_source(source),
        tuple(Condition(one[1], f"{'==' if one[2] == '=' else one[2]} {one[3]}") for one in found if one),
    )


def alert_errors(key: str, alert: Alert, processes: tuple[str, ...]) -> Iterator[str]:
    """What is wrong in it, one sentence each. `processes`: with the servers."""
    if not NAME.match(alert.name):
        yield f"{key}.name: expected a CamelCase name of 4 to 30 letters, such as DuplicateCharges, not {alert.name!r}"
    yield from measure_errors(f"{key}.is", alert.measure, processes)
    if not TEST.match(alert.when) or not re.search(r"-?[0-9.]+\Z", alert.when):
        yield f"{key}.when: expected a comparison with a number such as '> 1', not {alert.when!r}"
    if alert.against not in ("", "quiet"):
        yield f"{key}.against: expected 'quiet' or no value, not {alert.against!r}"
    if alert.lasting_s < 0:
        yield f"{key}.lasting_s: expected 0 or more, not {alert.lasting_s:g}"
    for name in _FIELDS.findall(alert.say):
        if name != "value":
            yield f"{key}.say: unknown placeholder {{{name}}}; only {{value}} is supported"


def measure_errors(key: str, measure: str, processes: tuple[str, ...]) -> Iterator[str]:
    for text in _MINUS.split(measure):
        yield from _term_errors(key, text, processes)


def _term_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    verb = text.partition(" ")[0]
    match = _MEASURE_PATTERNS[verb].match(text) if verb in _MEASURE_PATTERNS else None
    if match is None:
        yield f"{key}: invalid metric expression {text!r} (functions: {', '.join(_MEASURE_PATTERNS)})"
        return
    source, _, conditions = match["of"].partition(" where ")
    for one in (source, *(match.groupdict().get("other") or "").split(",")):
        if one:
            yield from source_errors(key, one, processes)
    for condition in conditions.split(" and ") if conditions else ():
        if not _CONDITION.match(condition):
            yield f"{key}: expected a condition such as 'left > 0', not {condition!r}"
