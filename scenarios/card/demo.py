"""`[demo]`: how an incident is told to a room (`faultline demo`), in words that its own records bring up.

    [demo]
    headline = "One worker falls asleep with ten locks in its hand."
    question = "How many customers pay twice?"   # asked before anything runs; the answers stand in an order of their own
    right = "all ten"
    wrong = ["none", "one"]
    scale = 4.0                         # so much longer does all of it take on the stage, so that each sentence can be read

    [demo.counter]                      # the one large number, the same on both sides
    title = "customers charged twice"
    column = "charges"                  # of [view]: how many rows it calls bad; or a `counter` of [view]
    show = "sum"                        # of the column: the sum of its values; "distinct": how many different ones there are
    seconds = true                      # it is a length of time: told without the scale of the run

    [[demo.say]]
    on = "fault:pause"
    says = "w1 stands still. Its locks do not."

`on` is a moment: `begin`, `window` (it opened), `fault:DO` and `after:DO` (it is over), a kind of records as in [view] (the first of them),
`counter > 1` (of the large number), `verdict:FAIL`, `verdict:PASS`. `says` may have {number}, and {bad}: violations of the card's rule.

Law 1: of the sentences whose moment has come, the last one of the file is said, so they stand in the order of the story.
Law 2: both sides have the same sentences: which of them is told where is up to the records.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Literal, get_args

from cluster.commands.words import did_you_mean
from scenarios.card.faults import Verb
from scenarios.card.parts import Part
from scenarios.card.view import TEST, View, source_errors

ANSWERS_MAX = 5
SCALE_MAX = 16
FIELDS = ("number", "bad")
MOMENTS = (
    "begin",
    "window",
    "counter > 0",
    "verdict:FAIL",
    "verdict:PASS",
    *(f"{when}:{deed}" for deed in get_args(Verb) for when in ("fault", "after")),
)
_FIELD = re.compile(r"\{([^{}]*)\}")
_RECORDS = re.compile(r"(ledger|history|trace)[/:]")
_COUNTER = "counter "


class LargeNumber(Part, frozen=True, kw_only=True):
    title: str
    column: str = ""
    counter: str = ""
    show: Literal["bad", "sum", "distinct"] = "bad"
    seconds: bool = False


class Sentence(Part, frozen=True, kw_only=True):
    on: str
    says: str


class Demo(Part, frozen=True, kw_only=True):
    headline: str
    question: str
    right: str
    wrong: tuple[str, ...]
    scale: float = 1.0
    counter: LargeNumber
    say: tuple[Sentence, ...] = ()


def demo_errors(demo: Demo, view: View, processes: tuple[str, ...]) -> Iterator[str]:
    """What is wrong in it, one sentence each. `processes`: with the servers."""
    yield from _number_errors(demo.counter, view)
    if not 1 <= len(demo.wrong) <= ANSWERS_MAX - 1:
        yield f"demo.wrong: expected 1 to {ANSWERS_MAX - 1} answers, not {len(demo.wrong)}"
    if not 1 <= demo.scale <= SCALE_MAX:
        yield f"demo.scale: expected 1 to {SCALE_MAX}, not {demo.scale:g}"
    for i, sentence in enumerate(demo.say):
        if _RECORDS.match(sentence.on):
            yield from source_errors(f"demo.say[{i}].on", sentence.on, processes)
        elif not (sentence.on in MOMENTS or TEST.match(test_of(sentence.on))):
            yield f"demo.say[{i}].on: unknown trigger {sentence.on!r}{did_you_mean(sentence.on, MOMENTS)}"
        for name in _FIELD.findall(sentence.says):
            if name not in FIELDS:
                yield f"demo.say[{i}].says: expected {' or '.join(f'{{{field}}}' for field in FIELDS)}, not {{{name}}}"


def test_of(moment: str) -> str:
    """`> 1` of `counter > 1`; "" of all other moments."""
    return moment.removeprefix(_COUNTER) if moment.startswith(_COUNTER) else ""


def _number_errors(number: LargeNumber, view: View) -> Iterator[str]:
    if bool(number.column) == bool(number.counter):
        yield "demo.counter: expected exactly one of `column` and `counter`"
        return
    part, wanted, among = (
        ("column", number.column, view.column) if number.column else ("counter", number.counter, view.counter)
    )
    found = next((one for one in among if one.title == wanted), None)
    if found is None:
        titles = [one.title for one in among]
        yield f"demo.counter.{part}: {wanted!r} is not the title of a {part} in [view]{did_you_mean(wanted, titles)}"
    elif number.column and number.show == "bad" and not (found.bad or found.same_as):
        yield f"demo.counter.column: cannot count bad rows: column {wanted!r} has no `bad` or `same_as` test"
