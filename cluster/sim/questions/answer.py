"""`Answer`: the result of a question, as the screen draws it and as `--json` prints it."""

from __future__ import annotations

import msgspec

from cluster.core.types import Micros
from cluster.sim.questions.measures import Measure
from cluster.sim.questions.observation import Observation


class Answer(msgspec.Struct, frozen=True, kw_only=True):
    """The comparison of both sides from `start_us` to `end_us`.

    Attributes:
        premise: The change in words.
        fault: The command of the fault that the question is about, or "".
        seeds: The number of reruns of each side.
        stop_reason: Why the comparison ends early, such as "fault #2 begins", or "".
        original: The debugged run itself, which is not one of the reruns.
        changed: A typical rerun with the change.
        overrides: The `Setup.overrides` of that rerun.
    """

    sentence: str
    premise: str
    fault: str
    seeds: int
    start_us: Micros
    end_us: Micros
    stop_reason: str
    measures: dict[str, Measure]
    original: Observation
    changed: Observation
    overrides: tuple[str, ...]
