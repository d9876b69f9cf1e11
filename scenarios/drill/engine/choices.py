"""Builds the menu of candidate root causes from which a drill's trainee picks a diagnosis.

Earlier versions of faultline offered other menus. These are still built, because drill scripts refer to their entries.
"""

import random
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import msgspec

from scenarios.spec.diagnoses import FALSE_ALARM_ID, Diagnosis
from scenarios.spec.model import IncidentSpec


class Choice(msgspec.Struct, frozen=True):
    """A candidate root cause.

    Attributes:
        id: The id of its `Diagnosis`, prefixed with the incident's name and "/" if it is from another incident.
        former_texts, former_ids: Its texts and ids in earlier versions of faultline, oldest first.
    """

    id: str
    text: str
    former_texts: tuple[str, ...] = msgspec.field(default=(), name="formerly")
    former_ids: tuple[str, ...] = ()

    @classmethod
    def from_diagnosis(cls, diagnosis: Diagnosis, prefix: str = "") -> Choice:
        return cls(prefix + diagnosis.id, diagnosis.text, diagnosis.formerly)


FALSE_ALARM_TEXT = "False alarm from an oversensitive alert threshold"
# Existing drill scripts select this choice by the former text, so that text must never change.
FALSE_ALARM = Choice(FALSE_ALARM_ID, FALSE_ALARM_TEXT, former_texts=("no customer is harmed: the alarm is too tight",))


class Menus(NamedTuple):
    """The choices of one drill in display order: those offered now, and those that earlier versions offered."""

    choices: tuple[Choice, ...]
    former_choices: tuple[Choice, ...]


def pick_incident_choices(
    spec: IncidentSpec, others: Iterable[IncidentSpec], seed: int, level: int, count: int, rng: random.Random
) -> Menus:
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
    # Earlier versions offered the wrong diagnoses that have a former wording, or all of them in a spec that has none.
    former_own = [choice for choice in own if choice.former_texts] or own
    return shuffle_choices(
        [correct, *sampled, FALSE_ALARM, *borrowed][:count],
        [correct, *[*former_own, *borrowed][: count - 2], FALSE_ALARM],
        rng,
    )


def pick_cause_choices(spec: IncidentSpec, catalog: Iterable[IncidentSpec], count: int, rng: random.Random) -> Menus:
    """Pick every cause of the incident, and other diagnoses up to `count`. The menu is the same for all its causes.

    The menu may reword the original cause, so its text in `catalog` is a former choice.
    """
    names = {cause.name for cause in spec.drill.causes}
    causes = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if diagnosis.id in names]
    others = [Choice.from_diagnosis(diagnosis) for diagnosis in spec.drill.diagnoses if diagnosis.id not in names]
    menu = [*causes, *rng.sample(others, len(others)), FALSE_ALARM][: max(count, len(causes))]
    rng.shuffle(menu)
    originals = (other.drill.root_cause for other in catalog if other.slug == spec.slug)
    return Menus(tuple(menu), tuple(Choice(original.id, original.text) for original in originals))


def shuffle_choices(choices: Sequence[Choice], former_choices: Sequence[Choice], rng: random.Random) -> Menus:
    """Shuffle the current menu and the former one with the same permutation.

    Both lists must start with the true root cause, so that it gets the same letter in both menus. Older drill scripts
    select it by that letter.
    """
    order = list(range(len(choices)))
    rng.shuffle(order)
    return Menus(
        tuple(choices[index] for index in order),
        tuple(former_choices[index] for index in order if index < len(former_choices)),
    )


def _similarity_sort_key(spec: IncidentSpec, other: IncidentSpec) -> tuple[bool, bool, int]:
    """Return a sort key that puts similar incidents first, since their root causes are the most plausible."""
    info = spec.scenario
    other_info = other.scenario
    return (
        info.mechanism != other_info.mechanism,
        info.family != other_info.family,
        abs(info.number - other_info.number),
    )
