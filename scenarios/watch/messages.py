"""What a run tells whoever looks at it, and what they may ask: frames over a Unix socket in the run's private directory.

Law 1: all that is told lies in the record files and is read back from there; besides the lines themselves there are only the run's
opening (its parameters), its verdict (its `verdict.json`), the time, and answers. So a finished run is looked at like one that goes on.
Law 2: a front is a seat, never a parent; what it asks is in the operators' grammar.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.net.framing import Codec
from scenarios.card.view import View, Window
from scenarios.records.outcome import Outcome

LINES_MAX = 500  # in one message
# What a seat may say besides the operators' commands: to a run that waits for its word; to any, that all of it is to stand still, and
# to go on; and to one that stands and asks what is to happen.
GO = "go"
STAND = "stand"
GO_ON = "go on"
# Run directories store these two answers, so they must not be reworded.
HAPPENED = "as it happened"
NOTHING = "nothing"


class Member(msgspec.Struct, frozen=True, array_like=True):
    """A process or server of the run. `late`: it starts only when something happens. `editor`: somebody at a keyboard can write in it."""

    name: str
    app: str
    client: bool
    late: bool
    editor: bool = False


class Planned(msgspec.Struct, frozen=True, array_like=True):
    """A fault of the card. `strikes`: not with other toggles only."""

    do: str
    target: str
    on: str
    why: str
    strikes: bool = True


class Opened(msgspec.Struct, frozen=True, array_like=True, tag="opened"):
    """The first word: what run this is. `hot`: toggle -> what it may be set to while the run goes on. `rows`: known beforehand.

    `failpoints`: "pay.before_charge@w1": what somebody at a keyboard may arm. `fills_time`: it works until its time is over, and not longer
    on a slow machine.
    """

    slug: str
    variant: str
    toggles: dict[str, str]
    seed: int
    scale: float
    run_dir: str
    duration_s: float
    processes: tuple[Member, ...]
    plan: tuple[Planned, ...]
    hot: dict[str, tuple[str, ...]]
    view: View
    window: Window | None
    rows: tuple[str, ...]
    failpoints: tuple[str, ...] = ()
    fills_time: bool = False


class RecordLines(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """Lines of one record file, as they stand there; `first` is the number of the first one, counted from 1."""

    file: str
    first: int
    lines: tuple[dict[str, Any], ...]


class Clock(msgspec.Struct, frozen=True, array_like=True, tag="clock"):
    """The time of the run. `behind`: bytes of records that are written and not yet told. `stood_ns`: for how long it stands still now."""

    mono_ns: int
    behind: int
    stood_ns: int = 0


class Answered(msgspec.Struct, frozen=True, array_like=True, tag="answered"):
    """What became of a request: done (so far as a signal sent is done), or why not."""

    request: int
    ok: bool
    text: str


class Judged(msgspec.Struct, frozen=True, array_like=True, tag="judged"):
    """The last word of a run that came to its end."""

    outcome: Outcome


class Ask(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """One line of the operators' grammar, or `GO` for a run that waits."""

    request: int
    text: str


News = Opened | RecordLines | Clock | Answered | Judged
NEWS: Codec[News] = Codec(News)
ASKS: Codec[Ask] = Codec(Ask)
