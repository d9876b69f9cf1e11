"""Metamorphic cases: setting changes whose verdict follows from an incident's failure mechanism."""

from __future__ import annotations

from typing import Literal

from scenarios.card.model import Variant
from scenarios.card.parts import Part


class Metamorphic(Part, frozen=True, kw_only=True):
    """One case in an incident's `play.py`.

    A run of the variant `base` with `overrides` must have the verdict `expect` and at least `min_v` violations. `why`
    explains the expectation to the user.
    """

    name: str
    overrides: dict[str, str]
    expect: Literal["PASS", "FAIL"]
    why: str
    base: Variant = "broken"
    min_v: int = 0
