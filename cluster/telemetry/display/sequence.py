"""`Sequence`: a plain description of who did what to whom, in time order. `tui.widgets.sequence` draws it."""

from typing import Literal

import msgspec

# "harm" is what a check blames, "good" is the step that prevents it, and "network" is a fault of the whole picture.
# "failed" is a request that was refused or undone.
Tone = Literal["", "harm", "good", "leader", "paused", "down", "network", "failed", "log"]
Condition = Literal["", "paused", "down", "lease", "finished"]


class Actor(msgspec.Struct, frozen=True):
    """A column. Its card shows `name`, such as "payments", and `belief`, which is what it believes or holds.

    The card has room for `longest_belief`, so that it keeps its size.
    """

    id: str
    name: str
    belief: str = ""
    longest_belief: str = ""
    is_wrong: bool = False
    condition: Condition = ""


class Step(msgspec.Struct, frozen=True):
    """An arrow from `sender` to `receiver`, a note at `receiver` if there is no sender, or else a banner.

    Attributes:
        at_s: The time since the first step.
        is_blocked: Whether the receiver refused the arrow, or never got it.
        count: How many like events the step stands for.
        record: Where the first of them is recorded, such as "ledger/payd.jsonl:12".
        conditions, sides: Each actor's condition after the step, and the sides of the partition then, if any.
        longer_texts: In a scrolling picture, the first of these that has room replaces `text`.
        is_response: Whether the arrow is dotted, to tell it from a request.
        is_essential: Whether the story needs the step, so that others are omitted first.
    """

    at_s: float
    text: str
    sender: str = ""
    receiver: str = ""
    tone: Tone = ""
    is_blocked: bool = False
    count: int = 1
    record: str = ""
    conditions: dict[str, Condition] = {}
    sides: tuple[frozenset[str], ...] = ()
    longer_texts: tuple[str, ...] = ()
    is_response: bool = False
    is_essential: bool = False


class Sequence(msgspec.Struct, frozen=True):
    """The cards show the moment of the last step that has happened. The later steps only reserve their space."""

    actors: tuple[Actor, ...] = ()
    steps: tuple[Step, ...] = ()
    happened_count: int = 0
