"""The drill of an incident: each batch is a run of it, judged by its records.

Law 1: an alert fires by the records of the batch that runs, as they are written.
Law 2: a run that is lost costs its batch, and not the drill.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.card.model import Card, choose
from scenarios.card.view import KINDS
from scenarios.drill.deeds import Deed
from scenarios.drill.effects import served
from scenarios.drill.history import Rest, TakenUp
from scenarios.drill.observing import Observer, observed
from scenarios.drill.plan import Batch, Plan
from scenarios.drill.scoring import Played
from scenarios.drill.seen import SeenBatch
from scenarios.drill.shift import COMPARISON, Answer, Shift, Tell
from scenarios.records.outcome import Outcome
from scenarios.verdict.figures import Watch, read_record
from scenarios.watch.client import LostRun, RunSession
from scenarios.watch.messages import Answered, Clock, Judged, News, RecordLines
from scenarios.watch.request import RunOptions, RunRequest


def left_out(card: Card) -> tuple[str, ...]:
    """Of a quiet batch. Where the settings are the whole trouble, a day with the right ones has the same work as any other."""
    return ("faults",) if card.fault or card.drill.before != "cured" else ()


class IncidentShift(Shift):
    """`scale` and `backends` as for a run."""

    _observer: Observer

    def __init__(
        self,
        card: Card,
        plan: Plan,
        script: tuple[Deed, ...],
        runs: Path,
        scale: float,
        backends: Mapping[str, tuple[str, ...]],
        tell: Tell,
    ) -> None:
        super().__init__(card, plan, script, scale, tell)
        self._runs = runs
        self._backends = dict(backends)
        self._settings_changed: dict[str, str] = {}  # by whoever is on call
        self._session: RunSession | None = None
        self._watches: list[Watch] = []
        self._ended_ns = 0  # of the work of the batch that runs
        self._observer = Observer(card)
        self._awaiting_restart = set[str]()
        self._run_dir = ""  # of the last run
        self._at_work = False  # the batch has begun to work, and not ended
        self._next_injections: list[tuple[str, Answer]] = []
        self._injections: dict[
            int, tuple[str, Answer]
        ] = {}  # request -> what it asked for, and who waits to hear of it

    @property
    def toggles(self) -> dict[str, str]:
        """As they are now, or will be in the next batch."""
        return self._left_alone(self.now or self._plan.batches[0]) | self._settings_changed

    def _left_alone(self, batch: Batch) -> dict[str, str]:
        """As they are in a batch when nobody on call does anything; a quiet day may have had others."""
        calm = self._card.drill.before == "cured" and not batch.struck
        released = dict(
            release.setting.split("=", 1) for release in self._plan.releases if release.batch <= batch.number
        )
        return self._card.toggles("canonical" if calm else "broken") | released

    async def _run(self, batch: Batch) -> Played:
        settings = self._left_alone(batch) | self._settings_changed
        try:
            outcome, began_s = await self._run_and_judge(self._options(batch, settings, quiet=not batch.struck))
        except LostRun:
            return Played(
                batch.number,
                batch.struck,
                round(self.now_began_s - self._began_s, 3),
                self._now_s(),
                "ERROR",
                0,
                settings,
                self._run_dir,
            )
        files = {
            record.partition(".jsonl")[0] for evidence in outcome.violations.evidence for record in evidence.records
        }
        files |= {*self._card.drill.shown_by}
        if self._card.window is not None:  # whose fault does the harm, then
            files |= {f"{folder}/{self._card.window.process}" for folder in KINDS}
        share = await asyncio.to_thread(served, self._card, outcome) if batch.struck else 1.0
        return Played(
            batch.number,
            batch.struck,
            round(began_s - self._began_s, 3),
            self._now_s(),
            outcome.verdict,
            outcome.violations.count,
            outcome.toggles,
            outcome.run_dir,
            tuple(sorted(files)),
            share,
        )

    def _options(self, batch: Batch, toggles: Mapping[str, str], *, quiet: bool) -> RunOptions:
        settings = tuple(f"{name}={value}" for name, value in toggles.items())
        return RunOptions(
            "broken", settings, batch.seed, self._scale, self._backends, left_out(self._card) if quiet else ()
        )

    async def _run_and_judge(self, options: RunOptions, *, watched: bool = True) -> tuple[Outcome, float]:
        """Of one run, and when it began to work."""
        began_s = self.now_began_s = time.monotonic()
        self._watches, self._ended_ns, self._observer = [], 0, Observer(self._card)
        self._awaiting_restart.clear()
        session = self._session = await RunSession.open(RunRequest(self._card.slug, options, str(self._runs)))
        self._run_dir = str(session.run_dir)
        outcome: Outcome | None = None
        quiet = self.now is not None and not self.now.struck
        try:
            async for batch in session.news():
                for news in batch:
                    if isinstance(news, Judged):
                        outcome = news.outcome
                    elif watched:
                        self._handle_news(news, quiet=quiet)
            if watched:
                self._sum_up(quiet=quiet)
        finally:
            self._session = None
            await session.close()
        assert outcome is not None, "a run without a verdict is a `LostRun`"
        return outcome, began_s

    @property
    def needs_comparison(self) -> bool:
        """Somebody has changed something before the end of the first struck batch: it does not tell what doing nothing brings."""
        if not (struck := self._struck):
            return False
        untouched = self._left_alone(next(batch for batch in self._plan.batches if batch.struck))
        changed_early = any(done.deed.verb == "set" and done.at_s < struck[0].ended_s for done in self.deeds)
        return changed_early or struck[0].toggles != untouched

    async def _violations_if_untouched(self) -> int:
        """The violations of a struck batch that nobody does anything about: the first one, if that is so, or one that is played for it."""
        if not self._struck:
            return 0
        first = next(batch for batch in self._plan.batches if batch.struck)
        if not self.needs_comparison:
            return self._struck[0].violations
        self.measuring = True
        self._tell(f"drill finished; {COMPARISON}")
        try:
            outcome, _ = await self._run_and_judge(
                self._options(first, self._left_alone(first), quiet=False), watched=False
            )
        except LostRun:
            return max(batch.violations for batch in self._struck)
        return outcome.violations.count

    def at_rest(self) -> Rest | None:
        """Not with somebody's own servers: their addresses may hold a password, and are written nowhere."""
        return Rest(self._scale, self._quiet) if self.by_hand and not self._backends else None

    def go_on(self, before: TakenUp) -> None:
        super().go_on(before)
        self._settings_changed = dict(
            done.deed.what.split("=", 1) for done in before.log.deeds if done.deed.verb == "set"
        )

    def earlier(self, batch: Played) -> SeenBatch:
        return replace(observed(Path(batch.run_dir), self._card), opened_s=batch.began_s)

    # ---- the page

    def _handle_news(self, news: News, *, quiet: bool) -> None:
        """What is told of the batch's records; the page comes from nothing else."""
        if isinstance(news, Answered) and news.request in self._injections:
            injected, answer = self._injections.pop(news.request)
            answer(f"injected: {news.text}" if news.ok else f"failed: {news.text}")
            if news.ok:
                self.remark("inject", injected)
        if isinstance(news, Clock):
            self._now_ns = news.mono_ns
        elif isinstance(news, RecordLines):
            self._observer.take(news)
            if news.file == "supervisor.jsonl":
                self._start_again(news)
        if isinstance(news, Clock) and not quiet:
            self._check_alerts(news.mono_ns)
        elif isinstance(news, RecordLines) and news.file == "phases.jsonl":
            for line in news.lines:
                self._phase(line["phase"], line["mono_ns"])
        elif isinstance(news, RecordLines) and news.file.partition("/")[0] in KINDS:
            folder, _, name = news.file.partition("/")
            for line in news.lines:
                said = read_record(folder, name.removesuffix(".jsonl"), line)
                for watch in self._watches:
                    watch.take(said)

    def _phase(self, phase: str, at_ns: int) -> None:
        """Alerts are about the work, and not about its beginning and end."""
        self._at_work = phase == "running"
        if phase == "running":
            while self._next_injections:
                self.inject(*self._next_injections.pop(0))
            alerts = self._card.drill.alert
            self._watches = [Watch(one, at_ns, self._scale, one.baseline(self._quiet)) for one in alerts]
        elif phase == "ending":
            self._ended_ns = at_ns

    def _sum_up(self, *, quiet: bool) -> None:
        """Once everything was told: the last record of a process may be told after the end of the work."""
        if quiet:
            figures = ((watch.alert.measure, watch.figure(self._ended_ns)) for watch in self._watches)
            self._quiet = {measure: figure for measure, figure in figures if figure is not None}
        elif self._ended_ns:
            self._check_alerts(self._ended_ns, over=True)

    def _check_alerts(self, now_ns: int, *, over: bool = False) -> None:
        """Not beyond the end of the work: then everything is silent. `over`: everything was told."""
        for watch in self._watches:
            alert = watch.look(min(now_ns, self._ended_ns or now_ns), over=over)
            if alert is not None:
                self._page(alert)

    def _change_setting(self, setting: str) -> str:
        """Raises `UsageError` for what does not go together with the other settings."""
        name, _, value = setting.partition("=")
        for batch in (self._plan.batches[0], self._plan.batches[-1]):
            settings = self._left_alone(batch) | self._settings_changed | {name: value}
            choose(self._card, "broken", (f"{other}={now}" for other, now in settings.items()))
        self._settings_changed[name] = value
        hot = next(toggle.hot for toggle in self._card.toggle if toggle.name == name)
        if hot and self._session is not None:
            self._session.ask(f"set {name} {value}")
            return "applied immediately"
        return "applies from the next batch"

    def _restart(self, name: str) -> str:
        """Who still runs ends first. Raises `UsageError` between two batches."""
        if self._session is None or name not in (
            states := {one.name: one.up for one in self._observer.seen().processes}
        ):
            raise UsageError(
                f"cannot restart {name}: the process exists only while a batch is running; try again in the next batch"
            )
        if states[name]:
            self._session.ask(f"crash {name}")
            self._awaiting_restart.add(name)
        else:
            self._session.ask(f"restart {name}")
        return "this batch only"

    def inject(self, line: str, answer: Answer) -> str:
        if self._session is None or not self._at_work:
            self._next_injections.append((line, answer))
            return f"queued for the next batch: {line}"
        self._injections[self._session.ask(line)] = line, answer
        return f"injecting: {line}"

    def _start_again(self, told: RecordLines) -> None:
        """Who was to be restarted, and has ended."""
        for line in told.lines:
            if (
                line.get("event") == "exited"
                and line.get("process") in self._awaiting_restart
                and self._session is not None
            ):
                self._awaiting_restart.discard(line["process"])
                self._session.ask(f"restart {line['process']}")
