"""Scripting commands: `every 5s pause any 1s` repeats a command, and `expect leader within 2s` asserts a condition."""

from typing import Self

import msgspec

from cluster.commands.command import BaseCommand, check_resolvable
from cluster.commands.line_reader import Line, parse_duration_word, starts_with_target, take_targets
from cluster.commands.quantities import format_exact_duration
from cluster.commands.roster import Roster, list_running_followers, resolve
from cluster.commands.targets import Targets, format_targets
from cluster.commands.verb import (
    ANY_TARGET,
    DANGER_NONE,
    EVERY_LAB,
    Verb,
)
from cluster.commands.words import ParseError, incomplete_command, invalid_word
from cluster.core.types import MS, Micros, sorted_by_number

CLUSTER_CONDITIONS = ("leader", "writes")  # conditions on the whole cluster
NODE_STATES = ("up", "paused", "down", "suspected", "leader", "voter")

# The shortest interval of `every`. With a shorter one, the lab would spend all its time on the repeated command.
INTERVAL_MIN_US: Micros = 100 * MS
_EXPECTED_CONDITION = "'leader', 'writes', or a node and a state, such as 'n1 down'"
_DURATION_WORDS = ("within", "in", "for")
# Common synonyms of the node states.
_STATE_SYNONYMS = {"convicted": "suspected", "dead": "down", "crashed": "down", "alive": "up", "running": "up"}


class Repeat(BaseCommand, frozen=True, kw_only=True):
    """Runs `command` immediately, and again every `every_us`.

    Targets such as `leader` are resolved anew for each repetition. Repeating stops after `for_us`. If that is 0, it
    continues until a `heal` command cancels it or the run ends.
    """

    every_us: Micros
    command: BaseCommand
    for_us: Micros = 0

    def canonical(self) -> str:
        duration = f" for {format_exact_duration(self.for_us)}" if self.for_us else ""
        return f"every {format_exact_duration(self.every_us)}{duration} {self.command.canonical()}"

    def target_expressions(self) -> tuple[Targets, ...]:
        return self.command.target_expressions()

    def resolved(self, roster: Roster) -> Self:
        check_resolvable(self.command, roster.nodes, roster.zones)
        return self


class Expect(BaseCommand, frozen=True, kw_only=True):
    """Asserts that a condition becomes true within `within_us`, or stays true for `for_us`.

    Attributes:
        condition: With `targets`, one of `NODE_STATES`. Without them, "leader" (the cluster has a leader) or "writes"
            (client writes are being acknowledged).
        is_negated: Negates the condition. With `targets`, the condition is then that no target is in the state.
    """

    condition: str
    targets: Targets = ()
    is_negated: bool = False
    within_us: Micros = 0
    for_us: Micros = 0

    def canonical(self) -> str:
        length = (
            f"within {format_exact_duration(self.within_us)}"
            if self.within_us
            else f"for {format_exact_duration(self.for_us)}"
        )
        return f"expect {self.condition_text} {length}"

    @property
    def condition_text(self) -> str:
        """The condition without its duration, such as `no leader` or `n3 not up`."""
        if self.targets:
            return f"{format_targets(self.targets)} {'not ' if self.is_negated else ''}{self.condition}"
        return f"{'no ' if self.is_negated else ''}{self.condition}"

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.targets,)

    def resolved(self, roster: Roster) -> Self:
        targets = self.targets
        if "followers" in targets and roster.stopped_followers:
            # A fault needs running nodes, but `followers up` must not pass by leaving out those that are down.
            followers = sorted_by_number((*list_running_followers(roster), *roster.stopped_followers))
            targets = (*followers, *(target for target in targets if target != "followers"))
        return msgspec.structs.replace(self, targets=resolve(targets, roster)) if targets else self

    @property
    def window_us(self) -> Micros:
        """The longest time until the result is known."""
        return self.within_us or self.for_us


def _parse_every(line: Line) -> Repeat:
    """Parse `5s [for 1min] COMMAND`. An error in COMMAND reports its column within the whole line."""
    interval = line.take("an interval such as 5s")
    every_us = parse_duration_word(interval, "an interval such as 5s")
    if every_us < INTERVAL_MIN_US:
        raise invalid_word(interval, "an interval of at least 100ms")
    for_us = 0
    if line.words and line.words[0].key == "for":
        line.words.pop(0)
        for_us = parse_duration_word(line.take("a duration such as 1min"), "a duration such as 1min")
    if not line.words:
        raise incomplete_command(line.text, "the command to repeat, such as 'pause any 1s'")
    if line.words[0].key == "at":
        raise ParseError(line.words[0].column, "'at' must come before 'every', as in 'at 3 every 5s pause any 1s'")
    column = line.words[0].column
    command = line.parse(" " * (column - 1) + line.text[column - 1 :])
    if isinstance(command, Repeat):
        raise ParseError(column, "'every' cannot be nested")
    return Repeat(every_us=every_us, command=command, for_us=for_us)


def _parse_expect(line: Line) -> Expect:
    """Parse `[no] leader|writes` or `TARGETS [not] STATE`, followed by `within 2s` or `for 5s`."""
    absent = bool(line.words) and line.words[0].key == "no"
    has_article = bool(line.words) and line.words[0].key == "a" and "a" not in line.dialect.zones.names
    if absent or has_article:
        line.words.pop(0)
    first = line.take(_EXPECTED_CONDITION)
    is_whole_condition = not line.words or line.words[0].key in _DURATION_WORDS
    if first.key in CLUSTER_CONDITIONS and (absent or is_whole_condition):
        condition = first.key
        targets = Targets()
    elif absent or not starts_with_target(line, first):
        expected = " or ".join(map(repr, CLUSTER_CONDITIONS)) if absent else _EXPECTED_CONDITION
        raise invalid_word(
            first,
            expected,
            CLUSTER_CONDITIONS if absent else (*CLUSTER_CONDITIONS, *line.dialect.suggestions_for(first.text)),
        )
    else:
        line.words.insert(0, first)
        condition, targets, absent = _parse_node_state(line)
    within_us, for_us = _parse_time_limit(line)
    line.expect_end()
    return Expect(condition=condition, targets=targets, is_negated=absent, within_us=within_us, for_us=for_us)


def _parse_node_state(line: Line) -> tuple[str, Targets, bool]:
    """Parse `TARGETS [not] STATE` into (state, targets, negated), as in `n1 not up` or `n1 leader`."""
    expected = f"a node state ({', '.join(NODE_STATES)})"
    limit_index = next(
        (position for position, word in enumerate(line.words) if word.key in _DURATION_WORDS), len(line.words)
    )
    if limit_index < 2:
        raise (
            invalid_word(line.words[limit_index], expected)
            if limit_index < len(line.words)
            else incomplete_command(line.text, expected)
        )
    state = line.words.pop(limit_index - 1)
    if state.key == "not":
        raise incomplete_command(line.text, expected)
    condition = _STATE_SYNONYMS.get(state.key, state.key)
    if condition not in NODE_STATES:
        raise invalid_word(state, expected, NODE_STATES)
    absent = limit_index > 2 and line.words[limit_index - 2].key == "not"
    if absent:
        line.words.pop(limit_index - 2)
    return condition, take_targets(line), absent


def _parse_time_limit(line: Line) -> tuple[Micros, Micros]:
    """Parse `within 2s` or `for 5s` into (within_us, for_us). The limit that is not given is 0."""
    word = line.take("'within 2s' or 'for 5s'")
    if word.key not in _DURATION_WORDS:
        raise invalid_word(word, "'within 2s' or 'for 5s'")
    length = parse_duration_word(line.take("a duration such as 2s"), "a duration such as 2s")
    return (0, length) if word.key == "for" else (length, 0)


VERBS = (
    Verb(
        verb="every",
        read=_parse_every,
        usage="every 5s [for 1min] COMMAND",
        group="script",
        undo="stop repeating",
        help="Run a command now and repeat it at this interval; 'heal' stops it.",
        example="every 5s pause any 1s",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="expect",
        aliases=("assert",),
        read=_parse_expect,
        usage="expect [no] leader|writes within 2s · expect T [not] up for 5s",
        group="script",
        danger=DANGER_NONE,
        example="expect leader within 2s",
        words=("no", *CLUSTER_CONDITIONS, ANY_TARGET, "not", *NODE_STATES, "within", "for"),
        help="Fail the run unless the condition becomes true ('within') or stays true ('for').",
        labs=EVERY_LAB,
    ),
)
