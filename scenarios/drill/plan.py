"""What a drill is, from card, seed and level alone: its batches, and the answers to choose from.

Law 1: the same card, seed and level make the same drill.
Law 2: a batch is an ordinary run of the incident. Quiet ones come first, without faults; then all are struck, and the trouble never goes
away by itself.
Law 3: about that time releases change something that was measured to do neither harm nor good: a change is not yet a cause.
"""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence
from zlib import crc32

import msgspec
from msgspec.structs import force_setattr

from cluster.core.errors import UsageError
from scenarios.card.diagnoses import FALSE_ALARM_ID, Diagnosis
from scenarios.card.model import Card, choose


class Choice(msgspec.Struct, frozen=True):
    """An answer that a drill offers. `id` is that of its `Diagnosis`, prefixed with `SLUG/` if it comes from another incident."""

    id: str
    text: str
    formerly: tuple[str, ...] = ()

    @classmethod
    def of(cls, diagnosis: Diagnosis, prefix: str = "") -> Choice:
        return cls(prefix + diagnosis.id, diagnosis.text, diagnosis.formerly)


NOBODY = "False alarm from an oversensitive alert threshold"
# Released drill scripts match the former wording, so it must not be reworded along with the text.
FALSE_ALARM = Choice(FALSE_ALARM_ID, NOBODY, formerly=("no customer is harmed: the alarm is too tight",))


class Level(msgspec.Struct, frozen=True):
    """`beat_s`: from one batch to the next. `pars`: so many times the card's own times count as good. `releases`: at most so many."""

    beat_s: float
    batches: int
    answers: int
    pars: float
    releases: int


LEVELS = {1: Level(30.0, 16, 5, 1.5, 0), 2: Level(20.0, 24, 8, 1.0, 1), 3: Level(15.0, 30, 8, 0.75, 2)}


class Batch(msgspec.Struct, frozen=True):
    number: int  # from 1
    seed: int
    struck: bool


class Release(msgspec.Struct, frozen=True):
    """From this batch on a setting (`TOGGLE=VALUE`) is another one."""

    batch: int
    setting: str


class Plan(msgspec.Struct, frozen=True):
    """`choices` are in display order, and `right_id` identifies the root cause among them. `answers` and `right` are their texts."""

    slug: str
    seed: int
    level: int
    batches: tuple[Batch, ...]
    answers: tuple[str, ...]
    right: str
    releases: tuple[Release, ...] = ()
    choices: tuple[Choice, ...] = ()
    right_id: str = ""

    def __post_init__(self) -> None:
        if not self.choices:  # saved before answers had ids: the stored text serves as the id
            force_setattr(self, "choices", tuple(Choice(text, text) for text in self.answers))
            force_setattr(self, "right_id", self.right)


def planned(
    card: Card, others: Iterable[Card], seed: int, level: int, batches: int = 0, harmless: Sequence[str] = ()
) -> Plan:
    """`others`: the cards whose causes may be offered as well. `batches`: how many at most; 0: as the level has it.

    `harmless`: settings that may be changed by releases.
    """
    dice = random.Random(f"{seed}/{card.slug}/{level}")
    quiet = dice.randint(2, 4)
    rules = LEVELS[level]
    count = max(batches or rules.batches, quiet + 1)
    made = tuple(Batch(k, crc32(f"{seed}/{k}".encode()), k > quiet) for k in range(1, count + 1))
    alike = sorted((other for other in others if other.slug != card.slug), key=lambda other: _distance(card, other))
    right = Choice.of(card.drill.root_cause)
    wrong = [Choice.of(diagnosis) for diagnosis in card.drill.diagnosis if not diagnosis.right]
    wrong += [Choice.of(other.drill.root_cause, f"{other.slug}/") for other in alike]
    choices = [right, *wrong[: rules.answers - 2], FALSE_ALARM]
    dice.shuffle(choices)
    releases = tuple(_releases(card, harmless, quiet, rules.releases, dice))
    return Plan(
        card.slug,
        seed,
        level,
        made,
        tuple(choice.text for choice in choices),
        right.text,
        releases,
        tuple(choices),
        right.id,
    )


def _releases(card: Card, harmless: Sequence[str], quiet: int, count: int, dice: random.Random) -> Iterator[Release]:
    """Not before the last quiet batch but one; with the trouble, where that begins with a change itself. One of a setting."""
    first = quiet + 1 if card.drill.before == "cured" else 2
    drawn: dict[str, str] = {}
    for setting in dice.sample(sorted(harmless), len(harmless)):
        name = setting.partition("=")[0]
        if len(drawn) < count and name not in drawn and possible(card, (*drawn.values(), setting)):
            drawn[name] = setting
            yield Release(dice.randint(first, quiet + 1), setting)


def possible(card: Card, settings: Iterable[str]) -> bool:
    """Whether they make sense together."""
    try:
        choose(card, "broken", settings)
    except UsageError:
        return False
    return True


def _distance(card: Card, other: Card) -> tuple[bool, bool, int]:
    """What is most like it first: it makes the choice a real one."""
    head = card.scenario
    theirs = other.scenario
    return head.mechanism != theirs.mechanism, head.family != theirs.family, abs(head.n - theirs.n)
