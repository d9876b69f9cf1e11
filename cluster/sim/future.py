"""One run with its record, as far as somebody has looked at it.

Law 1: what was played once is known: to look back costs nothing.
Law 2: memory is bounded by the length of a run: `RECORDED_STEPS_MAX`.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from typing import Final

from cluster.causes.entries import first_step_with_entry
from cluster.causes.lines import ALIASES
from cluster.causes.patterns import Hit, Pattern, hits
from cluster.causes.story import Message, Story
from cluster.check.violation import Violation
from cluster.commands import display_command
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.sim.run import Outcome, outcome_of
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.world import World

RECORDED_STEPS_MAX: Final = 200_000  # some 120 MB
_STEPS_AT_ONCE = 1_000  # steps between two looks at what came of them


class Future:
    """`story` tells all that was played of it. `name`: "a" is the run as it came; others began at step `began` of `parent`."""

    def __init__(self, name: str, setup: Setup, parent: str = "", began: int = 0) -> None:
        if setup.steps > RECORDED_STEPS_MAX:
            raise UsageError(
                f"a run of {setup.steps:,} steps is too long to debug: the limit is {RECORDED_STEPS_MAX:,} steps"
            )
        self.name = name
        self.setup = setup
        self.parent = parent
        self.began = began
        self.story = Story()
        self._turn_recorder = TurnRecorder(self.story.add)
        self._stepped_run = SteppedRun(setup, turn_recorder=self._turn_recorder)

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return self.setup.members

    @property
    def mistakes(self) -> tuple[str, ...]:
        """Those that its nodes make on purpose."""
        return self.setup.mistakes

    @property
    def played(self) -> int:
        """So many steps are known."""
        return self._stepped_run.world.steps

    @property
    def over(self) -> bool:
        """All of it was played."""
        return self._stepped_run.over

    @property
    def violation(self) -> Violation | None:
        """Of what was played. It was found at the last step."""
        return self._stepped_run.violation

    @property
    def broken_at(self) -> int:
        return self.played

    @property
    def deed(self) -> str:
        """The command that created this branch, as it is displayed, or "" for the original run."""
        if not self.parent:
            return ""
        _, _, command = self.setup.overrides[-1].split(" ", 2)
        verb, space, arguments = command.partition(" ")
        return display_command(f"{ALIASES.get(verb, verb)}{space}{arguments}")

    def at_us(self, step: int) -> Micros:
        """When a step that was played happened."""
        return self._turn_recorder.times[step]

    def step_at(self, at_us: Micros) -> int | None:
        """The last step up to then; None: the run is over before."""
        while not self.over and self._turn_recorder.times[-1] <= at_us:
            self._stepped_run.advance(_STEPS_AT_ONCE)
        return None if self._turn_recorder.times[-1] < at_us else bisect_right(self._turn_recorder.times, at_us) - 1

    def play_to(self, step: int) -> bool:
        """Whether there is such a step."""
        if step > self.played and not self.over:
            self._stepped_run.advance(step - self.played)
        return step <= self.played

    def world_at(self, step: int) -> World:
        """The machines as they were after a step that was played, made anew: they are the asker's own."""
        course = SteppedRun(self.setup)
        course.advance(step)
        return course.world

    def finish(self) -> None:
        """Play on to the end."""
        while not self.over:
            self._stepped_run.advance(RECORDED_STEPS_MAX)

    def outcome(self) -> Outcome:
        """Of the whole run."""
        self.finish()
        return outcome_of(self._stepped_run)

    def letter(self, number: int) -> Message | None:
        """A message and its end, as far into the run as that is. None: the number is no message's."""
        while not self.over and not self._is_decided(number):
            self._stepped_run.advance(_STEPS_AT_ONCE)
        return self.story.message(number)

    def gets(self, node: NodeId, index: int) -> int | None:
        """The step at which a node has an entry `index` for the first time, as far into the run as that is. None: it never has."""
        while (step := first_step_with_entry(self.story, node, index)) is None and not self.over:
            self._stepped_run.advance(_STEPS_AT_ONCE)
        return step

    def _is_decided(self, number: int) -> bool:
        letter = self.story.message(number)
        return self._stepped_run.world.order >= number if letter is None else bool(letter.taken or letter.lost)

    def hits(self, pattern: Pattern, after: int) -> Iterator[Hit]:
        """Where it is found behind step `after`; plays on as long as somebody asks for more."""
        while True:
            known = self.played
            yield from hits(self.story, pattern, after)
            if self.over:
                return
            after = max(after, known)
            self._stepped_run.advance(_STEPS_AT_ONCE)
