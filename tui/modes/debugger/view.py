"""What the screen of the debugger knows: the futures of one run, as diagrams, and the answer to the last line.

Law 1: a value is replaced when more is known, never changed, but for the stories: they only grow.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cluster.causes.diagram import DiagramRow
from cluster.causes.reasons import Reason
from cluster.causes.story import Story
from cluster.core.types import Micros, NodeId
from tui.state import ModeView


class Future(msgspec.Struct, frozen=True, eq=False, kw_only=True):
    """`name`: "a" is the run as it came; the others began behind step `began` of `parent`, with `deed`. `steps`: so many are played.

    `at_us`: when a step happened. `violation`: the law that is broken at its last step, with what shows it; "": none is, as far as it is
    played.
    """

    name: str
    story: Story
    nodes: tuple[NodeId, ...] = ()
    rows: tuple[DiagramRow, ...] = ()
    messages: int = 0  # in all of them
    steps: int = 0
    length_us: Micros = 0
    at_us: Callable[[int], Micros] = lambda step: 0
    over: bool = False
    parent: str = ""
    began: int = 0
    deed: str = ""
    violation: str = ""


class DebugView(ModeView, frozen=True, eq=False, kw_only=True):
    """`now`: the future that is looked at. `source`: what was opened. `asked`, `answer`: the last line of words, and what it came to.

    `reasons`: the answer, where it names steps that one can go to. `busy`: the line that is being answered.
    """

    source: str = ""
    futures: tuple[Future, ...] = (Future(name="a", story=Story()),)
    now: str = "a"
    asked: str = ""
    answer: tuple[str, ...] = ()
    reasons: tuple[Reason, ...] = ()
    busy: str = ""
    ends: bool = False  # esc ends what is being answered
    living: bool = False  # a cluster that is there: it has one future

    @property
    def future(self) -> Future:
        return self.named(self.now) or self.futures[0]

    def named(self, name: str) -> Future | None:
        return next((future for future in self.futures if future.name == name), None)

    @property
    def other(self) -> Future | None:
        """With which the present one can be compared: the one that it came from, else the newest."""
        now = self.future
        return self.named(now.parent) or next((future for future in reversed(self.futures) if future is not now), None)


NO_RUN = DebugView()
