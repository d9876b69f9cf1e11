"""What `/` and `n` of the debugger lead to: what was searched for, else the next leader or fault.

Law 1: what the run has yet to come to is gone to when it does, as often as it was asked for; any other key ends the wait.
"""

from __future__ import annotations

from typing import Protocol

from cluster.causes.diagram import FAULT, starts
from cluster.core.errors import UsageError
from tui.modes.debugger import commands
from tui.modes.debugger.panes import matches, selection
from tui.modes.debugger.view import DebugView
from tui.shell import reducer as r
from tui.shell.store import Store
from tui.state import Prompt, hints

SEARCH_HINT = "Examples: leader, RequestVote from n4, commit 21 of n1, crash. tab completes."


class Moves(Protocol):
    """What it needs of the keys that move about in the run."""

    def go(self, step: int, message: int = 0, hit: int = 0, hits: int = 0) -> None: ...
    def show_notice(self, text: str) -> None: ...


class SearchKeys:
    """`open()` and `answer` are its line; `to_hit(1)` leads on, `to_hit(-1)` back; `go_on()` whenever more of the run is played."""

    def __init__(self, store: Store, moves: Moves) -> None:
        self._store = store
        self._moves = moves
        self._awaited: tuple[bool, ...] = ()  # a hit each; True: what is found where one stands will do
        self._ended: tuple[bool, ...] = ()  # those whose wait was ended by the key that is pressed now

    def open(self) -> None:
        last = self._store.ui.filter
        preview = hints(SEARCH_HINT, *((f"Press enter to search for '{last}' again.",) if last else ()))
        self._store.act(r.PromptOpened(Prompt("find:", "/", "", preview)))

    def answer(self, prompt: Prompt, key: str, character: str) -> None:
        """A key in the line of the search."""
        if key != "enter":
            self._store.act(r.PromptKeyTyped(key, character, commands.patterns(prompt.value) if key == "tab" else ()))
            return
        self._store.act(r.PromptClosed())
        self._store.act(r.FilterChanged(prompt.value.strip() or self._store.ui.filter))
        if self._store.ui.filter:
            self.to_hit(1, anew=True)

    def end_wait(self) -> None:
        """A key is pressed, or one has gone elsewhere."""
        self._ended = self._awaited
        self._awaited = ()

    def to_hit(self, by: int, *, anew: bool = False) -> None:
        """`anew`: what is found where one stands is the first. Pressed again before the run has come there, it leads to the one after."""
        if by < 0:
            self._go_to(by)
        else:
            self._awaited = (*([] if anew else self._ended), anew)
            self.go_on()

    def go_on(self) -> None:
        """As far as the run is played by now."""
        awaited = self._awaited
        self._awaited = ()
        for place, anew in enumerate(awaited):
            if not self._go_to(1, anew=anew):
                view = self._store.get(DebugView)
                self._awaited = awaited[place:] if not view.future.over and not view.living else ()
                return

    def _go_to(self, by: int, *, anew: bool = False) -> bool:
        """Whether there is one. Else it is said."""
        view = self._store.get(DebugView)
        text = self._store.ui.filter
        moment = selection.moment(self._store.ui)
        here = selection.step(view, self._store.ui)
        try:
            found = (
                [(hit.step, hit.message) for hit in matches.found(view.future, text)]
                if text
                else self._turning_points()
            )
        except UsageError as error:
            self._store.act(r.FilterChanged(""))
            self._moves.show_notice(str(error))
            return False
        found = list(dict.fromkeys(found))
        stands = moment.hit  # several may be of one step
        if stands and not anew:
            beyond = found[stands:] if by > 0 else found[: stands - 1]
        else:
            beyond = [place for place in found if (place[0] >= here + (not anew) if by > 0 else place[0] < here)]
        if beyond:
            place = beyond[0 if by > 0 else -1]
            self._moves.show_notice("")
            self._moves.go(*place, hit=found.index(place) + 1 if text else 0, hits=len(found))
            return True
        what = f"match for '{text}'" if text else "election or fault"
        comes = by > 0 and not view.future.over
        yet = " yet: the simulation is still running" if comes and not view.living else " yet" if comes else ""
        self._moves.show_notice(f"no {what} {'after' if by > 0 else 'before'} this step{yet}")
        return False

    def _turning_points(self) -> list[tuple[int, int]]:
        """Where somebody leads from, and where something is done to the cluster."""
        found = []
        for row in self._store.get(DebugView).future.rows:
            leads = [turn for turn in row.turns if (role := turn.change("role")) is not None and role.after == "leader"]
            if row.kind == FAULT and not all(map(starts, row.happenings)):
                found.append((row.step, 0))
            elif leads:
                found.append((leads[0].step, leads[0].trigger if row.messages else 0))
        return found
