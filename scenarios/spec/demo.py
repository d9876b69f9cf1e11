"""The `[demo]` table of an incident spec, which scripts the presentation that `faultline demo` gives.

The demo asks the audience a question, and then runs the incident's broken and fixed variants. For each run, it shows
one number (the *headline number*) above the picture, and a caption that explains what is happening.

    [demo]
    headline = "A worker pauses while it holds ten locks."      # a summary, not the headline number
    question = "How many customers pay twice?"
    correct = "all ten"
    wrong = ["none", "one"]

    [demo.counter]                      # the headline number
    title = "customers charged twice"
    column = "charges"

    [[demo.caption]]
    trigger = "fault:pause"
    text = "w1 is paused, but its locks keep expiring."

Both runs use the same list of captions. Each run shows the last caption in the list that it has triggered so far, so
list the captions in chronological order. A caption that is true of only one run names a setting, in `when`.

In a spec, write the key that the class docstring gives, as in "(key `correct`)", or else the attribute's name.
"""

import re
from collections.abc import Iterator
from typing import Literal, get_args

import msgspec

from cluster.commands.words import did_you_mean
from scenarios.spec.fault_types import FaultType
from scenarios.spec.parts import SpecTable
from scenarios.spec.sources import COMPARISON, source_errors
from scenarios.spec.view import View

ANSWERS_MAX = 5  # answers to `question`, including the right one
WRONG_FIXES_MAX = 3  # with the right fix and one explanation, these fill a terminal of 24 rows
SCALE_MAX = 16  # the largest value of `scale`
PLACEHOLDERS = ("number", "bad")  # the names that a caption's text may have in braces
TRIGGERS = (
    "begin",
    "window",
    "counter > 0",
    "verdict:FAIL",
    "verdict:PASS",
    *(f"{when}:{verb}" for verb in get_args(FaultType) for when in ("fault", "after")),
)
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_RECORD_SOURCE = re.compile(r"(ledger|history|trace)[/:]")
_COUNTER_PREFIX = "counter "


class HeadlineNumber(SpecTable, frozen=True, kw_only=True):
    """The `[demo.counter]` table: the number above the incident's picture.

    The number should answer the demo's question. It has exactly one source. A column or counter of the spec's `[view]`
    table is updated during the run. A rule or metric comes from the oracle, so it is unknown until the run ends.

    Attributes:
        dashboard_column (key `column`): The title of the dashboard column from which the number is computed.
        dashboard_counter (key `counter`): The title of a `[[view.counter]]`.
        rule: The rule whose violations are counted.
        metric: The name of one of the oracle's metrics.
        aggregate (key `show`): How the number is computed from the column. "bad" counts its red cells, "sum" adds up
            its values, "max" takes the highest, and "distinct" counts the different values.
        is_seconds (key `seconds`): Whether the number is a duration in seconds, or in milliseconds for a metric
            named `…_ms`. It is then shown in seconds, divided by the run's time scale.
    """

    title: str
    dashboard_column: str = msgspec.field(default="", name="column")
    dashboard_counter: str = msgspec.field(default="", name="counter")
    aggregate: Literal["bad", "sum", "max", "distinct"] = msgspec.field(default="bad", name="show")
    is_seconds: bool = msgspec.field(default=False, name="seconds")
    rule: str = ""
    metric: str = ""


class Caption(SpecTable, frozen=True, kw_only=True):
    """A `[[demo.caption]]` table: a caption and its trigger.

    Attributes:
        trigger: One of these:
            - `begin`: The workload started.
            - `window`: The vulnerable window opened (see the spec's `[window]` table).
            - `fault:TYPE`, `after:TYPE`: A fault of this type started or ended.
            - A record source, such as `ledger/payd:charged`: The process `payd` wrote its first `charged` record.
            - A comparison, such as `counter > 1`: The headline number passed this test.
            - `verdict:FAIL`, `verdict:PASS`: The run ended with this verdict.
        text: The caption. `{number}` stands for the headline number, and `{bad}` for the run's violation count.
        when: A condition such as `lock=redis`. Only a run with this setting shows the caption.
    """

    trigger: str
    text: str
    when: str = ""


class WrongFix(SpecTable, frozen=True, kw_only=True):
    """A `[[demo.wrong_fix]]` table: a tempting change that does not fix the incident.

    Attributes:
        text: The change, as it is offered to the audience.
        why_not: Why it fails.
        settings: The `NAME=VALUE` changes to the broken variant that show it failing. Without any, it cannot be run.
        rule: The rule that such a run violates, if it is not the one in `[verdict]`.
    """

    text: str
    why_not: str
    settings: tuple[str, ...] = ()
    rule: str = ""


class DemoSpec(SpecTable, frozen=True, kw_only=True):
    """The `[demo]` table.

    Attributes:
        summary (key `headline`): The incident in one sentence.
        question: The multiple-choice question that the audience is asked before the run.
        correct_answer (key `correct`): The right choice.
        wrong_answers (key `wrong`): The other choices. All choices are shown shuffled.
        headline_number (key `counter`): The number above the picture.
        captions (key `caption`): The captions, in chronological order.
        scale: The factor by which the run is slowed down, so that the audience can read each caption.
        wrong_fixes (key `wrong_fix`): The fixes that are offered beside the right one. By default, these are taken
            from the drill's mitigating and harmful actions.
        changes: For each setting that the fixed variant changes, that change in words.
    """

    summary: str = msgspec.field(name="headline")
    question: str
    correct_answer: str = msgspec.field(name="correct")
    wrong_answers: tuple[str, ...] = msgspec.field(name="wrong")
    scale: float = 1.0
    headline_number: HeadlineNumber = msgspec.field(name="counter")
    captions: tuple[Caption, ...] = msgspec.field(default=(), name="caption")
    wrong_fixes: tuple[WrongFix, ...] = msgspec.field(default=(), name="wrong_fix")
    changes: dict[str, str] = msgspec.field(default_factory=dict)


def demo_errors(demo: DemoSpec, view: View, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of `[demo]`. `processes` includes the backend servers."""
    yield from _headline_number_errors(demo.headline_number, view)
    if not 1 <= len(demo.wrong_answers) <= ANSWERS_MAX - 1:
        yield f"demo.wrong: expected 1 to {ANSWERS_MAX - 1} wrong answers, got {len(demo.wrong_answers)}"
    if len(demo.wrong_fixes) > WRONG_FIXES_MAX:
        yield f"demo.wrong_fix: expected at most {WRONG_FIXES_MAX} wrong fixes, got {len(demo.wrong_fixes)}"
    if not 1 <= demo.scale <= SCALE_MAX:
        yield f"demo.scale: expected 1 to {SCALE_MAX}, not {demo.scale:g}"
    for i, caption in enumerate(demo.captions):
        if _RECORD_SOURCE.match(caption.trigger):
            yield from source_errors(f"demo.caption[{i}].trigger", caption.trigger, processes)
        elif not (caption.trigger in TRIGGERS or COMPARISON.match(headline_number_test(caption.trigger))):
            suggestion = did_you_mean(caption.trigger, TRIGGERS)
            yield f"demo.caption[{i}].trigger: unknown trigger {caption.trigger!r}{suggestion}"
        for name in _PLACEHOLDER.findall(caption.text):
            if name not in PLACEHOLDERS:
                expected = " or ".join(f"{{{placeholder}}}" for placeholder in PLACEHOLDERS)
                yield f"demo.caption[{i}].text: unknown placeholder {{{name}}}; expected {expected}"


def headline_number_test(trigger: str) -> str:
    """Return the test in a caption trigger (`> 1` for `counter > 1`), or "" for any other trigger."""
    # allow(prose): the syntax of a spec's triggers
    return trigger.removeprefix(_COUNTER_PREFIX) if trigger.startswith(_COUNTER_PREFIX) else ""


def _headline_number_errors(number: HeadlineNumber, view: View) -> Iterator[str]:
    if sum(map(bool, (number.dashboard_column, number.dashboard_counter, number.rule, number.metric))) != 1:
        yield "demo.counter: set exactly one of the keys `column`, `counter`, `rule` and `metric`"
        return
    if number.rule or number.metric:
        return
    part = "column" if number.dashboard_column else "counter"
    title = number.dashboard_column or number.dashboard_counter
    candidates = view.column if number.dashboard_column else view.counter
    found = next((candidate for candidate in candidates if candidate.title == title), None)
    if found is None:
        titles = [candidate.title for candidate in candidates]
        yield f"demo.counter.{part}: {title!r} is not the title of a {part} in [view]{did_you_mean(title, titles)}"
    elif number.dashboard_column and number.aggregate == "bad" and not (found.bad or found.same_as):
        yield f"demo.counter.column: cannot count failing rows: column {title!r} sets neither `bad` nor `same_as`"
