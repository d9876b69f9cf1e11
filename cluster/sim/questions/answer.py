"""`Answer`: the result of a question, as the screen draws it and as `--json` prints it."""

from typing import Final

import msgspec

from cluster.core.types import Micros
from cluster.sim.questions.measures import Measure
from cluster.sim.questions.observation import Observation
from cluster.sim.questions.zone_writes import ZoneWrites

# The codes of the notes that change how an answer is drawn.
DIFFERS_FROM_LIVE: Final = "differs_from_live"
CLIENTS_ADDED: Final = "clients_added"


class Note(msgspec.Struct, frozen=True):
    """A limit of an answer. `measure` names the measure that it is about, if any."""

    code: str
    text: str
    measure: str = ""
    is_warning: bool = False


class Answer(msgspec.Struct, frozen=True, kw_only=True):
    """The comparison of both sides from `start_us` to `end_us`.

    Attributes:
        premise: The change in words.
        fault: The command of the fault that the question is about, or "".
        startup_us: The part of that fault's duration in which its node starts again.
        seeds: The number of reruns of each side.
        stop_reason: Why the comparison ends early, such as "the faults go on", or "".
        zones: The median write latency of each zone with clients, up to `writes_until_us`.
        are_zones_live: Whether their real latencies were measured in a live lab.
        real: The measures of what really happened, up to `real_end_us`, as far as they are known.
        real_unfinished: The names of those that are only lower bounds.
        is_live: Whether `real` is of a live run. Otherwise it is of `original`.
        is_reenactment: Whether `original` only simulates a live run.
        original: The debugged run itself, which is not one of the reruns.
        unchanged, changed: A typical pair of reruns, which differ only by the change.
        unchanged_overrides, overrides: The `Setup.overrides` of these two.
    """

    sentence: str
    notes: tuple[Note, ...]
    premise: str
    fault: str
    startup_us: Micros
    seeds: int
    start_us: Micros
    end_us: Micros
    stop_reason: str
    measures: dict[str, Measure]
    zones: tuple[ZoneWrites, ...]
    writes_until_us: Micros
    are_zones_live: bool
    real: dict[str, int]
    real_end_us: Micros
    real_unfinished: tuple[str, ...]
    is_live: bool
    is_reenactment: bool
    original: Observation
    unchanged: Observation
    changed: Observation
    unchanged_overrides: tuple[str, ...]
    overrides: tuple[str, ...]
