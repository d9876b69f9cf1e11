"""A run on the screen of the debugger: a simulated one is played to its end beside whoever looks at it; asked and changed by lines.

Law 1: the words are those of `faultline debug --do`, and so are the answers.
Law 2: an answer stays until there is another, or somebody has read it (`forget`); what is said of one future is not kept in the next.
Law 3: the run goes on in small pieces, and an answer is worked out in another thread: no key waits for either.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from cluster.causes import lines
from cluster.causes.diagram import HELD, Diagram, DiagramRow
from cluster.causes.reader import Answer, Reader, Run
from cluster.causes.reasons import Reason
from cluster.causes.rendering import violation_text
from cluster.core.errors import EnvironmentFailed
from cluster.sim.debugger import Debugger
from tui.modes.debugger.blame_process import Blame
from tui.modes.debugger.view import DebugView, Future

STEPS_AT_ONCE = 400  # some 20 ms
NO_ANSWER: Final[dict[str, object]] = {"asked": "", "answer": (), "reasons": ()}
STEPS_BEFORE_FIRST_DRAWING = 1_600  # steps: an election is among them; from then on whenever twice as much is known


class Destination(msgspec.Struct, frozen=True):
    """Where a line led: the step, and the message that it was about; 0: none. `newest`: to the last row, whatever that is."""

    step: int
    message: int = 0
    newest: bool = False


class DebugRun:
    """`play()` whenever there is another future; `ask(line)`. `changed(view)` is called after every change."""

    def __init__(self, debugger: Reader[Any], source: str, said: str = "") -> None:
        self._debugger = debugger
        self._shown: dict[str, Future] = {}
        self._debugger_lock = asyncio.Lock()
        self._blame = Blame()
        self.changed: Callable[[DebugView], None] = lambda view: None
        self.view = DebugView(source=source, asked=source if said else "", answer=(said,) if said else ())
        self.began = debugger.step
        self._update_view(**self._draw_futures())

    # ---- the run ------------------------------------------------------------------------------------------------

    async def play(self) -> None:
        """The present future to its end."""
        run = self._debugger.run
        shown = STEPS_BEFORE_FIRST_DRAWING
        while not run.over:
            async with self._debugger_lock:
                run.play_to(run.played + STEPS_AT_ONCE)
                if run.played >= shown or run.over:
                    shown = 2 * run.played
                    self._update_view(**await asyncio.to_thread(self._draw_futures))
            await asyncio.sleep(0)

    def _draw_futures(self) -> dict[str, object]:
        """The futures, as far as they are played, and which one is looked at. Of a long run that takes a while."""
        for name, run in self._debugger.futures.items():
            known = self._shown.get(name)
            if known is None or known.steps != run.played or known.over != run.over:
                self._shown[name] = drawn(run)
        return {"futures": tuple(self._shown.values()), "now": self._debugger.run.name}

    def _update_view(self, **fields: object) -> None:
        self.view = replace(self.view, **fields)
        self.changed(self.view)

    def forget(self) -> None:
        """The last answer has been read."""
        if self.view.asked:
            self._update_view(**NO_ANSWER)

    # ---- lines --------------------------------------------------------------------------------------------------

    async def ask(self, line: str, step: int) -> Destination | None:
        """From where somebody stands. Returns where that leads, None: nowhere.

        Raises `UsageError`, and `EnvironmentFailed` for a file that cannot be written.
        """
        asked = lines.read(line)
        self._update_view(busy=line, ends=isinstance(asked, lines.Blame))
        try:
            async with self._debugger_lock:
                found = None
                if isinstance(asked, lines.Blame) and isinstance(self._debugger, Debugger):
                    found = await self._blame.answered(self._debugger.run.setup)
                    if found is None:
                        return None
                went, answer = await asyncio.to_thread(self._destination_and_answer, line, asked, step, found)
                self._update_view(**answer, **await asyncio.to_thread(self._draw_futures))
        except OSError as error:
            raise EnvironmentFailed(f"{error.filename}: {error.strerror}") from error
        finally:
            self._update_view(busy="")
        return went

    def end(self) -> bool:
        """Whoever asked waits no more. Returns whether that was a question that can be ended."""
        return self._blame.end()

    def _destination_and_answer(
        self, line: str, asked: lines.Asked, step: int, found: Answer | None
    ) -> tuple[Destination | None, dict[str, object]]:
        """Where it leads, and what is to be read of it. `found`: the answer, where that is known already."""
        debugger = self._debugger
        debugger.step = min(step, debugger.run.played)
        if isinstance(asked, lines.To) and asked.place.pattern is not None:
            hit = next((hit for hit in debugger.run.hits(asked.place.pattern, step) if hit.step > step), None)
            if hit is not None:
                return Destination(hit.step, hit.message), {}
        if isinstance(asked, lines.Drop | lines.DelayMessage) and asked.message:
            debugger.answer(f"to m{asked.message}")  # right before it is taken
        future = debugger.run.name
        answer = debugger.answer(line) if found is None else replace(found, future=future)
        if isinstance(asked, lines.To | lines.Move | lines.Go):
            number = asked.place.number if isinstance(asked, lines.To) and asked.place.kind == "message" else 0
            return Destination(answer.step + bool(number), number), {}
        if answer.future != future:
            return Destination(
                answer.step + isinstance(asked, lines.Drop | lines.DelayMessage), getattr(asked, "message", 0)
            ), NO_ANSWER
        text = answer.text[answer.summary_line :]
        hits = tuple([Reason(hit.step, hit.text, hit.message) for hit in answer.hits])
        said: dict[str, object] = {
            "asked": line,
            "answer": text,
            "reasons": answer.reasons if isinstance(asked, lines.Why) else hits,
        }
        return Destination(answer.step) if answer.step != step else None, said


def drawn(run: Run, held: tuple[int, ...] = (), picture: Diagram | None = None) -> Future:
    """All that is known of it, as a picture. `held`: the numbers of messages that nodes stand before; `picture`: that of the same story as
    far as it had come."""
    found = run.violation
    rows = (picture or Diagram(run.story)).rows()
    rows += tuple([DiagramRow(HELD, run.played, run.played, run.at_us(run.played), (number,)) for number in held])
    return Future(
        name=run.name,
        story=run.story,
        nodes=run.nodes,
        rows=rows,
        messages=sum([row.count for row in rows]),
        steps=run.played,
        over=run.over,
        length_us=run.at_us(run.played),
        at_us=run.at_us,
        parent=run.parent,
        began=run.began,
        deed=run.deed,
        violation="" if found is None else violation_text(found.light, found.evidence),
    )
