"""One person at an editor: writes at a steady pace, leaves, and saves what the editor shows once everybody has left.

Law 1: whoever opens a text that has some of his words already, because his editor was killed, writes those that it does not have.

Args: `workload`, `every_ms` (between two words), `begins_ms`, `saves_after` (whom he lets save first; "" for nobody).
Toggles: `topology`, `client_buffer`, `transform`, `wait_ack`, `edits`.
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any

from scenarios.convergence.ot_divergence.by_peers import PeerSession
from scenarios.convergence.ot_divergence.by_server import ServerSession
from scenarios.convergence.ot_divergence.keystrokes import Keystroke, caret_in, is_done, operation_of, plan
from scenarios.convergence.ot_divergence.operation import NOTHING, Operation, apply, compose, moved
from scenarios.convergence.ot_divergence.session import Session
from scenarios.kit.calls import OK, Caller
from scenarios.kit.process import Process

SERVER = "docs"


async def main(process: Process) -> None:
    docs = Caller(process.socket_of(SERVER))
    session: Session = ServerSession(process, docs) if process.toggle("topology") == "server" else PeerSession(process)
    await session.open()
    typist = Typist(process, session)
    session.changed = typist.follow
    session.dropped = typist.take_back
    process.obey_keyboard = typist.type_text
    await process.go()
    await typist.type_all()
    process.obey_keyboard = lambda text: process.trace("text.too_late", text=text)
    session.leave()
    await session.settled.wait()
    await _save(process, session.text, docs)


async def _save(process: Process, text: str, docs: Caller) -> None:
    if process.args["saves_after"]:
        await docs.call_until_answered("until_saved", by=process.args["saves_after"])
    index = process.history.invoke("save", {"text": text})
    answer = await docs.call_until_answered("save", by=process.name, text=text)
    (process.history.ok if answer.status == OK else process.history.fail)(index, "save", {"status": answer.status})


class _Word:
    """A keystroke of the history's `index`. `seen`: its author has it before him since he typed it."""

    def __init__(self, index: int, keystroke: Keystroke, typed_s: float) -> None:
        self.index = index
        self.keystroke = keystroke
        self.typed_s = typed_s
        self.seen = True

    @property
    def value(self) -> dict[str, Any]:
        return {"do": self.keystroke.do, "word": self.keystroke.word}


class Typist:
    """What was typed and is not in the text yet, and what is in it and not confirmed."""

    def __init__(self, process: Process, session: Session) -> None:
        self._process = process
        self._session = session
        self._plan = plan(process.args["workload"], process.name, process.toggle("edits"))
        self._typed: deque[_Word] = deque()
        self._written: deque[_Word] = deque()
        self._inserted: list[str] = []
        self._caret: int | None = None  # to be looked for
        self._all_written = asyncio.Event()
        self._all_written.set()
        self._clock = asyncio.get_running_loop().time

    async def type_all(self) -> None:
        args = self._process.args
        before = self._session.text
        due_s = self._clock() + args["begins_ms"] / 1_000
        for keystroke in self._plan.keystrokes:
            if is_done(keystroke, before):  # law 1
                self._inserted.append(keystroke.word)
                continue
            await asyncio.sleep(due_s - self._clock())
            due_s += args["every_ms"] / 1_000
            self.type(keystroke)
        await self._all_written.wait()

    def type_text(self, text: str) -> None:
        """Of somebody else at the same keyboard."""
        for word in text.split():
            self.type(Keystroke("insert", word))

    def type(self, keystroke: Keystroke) -> None:
        index = self._process.history.invoke("type", {"do": keystroke.do, "word": keystroke.word})
        self._typed.append(_Word(index, keystroke, self._clock()))
        self._all_written.clear()
        self._look()

    def take_back(self) -> None:
        """What was written and will never be confirmed is to be typed again, in a text that will be another one."""
        self._typed.extendleft(reversed(self._written))
        self._written.clear()
        self._all_written.clear()
        self._caret = None

    def follow(self, operation: Operation) -> None:
        """Somebody else, or the server, did that to the text."""
        self._caret = None if self._caret is None else moved(self._caret, operation)
        self._look()

    def _look(self) -> None:
        session = self._session
        self._confirm()
        if self._typed and not session.is_locked:
            self._write()
            self._confirm()  # where there is no server, at once
        self._process.trace("text.shown", text=session.text, revision=session.revision, pending=session.pending)

    def _confirm(self) -> None:
        while len(self._written) > self._session.pending:
            word = self._written.popleft()
            unseen_ms = 0 if word.seen else round((self._clock() - word.typed_s) * 1_000)
            self._process.history.ok(word.index, "type", {**word.value, "unseen_ms": unseen_ms})

    def _write(self) -> None:
        """All that was typed, as one operation."""
        before = self._session.text
        whole = NOTHING
        words = []
        text = before
        caret = self._caret
        for word in self._typed:
            caret = caret_in(text, self._plan, self._inserted) if caret is None else caret
            operation = operation_of(word.keystroke, text, caret)
            if operation is None:
                self._process.history.fail(word.index, "type", word.value)
                continue
            text = apply(text, operation)
            whole = compose(whole, operation)
            caret = moved(caret, operation)
            if word.keystroke.do == "insert":
                caret += len(word.keystroke.word) + 1
                self._inserted.append(word.keystroke.word)
            words.append(word)
        self._typed.clear()
        self._all_written.set()
        if words:
            self._session.edit(whole, len(words))
        is_seen = self._session.text != before
        for word in words:
            word.seen = is_seen
        self._written.extend(words)
        self._caret = caret if is_seen else None
