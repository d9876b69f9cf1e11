"""What a run tells a room: its one large number, and the sentence whose moment has come.

Law 1: both are made from what was recorded so far, and from the verdict once it is there; which side it is makes no difference.
Law 2: a sentence stays until it can have been read, and those that came meanwhile wait their turn; none waits for longer than the run.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from scenarios.card.demo import Demo, LargeNumber, Sentence, test_of
from scenarios.card.view import holds, read_source, words
from scenarios.watch.differences import rank_of_cell, text_of
from scenarios.watch.run_view import RunView

READ_S = 3.0  # that a room looks at a sentence
_NUMBER = re.compile(r"\d+")


def number_of(run: RunView, number: LargeNumber) -> int | None:
    """None if the run was told by another version of the card."""
    found = _of_counter(run, number) if number.counter else _of_column(run, number)
    scale = run.opened.scale if run.opened is not None and number.seconds else 1.0
    return None if found is None else int(found / scale)


def _of_counter(run: RunView, number: LargeNumber) -> int | None:
    titles = [counter.title for counter in run.view.counter]
    if number.counter not in titles:
        return None
    found = _NUMBER.match(text_of(run.counters[titles.index(number.counter)].compared))
    return int(found[0]) if found is not None else 0  # a stage whose value is not a number


def _of_column(run: RunView, number: LargeNumber) -> int | None:
    titles = [column.title for column in run.view.column]
    if number.column not in titles:
        return None
    place = titles.index(number.column)
    if number.show == "bad":
        return sum(rank_of_cell(run, name, place) < 0 for name in run.rows)
    values = [cells[place].value for cells in run.rows.values() if place in cells]
    return len({words(value) for value in values}) if number.show == "distinct" else sum(map(int, values))


def sentence_of(run: RunView, demo: Demo, rule: str) -> str:
    """The one whose turn it is; "" before the first. `rule`: of the card's verdict, whose violations are {bad}."""
    told = _sentence_in_turn(run, demo)
    if told is None:
        return ""
    bad = run.outcome.violations.by_rule.get(rule, 0) if run.outcome is not None else 0
    return told.says.format(number=_number_with_spaces(number_of(run, demo.counter) or 0), bad=_number_with_spaces(bad))


def _sentence_in_turn(run: RunView, demo: Demo) -> Sentence | None:
    """Law 2. What a later line of the card says replaces what an earlier one does, never the other way round."""
    number = number_of(run, demo.counter) or 0
    came: list[tuple[int, int]] = []  # (when, line of the card)
    for line, sentence in enumerate(demo.say):
        at_ns = _came_ns(run, sentence.on, number)
        if at_ns is not None:
            came.append((at_ns or (came[-1][0] if came else run.went_ns), line))
    if not came or run.over:
        return demo.say[came[-1][1]] if came else None
    # A recorded run is played as slowly as a new one would go: then its own time is short.
    quick = min(1.0, run.opened.scale / demo.scale) if run.opened is not None else 1.0
    told = -1
    until_ns = 0
    for at_ns, line in sorted(came):
        if line > told:
            if told >= 0 and until_ns > run.now_ns:
                break
            told = line
            until_ns = max(at_ns, until_ns) + round(READ_S * quick * 1e9)
    return demo.say[told]


def sentences_due(run: RunView, demo: Demo) -> tuple[Sentence, ...]:
    """All sentences whose moment has come, in the order of the card."""
    number = number_of(run, demo.counter) or 0
    return tuple(sentence for sentence in demo.say if _came_ns(run, sentence.on, number) is not None)


def _number_with_spaces(number: int) -> str:
    """12 345: as the cards write it."""
    return f"{number:,}".replace(",", " ")


def _came_ns(run: RunView, moment: str, number: int) -> int | None:
    """When it came, 0 where nobody knows that; None: not yet."""
    if test := test_of(moment):
        return 0 if run.went_ns and holds(test, number) else None
    kind, _, what = moment.partition(":")
    moments: dict[str, Callable[[], Iterable[int]]] = {
        "begin": lambda: [run.went_ns] if run.went_ns else [],
        "window": lambda: run.opens,
        "fault": lambda: [fault.landed_ns for fault in run.faults if fault.do == what],
        "after": lambda: [fault.ended_ns for fault in run.faults if fault.do == what and fault.ended_ns],
        "verdict": lambda: [run.now_ns] if run.outcome is not None and run.outcome.verdict == what else [],
    }
    return min(moments[kind]() if kind in moments else _times_of_records(run, moment), default=None)


def _times_of_records(run: RunView, moment: str) -> Iterable[int]:
    source = read_source(moment)
    for key, at_ns in run.firsts.items():
        file, _, kind = key.partition(":")
        if source.is_of(file) and source.kind == kind:
            yield at_ns
