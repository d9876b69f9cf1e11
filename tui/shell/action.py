"""What a key can do: the form of an entry of the table of keys, where it exists, and the menus that some of them open.

Law 1: whoever only looks (an observer, a recording) has no key that asks, and whoever is disarmed none that harms.
"""

from __future__ import annotations

import msgspec

from cluster.commands import BY_NAME, verb_at
from tui.state import PLACES_WITHOUT_LAB, SCREENS, TIMELINE_TABS, UiState

# The harmless: they stay when the keyboard is disarmed.
SAFE = "none"
# What is done to a lab, and to a recording of one.
KEYS_ON_STAGE = frozenset({"themes", "help", "shell"})
# What every pane has, in a drill and in the debugger as well; there nothing leads to a lab or to the incidents.
KEYS_WITHOUT_LAB = frozenset(
    {"up", "down", "scroll-up", "scroll-down", "copy-row", "copy-pane", "themes", "help", "palette", "shell", "quit"}
)
KEYS_OF_PANES = frozenset({"next-pane", "last-pane", "zoom", "newest", "back"})
IN_DEBUGGER = frozenset({"present"})
# Keys that mean something in some of the questions of a drill only. Elsewhere they are the desk's, and close the question.
QUESTIONS_OF_KEY = {
    "letter": ("diagnose",),
    "words": ("diagnose",),
    "value-back": ("act",),
    "value-on": ("act",),
    "set-and-stay": ("act",),
    **dict.fromkeys(("up", "down", "scroll-up", "scroll-down"), ("diagnose", "act")),
}
LAB_GROUPS = ("break", "repair", "steer", "recording")
# Keys of the debugger that mean nothing there: only a living cluster goes on by itself, and only a simulated run has other futures.
IDLE_IN_DEBUGGER = {
    "": frozenset({"go-on"}),
    "living": frozenset({"compare-futures"}),
    "recorded": frozenset({"go-on", "drop-message", "compare-futures", "leave-future"}),
    **dict.fromkeys(TIMELINE_TABS, frozenset({"go-on", "drop-message", "compare-futures", "leave-future"})),
}
# Lab keys that also work on the timeline tab. None of them needs a selected node.
ON_TIMELINE_TAB = frozenset({"cut", "heal-all", "undo", "freeze", "arm", *SCREENS.values()})


class Action(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that a key does.

    `keys`: as Textual names them; the first is the one that is shown. `spare`: those that it has only where nothing else does.
    `shown`: how it is written. `label`: its name in the footer,
    the help and the palette. `text`: what is submitted ("" when only the screen changes), or which prompt asks for the rest.
    `who`: "all" | "operator" | "observer" | "replay" | "runner" (whoever sits before an incident's run: it is this dashboard's own).
    `place`: "lab", "list" (of incidents), "run" (of one), "asked" (by a run that stands still), "untried" (before an incident that never
    ran here), "incidents" (list and run), "demo" (the stage of a talk), "desk" (of a drill), "question" (open there), "debrief", "time"
    (the debugger), "any"; "": the lab for what is done to it, else any. On a stage there are only its own keys and those of
    `KEYS_ON_STAGE`, in
    a drill and in the debugger those of `KEYS_WITHOUT_LAB` and `KEYS_OF_PANES` besides its own; the debugger also has `IN_DEBUGGER`.
    `keywords`: further words that find the action in the help.
    """

    name: str
    keys: tuple[str, ...]
    spare: tuple[str, ...] = ()
    shown: str
    group: str
    label: str
    text: str = ""
    about: str = ""
    who: str = "all"
    place: str = ""
    keywords: str = ""

    @property
    def verb(self) -> str:
        """Return the stored name of the verb that the action submits, or ""."""
        verb = verb_at(self.text)
        return verb.verb if verb is not None else ""

    @property
    def key_with_label(self) -> str:
        """The key with its word: `p Partition`, `pgup Page up`."""
        return f"{self.shown.split()[0]} {self.label}"

    @property
    def help(self) -> str:
        return self.about or (BY_NAME[self.verb].help if self.verb in BY_NAME else "")

    @property
    def danger(self) -> str:
        """Of the most dangerous verb that can come of it."""
        if self.name in MENUS:
            return "reversible"
        return BY_NAME[self.verb].danger if self.verb in BY_NAME else SAFE

    def allowed(self, ui: UiState) -> bool:
        """Whether this keyboard may do it now (law 1)."""
        if self.who == "replay":
            return ui.mode == "REPLAY"
        if self.who == "observer":
            return ui.observer
        if self.who == "runner":
            return ui.armed or self.danger == SAFE
        if self.who == "operator":
            return not ui.observer and (ui.armed or self.danger == SAFE)
        return True

    def offered(self, ui: UiState) -> bool:
        """Whether the key exists at all for this seat: a disarmed key is shown grey, an observer's is not shown."""
        if not self._exists_here(ui):
            return False
        return self.allowed(ui) or self.who == "runner" or (self.who == "operator" and not ui.observer)

    def _exists_here(self, ui: UiState) -> bool:
        if ui.place == "demo":
            return self.place == "demo" or self.name in KEYS_ON_STAGE
        if (
            ui.place == "question"
            and ui.desk is not None
            and ui.desk.asks not in QUESTIONS_OF_KEY.get(self.name, (ui.desk.asks,))
        ):
            return False
        if ui.on_timeline_tab and self.name in ON_TIMELINE_TAB | IDLE_IN_DEBUGGER[ui.debugged]:
            return self.name in ON_TIMELINE_TAB
        if ui.place in PLACES_WITHOUT_LAB:
            shared = (
                KEYS_WITHOUT_LAB
                | (KEYS_OF_PANES if ui.place != "question" else set())
                | (IN_DEBUGGER if ui.place == "time" else set())
            )
            return self.place == ui.place or self.name in shared
        place = self.place or ("lab" if self.group in LAB_GROUPS else "any")
        if place in ("asked", "untried"):
            return ui.place == "run" and (ui.asks != "" if place == "asked" else ui.untried)
        return place in ("any", ui.place) or (place == "incidents" and ui.place != "lab")


class Choice(msgspec.Struct, frozen=True):
    """One line of a menu: its key, what it is called, and the command line it fills in."""

    key: str
    label: str
    text: str


MENUS: dict[str, tuple[Choice, ...]] = {
    "degrade": (
        Choice("d", "latency", "latency {T} 80ms ±20ms"),
        Choice("l", "loss", "loss {T} 20%"),
        Choice("u", "duplicate", "dup {T} 10%"),
        Choice("o", "reorder", "reorder {T} 20%"),
        Choice("t", "throttle", "throttle {T} 64kB/s"),
    ),
    "clock": (
        Choice("s", "skew", "skew {T} +500ms"),
        Choice("d", "drift", "drift {T} 1.05"),
    ),
    "disk": (
        Choice("s", "slow", "disk {T} slow 200ms"),
        Choice("h", "hang", "disk {T} hang"),
        Choice("f", "fail", "disk {T} fail"),
    ),
}

PAUSE_S_DEFAULT = 3
