"""Handles the debugger's search keys: `/` enters a pattern, and `n` and `N` jump to the next and previous match.

A pattern such as `RequestVote from n4` matches steps. Without a pattern, `n` and `N` jump between elections and faults.

The simulation may still be running when the user presses `n`. If there is no next match yet, the jump is *queued* until
one appears. Any other key cancels the queued jumps.
"""

from typing import Protocol

from cluster.core.errors import UsageError
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, is_first_start
from cluster.debugger.protocol_set import ProtocolSet
from tui.modes.debugger import commands
from tui.modes.debugger.panes import matches, selection
from tui.modes.debugger.view import DebugView
from tui.shell import reducer as r
from tui.shell.store import Store
from tui.state import Prompt, hints

SEARCH_HINT = "Examples: leader, RequestVote from n4, n3 suspected, crash (tab to complete)"
# The hint for a run of the user's own node programs. In such a run, message bodies can be searched too.
BODY_SEARCH_HINT = "Type a value, text or message type. Examples: 17, 17 lost, gossip from n1 to n2, leader, crash"


class Navigator(Protocol):
    """The parts of `DiagramNavigator` that the search uses."""

    def go_to(self, step: int, message: int = 0, match_number: int = 0, match_count: int = 0) -> None: ...
    def show_notice(self, text: str) -> None: ...


class SearchController:
    """Handles the search prompt and jumps between matches."""

    def __init__(self, store: Store, navigator: Navigator) -> None:
        self._store = store
        self._navigator = navigator
        self._queued: tuple[bool, ...] = ()  # the `inclusive` flag of each queued jump
        self._canceled: tuple[bool, ...] = ()  # jumps canceled by the current key; `jump_to_match` queues them again

    @property
    def _protocols(self) -> ProtocolSet:
        return self._store.mode_view(DebugView).branch.trace.protocols

    def open(self) -> None:
        last = self._store.ui.filter
        hint = self._choose_hint()
        preview = hints(hint, *((f"Press enter to search for '{last}' again.",) if last else ()))
        self._store.dispatch(r.PromptOpened(Prompt("find:", "/", "", preview)))

    def _choose_hint(self) -> str:
        return BODY_SEARCH_HINT if self._protocols.has_user_nodes else SEARCH_HINT

    def handle_key(self, prompt: Prompt, key: str, character: str) -> None:
        """Handle a key in the search prompt."""
        if key != "enter":
            self._store.dispatch(
                r.PromptKeyTyped(
                    key, character, commands.complete_pattern(prompt.value, self._protocols) if key == "tab" else ()
                )
            )
            return
        self._store.dispatch(r.PromptClosed())
        self._store.dispatch(r.FilterChanged(prompt.value.strip() or self._store.ui.filter))
        if self._store.ui.filter:
            self.jump_to_match(1, inclusive=True)

    def cancel_queued_jumps(self) -> None:
        self._canceled = self._queued
        self._queued = ()

    def jump_to_match(self, direction: int, *, inclusive: bool = False) -> None:
        """Jump to the next (`direction` > 0) or previous match.

        With `inclusive`, a match at the selected step counts too.
        """
        if direction < 0:
            self._try_jump(direction)
        else:
            self._queued = (*([] if inclusive else self._canceled), inclusive)
            self.run_queued_jumps()

    def run_queued_jumps(self) -> None:
        """Make the queued jumps whose matches exist. Call this whenever the run advances."""
        queued = self._queued
        self._queued = ()
        for index, inclusive in enumerate(queued):
            if not self._try_jump(1, inclusive=inclusive):
                view = self._store.mode_view(DebugView)
                self._queued = queued[index:] if not view.branch.is_finished and not view.is_live else ()
                return

    def _try_jump(self, direction: int, *, inclusive: bool = False) -> bool:
        """Jump to the next or previous match, and return whether there was one. If not, tell the user why."""
        view = self._store.mode_view(DebugView)
        text = self._store.ui.filter
        state = selection.debugger_state(self._store.ui)
        selected_step = selection.selected_step(view, self._store.ui)
        try:
            targets = (
                [(hit.step, hit.message_id) for hit in matches.search_branch(view.branch, text)]
                if text
                else self._find_elections_and_faults()
            )
        except UsageError as error:
            self._store.dispatch(r.FilterChanged(""))
            self._navigator.show_notice(str(error))
            return False
        targets = list(dict.fromkeys(targets))
        hit_number = state.match_number  # a step can have several matches
        if hit_number and not inclusive:
            beyond = targets[hit_number:] if direction > 0 else targets[: hit_number - 1]
        else:
            beyond = [
                target
                for target in targets
                if (target[0] >= selected_step + (not inclusive) if direction > 0 else target[0] < selected_step)
            ]
        searches_everything = inclusive and self._protocols.has_user_nodes  # a value is followed from its first message
        if searches_everything:
            beyond = targets
        if beyond:
            target = beyond[0 if direction > 0 else -1]
            self._navigator.show_notice("")
            self._navigator.go_to(
                *target, match_number=targets.index(target) + 1 if text else 0, match_count=len(targets)
            )
            return True
        subject = f"match for '{text}'" if text else "election or fault"
        if searches_everything:
            self._navigator.show_notice(f"no {subject}")
            return False
        yet = ""
        if direction > 0 and not view.branch.is_finished:
            yet = " yet" if view.is_live else " yet: the simulation is still running"
        self._navigator.show_notice(f"no {subject} {'after' if direction > 0 else 'before'} this step{yet}")
        return False

    def _find_elections_and_faults(self) -> list[tuple[int, int]]:
        """Return the step and message ID of every leader election and fault."""
        targets = []
        for row in self._store.mode_view(DebugView).branch.rows:
            elections = [
                turn for turn in row.turns if (role := turn.change("role")) is not None and role.after == "leader"
            ]
            if row.kind == EXTERNAL_EVENT and not all(map(is_first_start, row.events)):
                targets.append((row.step, 0))
            elif elections:
                targets.append((elections[0].step, elections[0].trigger if row.messages else 0))
        return targets
