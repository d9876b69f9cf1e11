"""`OracleResult`, which an incident's oracle returns after reading the logs of a run."""

import msgspec

from scenarios.records.outcome import Violation


class OracleResult(msgspec.Struct, frozen=True):
    """The findings from which a run's verdict is computed.

    `coverage`, `fixed` and `finished` each map the label of a condition to whether the run met it. An unmet condition
    makes a run without violations inconclusive (VACUOUS) instead of a pass.

    Attributes:
        violations: The definite violations. Unfinished work is not a violation; report it in `finished`.
        coverage: Conditions that show that the run exercised the failure. If one is unmet, even a run with violations
            is inconclusive.
        metrics: Numbers for the run's report.
        fixed: Conditions that show that the fix took effect, such as "a stale write was rejected". Its key in JSON
            is `cured`.
        finished: Conditions that show that all work completed.
    """

    violations: tuple[Violation, ...]
    coverage: dict[str, bool]
    metrics: dict[str, int | float] = {}
    fixed: dict[str, bool] = msgspec.field(default_factory=dict, name="cured")
    finished: dict[str, bool] = {}
