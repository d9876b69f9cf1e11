"""Builds the menu of candidate root causes from which a drill's trainee picks a diagnosis."""

import random
from collections.abc import Iterable

import msgspec

from scenarios.spec.diagnoses import FALSE_ALARM_ID, Diagnosis
from scenarios.spec.model import IncidentSpec


class Choice(msgspec.Struct, frozen=True):
    """A candidate root cause.

    Attributes:
        id: The id of its `Diagnosis`, prefixed with the incident's name and "/" if it is from another incident.
        former_texts: Its earlier wordings (`formerly` in the spec), oldest first.
        former_ids: Set only in stored drills. Unused, but part of the JSON output.
    """

    id: str
    text: str
    former_texts: tuple[str, ...] = msgspec.field(default=(), name="formerly")
    former_ids: tuple[str, ...] = ()

    @classmethod
    def from_diagnosis(cls, diagnosis: Diagnosis, prefix: str = "") -> Choice:
        return cls(prefix + diagnosis.id, diagnosis.text, diagnosis.formerly)


FALSE_ALARM = Choice(FALSE_ALARM_ID, "False alarm from an oversensitive alert threshold")


def pick_incident_choices(
    spec: IncidentSpec, others: Iterable[IncidentSpec], seed: int, level: int, count: int, rng: random.Random
) -> tuple[Choice, ...]:
    """Pick `count` choices for a drill of the incident `spec`.

    If `spec` lists too few diagnoses, add root causes from the incidents `others`. `seed` and the difficulty `level`
    determine which wrong diagnoses are picked. `rng` determines the display order.
    """
    correct = Choice.from_diagnosis(spec.drill.root_cause)
    own = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if not diagnosis.right]
    similar = sorted(
        (other for other in others if other.slug != spec.slug), key=lambda other: _similarity_sort_key(spec, other)
    )
    borrowed = [Choice.from_diagnosis(other.drill.root_cause, f"{other.slug}/") for other in similar]
    sampled = random.Random(f"{seed}/{spec.slug}/{level}/choices").sample(own, len(own))
    menu = [correct, *sampled, FALSE_ALARM, *borrowed][:count]
    rng.shuffle(menu)
    return tuple(menu)


def pick_cause_choices(spec: IncidentSpec, count: int, rng: random.Random) -> tuple[Choice, ...]:
    """Pick every cause of the incident, and other diagnoses up to `count`. The menu is the same for all its causes."""
    names = {cause.name for cause in spec.drill.causes}
    causes = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if diagnosis.id in names]
    others = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if diagnosis.id not in names]
    menu = [*causes, *rng.sample(others, len(others)), FALSE_ALARM][: max(count, len(causes))]
    rng.shuffle(menu)
    return tuple(menu)


def _similarity_sort_key(spec: IncidentSpec, other: IncidentSpec) -> tuple[bool, bool, int]:
    """Return a sort key that puts similar incidents first, since their root causes are the most plausible."""
    info = spec.scenario
    other_info = other.scenario
    return (
        info.mechanism != other_info.mechanism,
        info.family != other_info.family,
        abs(info.number - other_info.number),
    )
