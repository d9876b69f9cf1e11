"""`DrillHandle`: one on-call console's access to a drill that several consoles may share.

All consoles see the same `DrillView` of the drill. A handle adds what belongs to its console alone: the result of a log
search, and the log of an older batch.
"""

import asyncio
from collections.abc import Callable

from msgspec.structs import replace

from scenarios.drill.trainee.search import SearchResult
from tui.modes.drill.run import DrillRun
from tui.modes.drill.view import BatchView, DrillView


class DrillHandle:
    """Implements the `Drill` protocol for one console. Its creator must call `refresh` when the drill's view changes.

    Attributes:
        view: The shared view combined with this console's state.
        on_change: Called with each new `view`.
    """

    SEARCH_DELAY_S = 0.0  # how long a search waits for further typing

    def __init__(self, drill: DrillRun) -> None:
        self._drill = drill
        self._search_phrase = ""  # the latest that was requested
        self._search_result = SearchResult()
        self._searched = 0  # the number of batch runs that `_search_result` covers
        self._requested_batch = 0
        self._older_batch: BatchView | None = None
        self.on_change: Callable[[DrillView], None] = lambda view: None
        self.view = drill.view

    def _shared_view(self) -> DrillView:
        """Return the drill's view, without this console's own state."""
        return self._drill.view

    def refresh(self) -> None:
        """Combine the drill's current view with this console's state, and pass the new view to `on_change`."""
        self.view = replace(self._shared_view(), search=self._search_result, older_batch=self._older_batch)
        self.on_change(self.view)

    async def run(self) -> None:
        """Run the drill to its debrief. Each further call repeats the incident with a new seed."""
        self._search_result = SearchResult()
        self._older_batch = None
        await self._drill.run()

    async def load_batch(self, batch: int) -> None:
        """Load the log of an older batch. Skip the load if a newer request arrives before it starts."""
        self._requested_batch = batch
        async with self._drill.archive_lock:
            if batch == self._requested_batch and (loaded := await self._drill.read_batch(batch)) is not None:
                self._older_batch = loaded
                self.refresh()

    async def search(self, phrase: str) -> None:
        """Search the completed batches. Skip the search if a newer request arrives before it starts."""
        self._search_phrase = phrase
        await asyncio.sleep(self.SEARCH_DELAY_S)
        async with self._drill.archive_lock:
            if phrase == self._search_phrase:
                batches = [*self._drill.session.batches]
                is_repeated = phrase == self._search_result.phrase  # then only the new batches need searching
                result = self._search_result if is_repeated else SearchResult(phrase)
                self._search_result = await self._drill.continue_search(
                    result, batches[self._searched if is_repeated else 0 :]
                )
                self._searched = len(batches)
                self.refresh()

    def execute(self, line: str) -> str:
        """Execute a typed command and return its result, if it has one. Raise `UsageError` if it is rejected."""
        return self._drill.execute(line)

    async def open_shell(self) -> None:
        """Run a server drill's shell on the terminal."""
        if (servers := self._drill.session.servers) is not None:
            await servers.open_shell()

    def end_early(self) -> None:
        """End the drill now, and show the debrief."""
        self._drill.end_early()

    def list_completions(self, text: str) -> tuple[str, ...]:
        return self._drill.list_completions(text)

    def explain_command(self, text: str) -> tuple[str, ...]:
        return self._drill.explain_command(text)

    def write_post_mortem(self) -> str:
        """Write the post-mortem to the current directory and return the file name."""
        return self._drill.write_post_mortem()


def open_sole_handle(drill: DrillRun) -> DrillHandle:
    """Return the handle for a drill's only console. It receives every change of the drill."""
    handle = DrillHandle(drill)
    drill.on_change = lambda view: handle.refresh()
    return handle
