"""A drill as it is played: batch after batch, with the settings as somebody has left them; and what somebody does meanwhile.

Law 1: an alert fires by what is measured while a batch is at work, and never because the plan says so.
Law 2: a setting that can be changed while it is at work is changed at once, any other with the next batch.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

from msgspec.structs import replace

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.card.model import Card
from scenarios.drill.changes import changes
from scenarios.drill.deeds import Deed, command_name
from scenarios.drill.history import Rest, TakenUp
from scenarios.drill.plan import LEVELS, Batch, Plan
from scenarios.drill.scoring import Done, Log, Played, Remark, recovered_since, state_of
from scenarios.drill.seen import Change, SeenBatch
from scenarios.records.outcome import AlertFired

PACE_EVERY_S = 1.5
COMPARISON = "one unmitigated batch will run for comparison"
Tell = Callable[[str], None]
Answer = Callable[[str], None]  # hears, later, what came of something that was asked for


class Observed(Protocol):
    """What is seen of the batch that is at work, by whoever is on call."""

    def seen(self, now_ns: int = 0) -> SeenBatch: ...


class Shift:
    """`await play()` returns its log. `do` is what somebody does now; a script's deeds come by themselves.

    `by_hand`: somebody is there to say when it is over; else it is when nothing is left to be done.
    """

    by_hand = False

    def __init__(self, card: Card, plan: Plan, script: tuple[Deed, ...], scale: float, tell: Tell) -> None:
        self._card = card
        self._plan = plan
        self._script = script
        self._scale = scale
        self.listeners = [tell]
        self._may_begin = asyncio.Event()
        self._may_begin.set()
        self._quiet: dict[str, float] = {}  # an alert's measure -> its value in the last quiet batch
        self._began_s = time.monotonic()
        self._paged = asyncio.Event()
        self._over = False
        self._nothing_follows = asyncio.Event()
        self._observer: Observed
        self._now_ns = 0
        self.now: Batch | None = None  # the batch that is at work, or was the last
        self._playing = False
        self.now_began_s = 0.0
        self.pace: Callable[[], float] = lambda: (
            1.0
        )  # how far times must be stretched for this machine now; it may take a moment
        self.measuring = False  # nobody is at the desk any more: what an untouched batch does is still to be known
        self.batches: list[Played] = []
        self.seen: list[SeenBatch] = []  # of each of them, with the lines of the last one
        self.deeds: list[Done] = []
        self.alerts: list[AlertFired] = []
        self.remarks: list[Remark] = []  # an instructor's

    @property
    def at_work(self) -> SeenBatch | None:
        """What is seen so far of the batch that runs."""
        return (
            replace(self._observer.seen(self._now_ns), opened_s=self.now_began_s - self._began_s)
            if self._playing
            else None
        )

    @property
    def files(self) -> tuple[str, ...]:
        """Those that have had records: what can be pinned."""
        return tuple(dict.fromkeys(file for seen in (*self.seen, self._observer.seen()) for file in seen.files))

    @property
    def where(self) -> str:
        """Which batch one looks at, and what comes next."""
        last = (
            f"batch {self.batches[-1].number}: {state_of(self.batches[-1])}"
            if self.batches
            else "no completed batch yet"
        )
        return f"{last}; next batch running" if self._playing else last

    @property
    def status(self) -> str:
        """Report the last batch and the state of the page, for the `status` command."""
        if not self.alerts:
            return f"{self.where}; no alerts"
        acknowledged = any(done.deed.verb == "take" for done in self.deeds)
        return (
            f"{self.where}; last alert {self.alerts[-1].name}, {'acknowledged' if acknowledged else 'not acknowledged'}"
        )

    @property
    def changes(self) -> tuple[Change, ...]:
        """What was changed so far, by whoever is on call and by releases."""
        at_work = (
            (round(self.now_began_s - self._began_s, 3), self.toggles) if self._playing and self.now_began_s else None
        )
        return changes(self.batches, self.deeds, at_work)

    # ---- what each kind of drill does by itself

    @property
    def toggles(self) -> dict[str, str]:
        """As they are now, or will be in the next batch."""
        raise NotImplementedError

    async def _run(self, batch: Batch) -> Played:
        """One batch, from its beginning to its end."""
        raise NotImplementedError

    @property
    def needs_comparison(self) -> bool:
        """Whether one more batch is to be played at the end, which nobody touches."""
        return False

    async def _violations_if_untouched(self) -> int:
        """The violations of a struck batch that nobody does anything about."""
        raise NotImplementedError

    def earlier(self, batch: Played) -> SeenBatch:
        """One that is over, with all its lines. It may take a while."""
        raise NotImplementedError

    def _change_setting(self, setting: str) -> str:
        """TOGGLE=VALUE; returns when it comes into force. Raises `UsageError` for what cannot be."""
        raise NotImplementedError

    def _restart(self, name: str) -> str:
        """A process, killed first if it runs; returns for how long that holds. Raises `UsageError` where there is none now."""
        raise NotImplementedError

    def inject(self, line: str, answer: Answer) -> str:
        """An instructor's own trouble, a line of the operators' grammar: a remark once it is done. Returns when that will be. Whoever is on
        call is told nothing of it before the debrief."""
        raise NotImplementedError

    def at_rest(self) -> Rest | None:
        """What another process needs beside the log to go on with it; None: none can."""
        return None

    # ---- the whole of it

    def go_on(self, before: TakenUp) -> None:
        """From where another process had to leave it. The batch that was at work then is played again."""
        log = before.log
        self.batches = [*log.batches]
        self.deeds = [*log.deeds]
        self.alerts = [*log.alerts]
        self.remarks = [*log.remarks]
        if self.batches:
            seen = [self.earlier(batch) for batch in self.batches]
            self.seen = [*(replace(one, lines=()) for one in seen[:-1]), seen[-1]]
            self.now = self._plan.batches[self.batches[-1].number - 1]
        if self.alerts:
            self._paged.set()
        declared_s = max((done.at_s for done in log.deeds if done.deed.verb == "over"), default=0.0)
        struck = [batch for batch in self._struck if batch.ended_s <= declared_s]
        self._over = bool(struck) and struck[-1].clean
        self._quiet = dict(before.rest.quiet)
        self._began_s = time.monotonic() - log.lasted_s

    async def play(self) -> Log:
        """Until it is over, or the last batch is. A quiet day has the settings that come before the trouble."""
        async with asyncio.TaskGroup() as tasks:
            scripted = tasks.create_task(self._play_script())
            try:
                await self._play_batches(scripted)
            finally:
                scripted.cancel()
        return self.log(await self._violations_if_untouched())

    def log(self, untouched: int | None = None) -> Log:
        """What has happened so far. `untouched`: None as long as that is not measured: the worst batch stands for it."""
        worst = max((batch.violations for batch in self._struck), default=0)
        pars = LEVELS[self._plan.level].pars * self._scale
        return Log(
            self._plan,
            tuple(self.batches),
            tuple(self.deeds),
            tuple(self.alerts),
            worst if untouched is None else untouched,
            pars,
            tuple(self.remarks),
        )

    async def _play_batches(self, scripted: asyncio.Task[None]) -> None:
        beat_s = LEVELS[self._plan.level].beat_s * self._scale
        over = self.batches[-1].number if self.batches else 0
        for batch in self._plan.batches[over:]:
            began_s = time.monotonic()
            for deed in [deed for deed in self._script if deed.batch == batch.number]:
                self._do_scripted(deed)
            await self._may_begin.wait()
            if self._is_over(scripted):
                return
            await self._play_batch(batch)
            if self._is_over(scripted) or batch is self._plan.batches[-1]:
                return
            await self._wait_for_next_batch(began_s + beat_s)

    async def _wait_for_next_batch(self, until_s: float) -> None:
        """Until the next batch is due, or it is said that none is needed."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._nothing_follows.wait(), max(0.0, until_s - time.monotonic()))

    def _is_over(self, scripted: asyncio.Task[None]) -> bool:
        """Somebody said so, and it is true; or it is, and nothing is left that anybody would do."""
        return self._ended_by_word or (self._recovered and scripted.done() and not self.by_hand)

    @property
    def _recovered(self) -> bool:
        return recovered_since(self._struck) is not None

    @property
    def _ended_by_word(self) -> bool:
        return self._over and self._recovered

    @property
    def _struck(self) -> list[Played]:
        return [batch for batch in self.batches if batch.struck and not batch.strained]

    async def _play_batch(self, batch: Batch) -> None:
        """One that the machine could not play is played once more, unless it was to be the last."""
        self.now = batch
        for _ in range(2):
            self._playing = True
            played = await self._paced(batch)
            self._store_batch(played)
            self._tell(f"batch {batch.number}: {state_of(played)}")
            if not played.strained or self._ended_by_word:
                return

    async def _paced(self, batch: Batch) -> Played:
        """With a look now and then at whether this machine has time for it: else what comes of it is nobody's doing."""
        wanted: list[float] = []

        async def look() -> None:
            while True:
                await asyncio.sleep(PACE_EVERY_S)
                wanted.append(await asyncio.to_thread(self.pace))

        async with asyncio.TaskGroup() as tasks:
            looking = tasks.create_task(look())
            try:
                played = await self._run(batch)
            finally:
                looking.cancel()
        beyond = sum(scale > max(1.0, self._scale) for scale in wanted)
        return replace(played, busy=2 * beyond > len(wanted))

    def _store_batch(self, played: Played) -> None:
        """Older lines lie in the files of their batches."""
        self.seen = [
            *(replace(seen, lines=()) for seen in self.seen),
            replace(self._observer.seen(), opened_s=played.began_s),
        ]
        self.batches.append(played)
        self._playing = False

    # ---- whoever listens, and an instructor

    def _tell(self, text: str) -> None:
        for listener in self.listeners:
            listener(text)

    def remark(self, kind: str, text: str) -> None:
        """A hint is shown to whoever is on call, a note only afterwards."""
        self.remarks.append(Remark(self._now_s(), kind, text))
        if kind == "hint":
            self._tell(f"HINT  {text}")

    @property
    def held(self) -> bool:
        """The next batch waits for an instructor's word."""
        return not self._may_begin.is_set()

    def wait(self, until_told: bool) -> None:
        """Whether the next batch waits for an instructor's word."""
        if until_told:
            self._may_begin.clear()
        else:
            self._may_begin.set()

    @property
    def declared_over(self) -> bool:
        """Somebody said so when the last batch was clean; said too early, it counts for nothing."""
        return self._over

    # ---- the page

    def _page(self, alert: AlertFired) -> None:
        self.alerts.append(replace(alert, at_s=self._now_s()))
        self._tell(f"PAGE  {alert.name}: {alert.says}")
        self._paged.set()

    # ---- what somebody does

    async def _play_script(self) -> None:
        """The script's deeds, at their times after the page."""
        await self._paged.wait()
        paged_s = time.monotonic()
        for deed in self._script:
            if not deed.batch:
                await asyncio.sleep(max(0.0, paged_s + deed.at_s * self._scale - time.monotonic()))
                self._do_scripted(deed)

    def _do_scripted(self, deed: Deed) -> None:
        """Nobody is there to be asked again."""
        try:
            result = self.do(deed)
            if deed.verb == "status":
                self._tell(result)
        except UsageError as error:
            self._tell(str(error))

    def do(self, deed: Deed) -> str:
        """Perform an action and return its result, if it has one. Raise `UsageError` if it is not possible now."""
        if deed.verb == "status":
            return self.status
        if deed.verb in ("take", "hint", "over") and not self._paged.is_set():
            raise UsageError(f"{command_name(deed.verb)}: you have not been paged yet")
        effect = ""
        if deed.verb == "set":
            effect = self._change_setting(deed.what)
        elif deed.verb == "restart":
            effect = self._restart(deed.what)
        elif deed.verb == "over":
            effect = self._declared_over()
        elif deed.verb == "hint":
            deed = replace(deed, what=self._next_hint())
        elif deed.verb == "pin" and (known := self.files) and deed.what not in known:
            raise UsageError(
                f"unknown log file {deed.what!r}{did_you_mean(deed.what, known)}; choose from {', '.join(known)}"
            )
        self.deeds.append(Done(self._now_s(), deed, effect))
        self._tell(self.deeds[-1].description)
        return effect

    def _next_hint(self) -> str:
        given = sum(done.deed.verb == "hint" for done in self.deeds)
        if given == len(self._card.drill.hints):
            raise UsageError("hint: no hints left")
        return self._card.drill.hints[given]

    def _declared_over(self) -> str:
        """Too early is told, and the trouble comes back."""
        self._over = bool(self._struck) and self._struck[-1].clean
        if not self._over:
            return "rejected: the service has not recovered yet"
        if not self._recovered:
            return "pending: the next batch must also be clean"
        after = f"; {COMPARISON}" if self.needs_comparison else ""
        if self._playing:
            return f"pending: the running batch must also be clean{after}"
        self._nothing_follows.set()
        return f"incident resolved{after}"

    def _now_s(self) -> float:
        return round(time.monotonic() - self._began_s, 3)
