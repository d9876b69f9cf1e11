"""A text editor with a simulated user, who types at a steady pace and saves once all users have finished.

Runs as the processes `alice`, `bob` and `carol`.

A keystroke inserts or deletes a whole word (see `keystrokes.py`). Keystrokes become operations, which the editor's
synchronization client (`Session`) exchanges with the other editors.

With `client_buffer=off` (the bug), the editor applies remote operations at their original positions. With
`client_buffer=on` (the fix), it first transforms them against unacknowledged local edits. With `topology=p2p`, that
setting is ignored, and the editor always transforms remote operations.

Each keystroke and save is recorded in the history.

After a crash and restart, the user types only the words that are missing from the document.

Process args:
    workload: The draft and every user's keystrokes.
    begins_ms, every_ms: The time of the first word and the interval between words.
    saves_after: The editor that saves before this one, or "".

Settings:
    topology: Whether operations go through the document server ("server") or directly to the other editors ("p2p").
    edits: Where the users type: at opposite ends ("both_ends"), at the start ("one_place"), or around the same word
        ("one_word"). Carol takes part only with "one_word".

Settings that apply only with `topology=server`:
    client_buffer: Whether remote operations are transformed ("on" or "off").
    transform: The tie-break between two inserts at the same position. "naive" puts the local one first. "tp1" uses the
        server's order, so that all editors get the same text (transformation property 1).
    wait_ack: "on" shows a local edit only after the server has acknowledged it.
"""

import asyncio
from collections import deque
from typing import Any

from scenarios.incidents.convergence.ot_divergence.keystrokes import (
    Keystroke,
    build_plan,
    find_caret,
    is_applied,
    to_operation,
)
from scenarios.incidents.convergence.ot_divergence.operation import NO_OP, Operation, apply, compose, map_position
from scenarios.incidents.convergence.ot_divergence.peer_session import PeerSession
from scenarios.incidents.convergence.ot_divergence.server_session import ServerSession
from scenarios.incidents.convergence.ot_divergence.session import Session
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient

SERVER_PROCESS = "docs"


async def main(process: Process) -> None:
    server = RpcClient(process.socket_path(SERVER_PROCESS))
    session: Session = (
        ServerSession(process, server) if process.setting("topology") == "server" else PeerSession(process)
    )
    await session.open()
    typist = Typist(process, session)
    session.on_change = typist.on_remote_change
    session.on_edits_dropped = typist.requeue_unacked
    process.on_typed_text = typist.type_manual_text
    await process.wait_for_start()
    await typist.type_planned_keystrokes()
    process.on_typed_text = lambda text: process.trace("text.too_late", text=text)
    session.finish_typing()
    await session.all_edits_received.wait()
    await _save(process, session.text, server)


async def _save(process: Process, text: str, server: RpcClient) -> None:
    """Save the editor's text on the server, after the editor `saves_after` if there is one."""
    if process.args["saves_after"]:
        await server.call_until_answered("until_saved", by=process.args["saves_after"])
    index = process.history.invoke("save", {"text": text})
    response = await server.call_until_answered("save", by=process.name, text=text)
    (process.history.ok if response.status == OK else process.history.fail)(index, "save", {"status": response.status})


class _PendingKeystroke:
    """A keystroke that has not been acknowledged yet.

    Attributes:
        history_index: The index of its record in the history.
        was_echoed: Whether it was shown without waiting for the server.
    """

    def __init__(self, history_index: int, keystroke: Keystroke, typed_at_s: float) -> None:
        self.history_index = history_index
        self.keystroke = keystroke
        self.typed_at_s = typed_at_s
        self.was_echoed = True

    @property
    def history_value(self) -> dict[str, Any]:
        return {"do": self.keystroke.action, "word": self.keystroke.word}


class Typist:
    """The simulated user.

    A keystroke is first queued, until the session allows editing. It is then applied as an operation, and stays
    unacknowledged until the session confirms it. The caret is the position in the text at which words are inserted.
    """

    def __init__(self, process: Process, session: Session) -> None:
        self._process = process
        self._session = session
        self._plan = build_plan(process.args["workload"], process.name, process.setting("edits"))
        self._queued: deque[_PendingKeystroke] = deque()
        self._unacked: deque[_PendingKeystroke] = deque()
        self._inserted: list[str] = []
        self._caret: int | None = None  # None: locate it in the text before the next edit
        self._all_applied = asyncio.Event()
        self._all_applied.set()
        self._clock = asyncio.get_running_loop().time

    async def type_planned_keystrokes(self) -> None:
        """Type the planned keystrokes at a steady pace, and wait until all have been applied."""
        args = self._process.args
        before = self._session.text
        due_s = self._clock() + args["begins_ms"] / 1_000
        for keystroke in self._plan.keystrokes:
            if is_applied(keystroke, before):  # typed before a restart
                self._inserted.append(keystroke.word)
                continue
            await asyncio.sleep(due_s - self._clock())
            due_s += args["every_ms"] / 1_000
            self._queue_keystroke(keystroke)
        await self._all_applied.wait()

    def type_manual_text(self, text: str) -> None:
        """Type extra words, which the person running the incident entered with the `type` command."""
        for word in text.split():
            self._queue_keystroke(Keystroke("insert", word))

    def _queue_keystroke(self, keystroke: Keystroke) -> None:
        """Record a keystroke in the history and queue it."""
        index = self._process.history.invoke("type", {"do": keystroke.action, "word": keystroke.word})
        self._queued.append(_PendingKeystroke(index, keystroke, self._clock()))
        self._all_applied.clear()
        self._process_keystrokes()

    def requeue_unacked(self) -> None:
        """Requeue unacknowledged keystrokes, to be typed again after the document is reloaded."""
        self._queued.extendleft(reversed(self._unacked))
        self._unacked.clear()
        self._all_applied.clear()
        self._caret = None

    def on_remote_change(self, operation: Operation) -> None:
        """Adjust the caret for an operation that the session applied to the text, and continue typing."""
        self._caret = None if self._caret is None else map_position(self._caret, operation)
        self._process_keystrokes()

    def _process_keystrokes(self) -> None:
        """Record acknowledgments, apply queued keystrokes if editing is allowed, and emit the text as a trace event."""
        session = self._session
        self._record_acks()
        if self._queued and not session.is_editing_blocked:
            self._apply_queued()
            self._record_acks()  # without a server, edits are acknowledged immediately
        self._process.trace(
            "text.shown", text=session.text, revision=session.revision, pending=session.unacked_keystroke_count
        )

    def _record_acks(self) -> None:
        """Complete the history entries of the keystrokes that are no longer pending."""
        while len(self._unacked) > self._session.unacked_keystroke_count:
            word = self._unacked.popleft()
            unseen_ms = 0 if word.was_echoed else round((self._clock() - word.typed_at_s) * 1_000)
            self._process.history.ok(word.history_index, "type", {**word.history_value, "unseen_ms": unseen_ms})

    def _apply_queued(self) -> None:
        """Apply all queued keystrokes as one operation."""
        before = self._session.text
        combined = NO_OP
        words = []
        text = before
        caret = self._caret
        for word in self._queued:
            caret = find_caret(text, self._plan, self._inserted) if caret is None else caret
            operation = to_operation(word.keystroke, text, caret)
            if operation is None:
                self._process.history.fail(word.history_index, "type", word.history_value)
                continue
            text = apply(text, operation)
            combined = compose(combined, operation)
            caret = map_position(caret, operation)
            if word.keystroke.action == "insert":
                caret += len(word.keystroke.word) + 1
                self._inserted.append(word.keystroke.word)
            words.append(word)
        self._queued.clear()
        self._all_applied.set()
        if words:
            self._session.edit(combined, len(words))
        was_echoed = self._session.text != before
        for word in words:
            word.was_echoed = was_echoed
        self._unacked.extend(words)
        self._caret = caret if was_echoed else None
