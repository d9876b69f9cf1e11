"""The `[[drill.alert]]` tables of an incident spec.

An alert computes a number from a run's records (`scenarios.spec.expressions`), and fires when that number passes a
test. This alert fires when an order is charged twice:

    [[drill.alert]]
    name = "DuplicateCharges"
    expression = "surplus ledger/payd:charged by order"
    when = "> 0"
    message = "duplicate charges: {value}"

This expression reads the `charged` records in the ledger of the process `payd`, and counts those that repeat the
`order` of an earlier one.

Invariant: an alert uses only what an operator could measure. It has no access to faults, settings or the verdict.
"""

import re
from collections.abc import Iterator, Mapping

import msgspec

from scenarios.spec.expressions import expression_errors
from scenarios.spec.parts import SpecTable
from scenarios.spec.sources import COMPARISON

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,39}\Z")
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")


class Alert(SpecTable, frozen=True, kw_only=True):
    """One alert rule.

    In TOML, `lasting_s` is written as `for_s`, `compare_to` as `against`, and `former_names` as `formerly`.

    Attributes:
        when: The test that fires the alert, such as "> 0".
        lasting_s: How long the test must keep passing before the alert fires.
        compare_to: "baseline" tests the percent change from a healthy run instead of the value itself. Such a rule is
            evaluated only once, at the end of the workload.
        message: The text to show when the alert fires. `{value}` stands for the measured value.
        former_names: The alert's names in earlier releases.
    """

    name: str
    expression: str
    when: str
    lasting_s: float = msgspec.field(default=0.0, name="for_s")
    compare_to: str = msgspec.field(default="", name="against")
    message: str = "current value: {value}"
    former_names: tuple[str, ...] = msgspec.field(default=(), name="formerly")

    def baseline(self, stored: Mapping[str, float]) -> float | None:
        """Return the value of this alert's expression in a healthy run, or None if it is unknown.

        `stored` holds the values that were measured in that run.
        """
        # The keys of `stored` are metric expressions. Files from earlier releases use alert names instead.
        return next((stored[key] for key in (self.expression, *self.former_names, self.name) if key in stored), None)


def alert_errors(key: str, alert: Alert, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield an alert's validation errors.

    `processes` names the incident's processes, including backend servers.
    """
    if not NAME.match(alert.name):
        yield (
            f"{key}.name: expected one word of at most 40 letters, digits and _.:- such as Http5xxRate, "
            f"not {alert.name!r}"
        )
    yield from expression_errors(f"{key}.expression", alert.expression, processes)
    if not COMPARISON.match(alert.when) or not re.search(r"-?[0-9.]+\Z", alert.when):
        yield f"{key}.when: expected a comparison with a number such as '> 1', not {alert.when!r}"
    if alert.compare_to not in ("", "baseline"):
        yield (
            f"{key}.against: invalid value {alert.compare_to!r}; "
            "use 'baseline' to compare with the baseline, or omit it"
        )
    if alert.lasting_s < 0:
        yield f"{key}.for_s: expected 0 or more, not {alert.lasting_s:g}"
    for name in _PLACEHOLDER.findall(alert.message):
        if name != "value":
            yield f"{key}.message: unknown placeholder {{{name}}}; only {{value}} is supported"
