"""Metamorphic test cases, which `faultline meta` runs.

A case changes some of an incident's settings and predicts the verdict from the failure mechanism. For example, a longer
lock TTL must still fail, because a pause can exceed any TTL.
"""

from typing import Literal

from scenarios.spec.model import Variant
from scenarios.spec.parts import SpecTable


class MetamorphicCase(SpecTable, frozen=True, kw_only=True):
    """One test case. An incident lists its cases as `METAMORPHIC` in its `workload.py` or `play.py`.

    Attributes:
        overrides: The settings to change, relative to `base`.
        base: The configuration to start from: the incident's broken one or its fixed one.
        why: The reason for the expectation, which is shown to the user.
        min_violations: The run must have at least this many violations.
    """

    name: str
    overrides: dict[str, str]
    expect: Literal["PASS", "FAIL"]
    why: str
    base: Variant = "broken"
    min_violations: int = 0
