"""What the person at the keyboard has chosen: cursor, marks, screen, filter. Never anything about the cluster.

Law 1: frozen; `reduce(ui, action)` makes the next one.
"""

from __future__ import annotations

from typing import ClassVar, Literal, NamedTuple

import msgspec

from cluster.core.types import NodeId

# The screens, in the order of their digits: what each digit opens.
SCREENS = {"1": "live", "2": "raft", "3": "gossip", "4": "time", "5": "incidents", "6": "faults"}
# Where the keyboard is, by screen: with the lab, with the incidents, on a stage, in a drill, or in the debugger.
PLACES = {"incidents": "list", "run": "run", "demo": "demo", "desk": "desk", "debrief": "debrief", "time": "time"}

# Values of `UiState.debugged` when the debugger screen is a tab of the dashboard.
TIMELINE_TABS = ("lab", "replay")

# Those of a drill.
DRILL = ("desk", "question", "debrief")
# Those of a screen behind which there is neither a lab nor an incident's run.
PLACES_WITHOUT_LAB = (*DRILL, "time")

# One span: text and the *name* of a style ("leader", "side.a", "phi.7", "dim"); one row: spans. Hashable, so a row is its own key.
Span = tuple[str, str]
Row = tuple[Span, ...]

# Prompts that take whole lines.
LINES = (":", "/", "run:", "write:", "drill:", "words:", "account:", "debug:", "find:", "incident:")
# Lines that the command line remembers: an afternoon's worth.
HISTORY_MAX = 200
# Keys that a room is shown.
PRESSED_MAX = 3


class PreviewLine(NamedTuple):
    """A line below a prompt. Cautions and warnings are highlighted; a warning in the first line is never truncated to fit the others."""

    text: str
    tone: Literal["hint", "caution", "warning"] = "hint"


def hints(*texts: str) -> tuple[PreviewLine, ...]:
    """Build preview lines without emphasis."""
    return tuple(PreviewLine(text) for text in texts)


class StatusText(msgspec.Struct, frozen=True):
    """A message in the status row. `short` replaces `text` in a narrow terminal; `failed` highlights it. It is false if it is empty."""

    text: str = ""
    short: str = ""
    failed: bool = False

    def __bool__(self) -> bool:
        return bool(self.text)

    @property
    def shortest(self) -> str:
        return self.short or self.text

    def fitted(self, room: int) -> str:
        """Return the full text if it fits into `room` cells, else the short form."""
        return self.text if len(self.text) <= room else self.shortest


class Prompt(msgspec.Struct, frozen=True):
    """A question at the bottom of the screen (duration, sides of a cut, command line).

    `verb`: ":" and "/" are lines to be edited; "cut" and "pause" are answered by one key; the others name a menu of the table of keys.
    `preview`: what would happen, or what could stand next. `at`: the caret's place in `value`; -1: behind its end.
    `recalled`: how far back among the lines given before this one was taken; 0: it is being written.
    """

    verb: str
    label: str
    value: str = ""
    preview: tuple[PreviewLine, ...] = ()
    at: int = -1
    recalled: int = 0

    @property
    def caret(self) -> int:
        return len(self.value) if self.at < 0 else min(self.at, len(self.value))


class Demo(msgspec.Struct, frozen=True):
    """How far a talk has come: the incident, and the step of it. `left_s`: of this incident's time; below 0 it is over.

    `headlines`: what the list calls each stop. `chosen`: on which of them its cursor is; -1: it is closed. `recorded`: nothing is run.
    `stands`: what runs stands still, to be talked about. `clears`: the runs on it are being ended, to make room for others.
    """

    STEPS: ClassVar = ("question", "broken", "remedies", "canonical", "lesson")

    stops: tuple[str, ...]  # slugs
    at: int = 0
    step: str = "question"
    each_s: int = 240
    left_s: int = 240
    leaving: bool = False  # the next q leaves
    headlines: tuple[str, ...] = ()
    gone_s: int = 0  # since the talk began
    chosen: int = -1
    recorded: bool = False
    stands: bool = False
    clears: bool = False

    @property
    def slug(self) -> str:
        return self.stops[self.at]


class Desk(msgspec.Struct, frozen=True):
    """What is chosen at the desk of a drill.

    `asks`: the question that is open: "diagnose" | "act" | "hint" | "over"; "": none. `chosen`: its line, `value`: what that setting is to
    become. `row`: the chosen line of the log; -1: the newest. `name`: the chosen figure or process. `batch`: which one is looked at,
    by its number; 0: the newest. `process`: whose log alone is shown. `pane`: which pane was chosen before the question came up.
    `idle`: actions whose keys would do nothing as things stand.
    """

    asks: str = ""
    chosen: int = 0
    value: str = ""
    row: int = -1
    name: str = ""
    batch: int = 0
    process: str = ""
    pane: int = 1
    idle: tuple[str, ...] = ()


class Moment(msgspec.Struct, frozen=True):
    """What is chosen on the screen of the debugger.

    `row`: of those shown. `message`: of that row, by its number; 0: the one that mattered most. `opened`: folds that are open, by their
    first steps. `reason`: the chosen line of why. `hit`, `hits`: which search result this is (from 1; 0: none), and of how many.
    `compares`: two futures stand beside each other.
    `step`: where somebody went when no row is of that very step; 0: the row says where one stands. `notice`: why the last key
    did nothing. `by_side`: columns stand by the sides of a cut. `voters`: only nodes with a vote have one; None: as there is room.
    """

    row: int = 0
    message: int = 0
    opened: tuple[int, ...] = ()
    reason: int = 0
    hit: int = 0
    hits: int = 0
    compares: bool = False
    step: int = 0
    notice: str = ""
    by_side: bool = False
    voters: bool | None = None

    @property
    def found(self) -> str:
        """Describe the position among the search results: "2 of 17"."""
        return f"{self.hit} of {self.hits}" if self.hit else ""


class UiState(msgspec.Struct, frozen=True):
    screen: str = (
        "live"  # "live" | "raft" | "gossip" | "time" | "faults" | "incidents" | "run" | "demo" | "desk" | "debrief"
    )
    pane: int = 1  # the one pane shown at 80x24
    cursor: NodeId = "n1"
    marked: tuple[NodeId, ...] = ()
    order: str = "side"  # "side" | "id" | "commit"
    layout: str = "ring"  # topology: "ring" | "grid"
    filter: str = ""
    follow: bool = True  # events and journal follow the newest line
    line: tuple[int, int] = (
        0,
        0,
    )  # else the chosen one: when it began, in µs, and which it is of those that began then
    scroll: int = 0
    rumour: int = 0  # which rumour of the view, newest first
    armed: bool = True
    observer: bool = False
    ascii: bool = False
    colour: bool = True
    zoom: bool = False
    presenting: bool = False  # to a whole room
    pressed: tuple[str, ...] = ()  # while presenting: the last keys, each with its word
    prompt: Prompt | None = None
    mode: str = "LIVE"  # "LIVE" | "REPLAY" | "OBSERVE"
    speed: float = 1.0
    paused: bool = False
    recording: bool = False
    undo: StatusText = StatusText()  # what `u` would undo, in words
    last: StatusText = StatusText()  # the last command and its answer
    fault: int = 0  # which fault of the list is chosen, by its number; 0: the newest
    slug: str = ""  # which incident of the list is chosen
    side: str = "broken"  # which of its two runs
    process: str = ""  # which process of that run
    toggle: str = ""  # which of its toggles
    turn: tuple[
        str, ...
    ] = ()  # labels for the key that changes that setting, longest first: "fencing → on", "→ on", "fencing"
    editor: str = ""  # in which `w` writes now: the chosen process if it is one, else the first of the run that goes on; "": there is none
    cold: bool = False  # no toggle can be turned now: there is none, or a run goes on and none of them is hot
    asks: str = ""  # the run that is chosen stands still, and asks what is to happen to this one; "": it does not
    going: bool = False  # a run goes on, or is to follow
    asking: str = ""  # the number of the incident that stands still and asks, whatever one looks at; "": none does
    untried: bool = False  # neither side of the chosen incident has run here yet
    calm: bool = False  # nothing strikes the chosen incident: its settings are the trouble
    finding: int = 0  # which of the violations found in it
    lab: bool = True  # there is a lab behind the other screens
    demo: Demo | None = None  # on the stage
    desk: Desk | None = None  # in a drill
    moment: Moment | None = None  # in the debugger
    debugged: str = ""  # what stands there: "living" | "recorded" | one of TIMELINE_TABS; "": a simulated run
    newcomer: bool = False  # this person has not given any command yet, here or before
    past: tuple[str, ...] = ()  # lines once given at the command line, oldest first, at most HISTORY_MAX

    @property
    def on_timeline_tab(self) -> bool:
        """Return whether the debugger screen is shown as a tab of a lab or a replay."""
        return self.screen == "time" and self.debugged in TIMELINE_TABS

    @property
    def place(self) -> str:
        """ "lab" | "list" | "run" | "demo" | "desk" | "question" (that is open there) | "debrief" | "time": what the keys are about."""
        if self.desk is not None and self.desk.asks:
            return "question"
        return PLACES.get(self.screen, "lab")
