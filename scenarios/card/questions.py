"""What a card lets a speaker ask a room, in the words of its drill: what happened here, and what would help.

Law 1: what gives an answer away (why it is wrong, which toggle it is) is kept apart from its text.
Law 2: the order of the answers depends on their words alone: it is the same in every talk, and the right one has no place of its own.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING
from zlib import crc32

import msgspec

from scenarios.card.diagnoses import split_reason

if TYPE_CHECKING:  # the dashboard needs what a card asks, and no card before its first picture
    from scenarios.card.model import Card

HARMFUL_MAX = 2


class Answer(msgspec.Struct, frozen=True):
    """`why`: what is to be said of it once the room has chosen."""

    text: str
    right: bool
    why: str = ""


class Questions(msgspec.Struct, frozen=True):
    """`headline`, `guess` and `guesses`: of [demo], where a card has it: what will happen? `promise`: what the system was there for.

    `alerts`: what whoever is on call has seen.
    """

    headline: str = ""
    guess: str = ""
    guesses: tuple[Answer, ...] = ()
    promise: str = ""
    alerts: tuple[str, ...] = ()
    causes: tuple[Answer, ...] = ()
    remedies: tuple[Answer, ...] = ()


def letter_of(place: int) -> str:
    """As the answers are called out: a, b, c … A capital one might be pressed, and `A` ends the runs of a talk."""
    return "abcdefgh"[place]


def questions(card: Card) -> Questions:
    """One remedy that cures, one that only relieves, and some that do harm."""
    drill = card.drill
    causes = tuple(Answer(one.text, one.right, one.why_not) for one in drill.diagnosis)
    remedies = (
        _answer(drill.right_actions[0], right=True),
        *(_answer(text, right=False) for text in (*drill.relieving[:1], *drill.harmful[:HARMFUL_MAX])),
    )
    asked = Questions(
        promise=card.seed.task,
        alerts=drill.alerts,
        causes=_ordered_by_hash(causes),
        remedies=_ordered_by_hash(remedies),
    )
    if card.demo is None:
        return asked
    guesses = (Answer(card.demo.right, right=True), *(Answer(text, right=False) for text in card.demo.wrong))
    return msgspec.structs.replace(
        asked, headline=card.demo.headline, guess=card.demo.question, guesses=_ordered_by_hash(guesses)
    )


def _answer(entry: str, *, right: bool) -> Answer:
    text, why = split_reason(entry)
    return Answer(text, right, why)


def _ordered_by_hash(answers: Iterable[Answer]) -> tuple[Answer, ...]:
    return tuple(sorted(answers, key=lambda answer: crc32(answer.text.encode())))
