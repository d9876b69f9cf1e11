"""The incident_runs before real runs: a pair at once, one after the other, touched, called off; and what is said when it cannot be."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import Entry, entry, load
from scenarios.verdict.judging import judge, seal
from scenarios.watch.messages import GO, Judged, News, Opened
from scenarios.watch.request import RunRequest
from scenarios.watch.run_view import RunView
from tests.scenarios.run_dirs import stale_lock_run
from tests.tui.golden.kept_runs import kept
from tui.modes.incidents import runs as runs_module
from tui.modes.incidents.runs import ENDED, IncidentRuns, Settings, card_of
from tui.modes.incidents.view import IncidentView

SLUG = "stale-lock-holder"


class House:
    """A incident_runs, what it said, and a bell for each change of its view."""

    def __init__(self, runs: Path, **settings: object) -> None:
        self.said: list[tuple[str, bool]] = []
        self.views: list[IncidentView] = []
        self._bell = asyncio.Event()
        self.incident_runs = IncidentRuns(
            runs, self._first_changed_file, lambda text, bad: self.said.append((text, bad)), Settings(**settings)
        )  # type: ignore[arg-type]

    def _first_changed_file(self, view: IncidentView) -> None:
        self.views.append(view)
        self._bell.set()

    async def until(self, wanted: Callable[[IncidentView], object]) -> None:
        while not wanted(self.incident_runs.view):
            self._bell.clear()
            await self._bell.wait()

    def run(self, side: str) -> RunView:
        return self.incident_runs.view.runs[side]


async def opened(runs: Path, **settings: object) -> House:
    house = House(runs, **settings)
    await house.incident_runs.load()
    await house.incident_runs.look(SLUG)
    return house


async def test_the_list_is_all_that_was_reported(tmp_path: Path) -> None:
    house = await opened(tmp_path)
    assert len(house.incident_runs.view.listed) == 24
    card = house.incident_runs.view.card
    assert card is not None
    assert card.slug == SLUG
    assert [toggle.name for toggle in card.toggles if toggle.hot] == ["fencing"]
    assert {key for key, _, _ in card.parts} >= {"summary", "report", "patterns", "canonical", "faults", "lesson"}
    assert house.incident_runs.view.runs == {}


async def test_before_the_first_run_here_it_is_known_how_long_it_takes(tmp_path: Path) -> None:
    """From the card, at the pace that was asked for."""
    usual_s = load(SLUG).card.scenario.usual_s
    view = (await opened(tmp_path, scale=2.0)).incident_runs.view
    assert view.untried
    assert view.expected_s == {"broken": 2 * usual_s[0], "canonical": 2 * usual_s[1]}
    assert view.expected_both_s > 2 * max(usual_s)


async def test_what_is_not_built_is_shown_and_not_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bare = Entry(entry(SLUG).row, None)
    assert not card_of(bare).built
    house = await opened(tmp_path)
    monkeypatch.setattr(runs_module, "entry", lambda slug: bare)
    with pytest.raises(UsageError, match="not implemented"):
        await house.incident_runs.run(SLUG, ("broken",))


async def test_what_nothing_runs_on_cannot_be_asked(tmp_path: Path) -> None:
    house = await opened(tmp_path)
    with pytest.raises(UsageError, match="no broken run is in progress"):
        house.incident_runs.ask(SLUG, "broken", "pause w1")
    house.incident_runs.view = replace(house.incident_runs.view, waiting=("broken",))
    with pytest.raises(UsageError, match="the broken run is still starting"):
        house.incident_runs.ask(SLUG, "broken", "pause w1")


async def test_a_choice_that_makes_no_sense_is_refused(tmp_path: Path) -> None:
    house = await opened(tmp_path)
    house.incident_runs.choose(SLUG, "broken", "ttl_ms", "500")
    assert house.incident_runs.view.settings("broken")["ttl_ms"] == "500"
    with pytest.raises(UsageError, match="expected one of"):
        house.incident_runs.choose(SLUG, "broken", "ttl_ms", "1")
    assert house.incident_runs.view.chosen == {"broken": {"ttl_ms": "500"}}


async def test_a_setting_that_was_tried_alone_is_not_taken_along_when_both_sides_run_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Kept)
    house = await opened(tmp_path)
    runs = house.incident_runs
    runs.choose(SLUG, "broken", "fencing", "off")
    await runs.run(SLUG, ("broken",))
    await runs.run(SLUG, ("broken",))
    with monkeypatch.context() as calm:
        calm.setattr(
            runs_module, "holds", lambda *_: False
        )  # no fault of the card would land: nothing runs, and nothing is forgotten
        with pytest.raises(UsageError, match="no fault to inject"):
            await runs.run(SLUG, ("broken",), by_hand=True)
    assert runs.view.chosen == {"broken": {"fencing": "off"}}
    runs.choose(SLUG, "broken", "ttl_ms", "500")  # and this one was not tried
    await runs.run(SLUG, ("broken", "canonical"))
    assert runs.view.chosen == {"broken": {"fencing": "off", "ttl_ms": "500"}}
    runs.choose(SLUG, "broken", "ttl_ms", "1000")
    await runs.run(SLUG, ("broken", "canonical"))
    assert runs.view.chosen == {}


class Kept:
    """A seat at the broken run that was kept: it tells all of it, or all but the verdict."""

    judged = True

    @classmethod
    async def open(cls, request: object) -> Kept:
        return cls()

    async def news(self) -> AsyncIterator[tuple[News, ...]]:
        yield tuple(one for one in kept().news["broken"] if self.judged or not isinstance(one, Judged))

    async def close(self) -> None:
        """Nothing is behind it."""


def requests(monkeypatch: pytest.MonkeyPatch, seat: type[Kept] = Kept) -> list[RunRequest]:
    """What is asked of the runs that begin from now on; each is told by a `seat`."""
    asked: list[RunRequest] = []

    class Noting(seat):  # type: ignore[misc, valid-type]
        @classmethod
        async def open(cls, request: object) -> Kept:
            assert isinstance(request, RunRequest)
            asked.append(request)
            return cls()

    monkeypatch.setattr(runs_module, "RunSession", Noting)
    return asked


@pytest.mark.parametrize("judged", [True, False])
async def test_what_this_session_ran_is_told_from_what_lay_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, judged: bool
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Kept)
    monkeypatch.setattr(Kept, "judged", judged)
    old = stale_lock_run(tmp_path / f"20250101-000000.000-{SLUG}-canonical", [])
    seal(old, judge(load(SLUG), old, 1.0))
    house = await opened(tmp_path)
    assert house.incident_runs.view.earlier("canonical")
    await house.incident_runs.run(SLUG, ("broken",))
    assert [side for side in ("broken", "canonical") if house.incident_runs.view.earlier(side)] == ["canonical"]
    assert house.incident_runs.newest == {(SLUG, "broken"): house.run("broken")}
    assert (house.run("broken").outcome is not None) == judged
    assert house.run("broken").lost == ("" if judged else ENDED)


async def test_a_side_that_is_run_after_the_other_has_its_seed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """So b and c can be compared like v, and after t only the setting is another one."""
    asked = requests(monkeypatch)
    house = await opened(tmp_path)
    await house.incident_runs.run(SLUG, ("broken",))
    first = house.run("broken").opened
    assert first is not None
    await house.incident_runs.run(SLUG, ("canonical",))
    assert asked[-1].options.seed == first.seed


async def test_what_runs_stays_with_its_incident_while_another_one_is_looked_at(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    house = await opened(tmp_path, scale=1.0)
    runs = house.incident_runs
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(runs.run(SLUG, ("broken",), waits=True))
        await house.until(lambda view: view.going)
        await runs.look("lock-leak-crash")
        assert (runs.view.slug, runs.view.going, runs.view.runs) == ("lock-leak-crash", (), {})
        assert runs.view.running is not None
        assert runs.view.running.slug == SLUG
        with pytest.raises(UsageError, match="stale-lock-holder is still running"):
            await runs.run("lock-leak-crash", ("broken",))
        with pytest.raises(UsageError, match="no broken run is in progress"):
            runs.ask("lock-leak-crash", "broken", "pause w1")
        runs.go("broken")
        Waiting.up.set()
        await house.until(lambda view: view.running is None)
        assert runs.view.runs == {}
    runs.turn_to(SLUG)
    assert house.run("broken").outcome is not None


class Waiting(Kept):
    """A run that takes until `up` to be there, and then says nothing until it is told to go or left."""

    up = asyncio.Event()

    def __init__(self) -> None:
        self.asked: list[str] = []
        self._over = asyncio.Event()

    @classmethod
    async def open(cls, request: object) -> Kept:
        await cls.up.wait()
        return cls()

    def ask(self, text: str) -> int:
        self.asked.append(text)
        self._over.set()
        return len(self.asked)

    async def news(self) -> AsyncIterator[tuple[News, ...]]:
        await self._over.wait()
        if self.asked == [GO]:
            yield tuple(kept().news["broken"])

    async def close(self) -> None:
        self._over.set()


async def test_a_run_that_waits_can_be_told_to_go_before_it_is_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    house = await opened(tmp_path, scale=1.0)
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(house.incident_runs.run(SLUG, ("broken",), waits=True))
        await house.until(lambda view: view.going)
        house.incident_runs.go("broken")
        Waiting.up.set()
    assert house.run("broken").outcome is not None


async def test_a_run_that_is_ended_while_it_is_being_started_does_not_go_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    house = await opened(tmp_path, scale=1.0)
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(house.incident_runs.run(SLUG, ("broken",), waits=True))
        await house.until(lambda view: view.going)
        await house.incident_runs.end()
        Waiting.up.set()
    assert house.run("broken").lost == ENDED
    assert house.incident_runs.view.going == ()


@pytest.mark.processes
@pytest.mark.timeout(120)
async def test_a_pair_runs_at_once_under_one_seed_and_stands_beside_each_other(tmp_path: Path) -> None:
    house = await opened(tmp_path)
    await house.incident_runs.run(SLUG, ("broken", "canonical"))
    outcomes = [house.run(side).outcome for side in ("broken", "canonical")]
    assert [outcome.verdict for outcome in outcomes if outcome] == ["FAIL", "PASS"]
    assert len({outcome.seed for outcome in outcomes if outcome}) == 1
    assert any(len(view.going) == 2 for view in house.views)
    assert house.incident_runs.view.going == ()
    assert next(line for line in house.incident_runs.view.listed if line.slug == SLUG).last == {
        "broken": "FAIL",
        "canonical": "PASS",
    }
    raw = house.incident_runs.raw("broken", 0)
    assert len(raw) == 2
    assert all('"kind":"charged"' in line for _, line in raw)
    # Whoever opens the dashboard next finds them again.
    again = await opened(tmp_path)
    assert again.run("broken").outcome == house.run("broken").outcome
    assert again.incident_runs.view.runs.keys() == {"broken", "canonical"}


@pytest.mark.processes
@pytest.mark.timeout(120)
async def test_runs_with_tight_timers_follow_one_another(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    found = entry(SLUG)
    assert found.card is not None
    alone = replace(found.card, scenario=replace(found.card.scenario, alone=True))
    monkeypatch.setattr(runs_module, "entry", lambda slug: Entry(found.row, alone))
    house = await opened(tmp_path)
    await house.incident_runs.run(SLUG, ("broken", "canonical"))
    assert {view.going for view in house.views} == {(), ("broken",), ("canonical",)}
    assert any(view.going == ("broken",) and view.waiting == ("canonical",) for view in house.views)
    assert [house.run(side).outcome.verdict for side in ("broken", "canonical")] == ["FAIL", "PASS"]  # type: ignore[union-attr]


@pytest.mark.processes
@pytest.mark.timeout(120)
async def test_a_run_is_touched_and_ended(tmp_path: Path) -> None:
    house = await opened(tmp_path)
    async with asyncio.TaskGroup() as tasks:
        playing = tasks.create_task(house.incident_runs.run(SLUG, ("broken",)))
        await house.until(lambda view: "broken" in view.runs and view.runs["broken"].went_ns)
        with pytest.raises(UsageError, match="a run is in progress"):
            await house.incident_runs.run(SLUG, ("canonical",))
        house.incident_runs.ask(SLUG, "broken", "set fencing on")
        await house.until(lambda view: view.runs["broken"].toggles["fencing"] == "on")
        await house.incident_runs.end()
        await playing
    assert ("fencing set to on", False) in house.said
    assert house.run("broken").outcome is None
    assert house.run("broken").lost == "it was stopped early"
    assert house.incident_runs.view.settings("broken")["fencing"] == "off"  # for the next run


@pytest.mark.processes
@pytest.mark.timeout(120)
async def test_a_run_that_cannot_begin_is_said(tmp_path: Path) -> None:
    house = await opened(tmp_path, backends={"redis": ("redis://127.0.0.1:1/0", "redis://127.0.0.1:2/0")})
    await house.incident_runs.run(SLUG, ("broken",))
    assert house.run("broken").lost
    assert any(bad and "--backend redis" in text for text, bad in house.said)


async def test_where_nothing_strikes_there_is_nothing_to_decide(tmp_path: Path) -> None:
    house = await opened(tmp_path, scale=1.0)
    with pytest.raises(UsageError, match="no fault to inject"):
        await house.incident_runs.run("bloom-skips-urls", ("broken",), by_hand=True)


@pytest.mark.parametrize(
    ("answers", "again"),
    [(("as it happened",), None), (("nothing",), None), (("pause w1 3s",), ("pause w1 3s",)), ((), None)],
)
async def test_both_sides_get_what_was_decided_by_hand(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, answers: tuple[str, ...], again: tuple[str, ...] | None
) -> None:
    begun = requests(monkeypatch)
    house = await opened(tmp_path, scale=1.0)
    runs = house.incident_runs
    runs.know(replace(runs.view, runs={"broken": RunView(answers=answers)}))
    await runs.run(SLUG, ("broken", "canonical"))
    assert [(request.options.answers, request.options.by_hand) for request in begun] == [(again, again is not None)] * 2


async def test_whoever_runs_an_incident_again_that_ran_out_of_time_gets_more_of_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class RunsOut(Kept):
        """Its time is over before its work is done."""

        async def news(self) -> AsyncIterator[tuple[News, ...]]:
            async for batch in super().news():
                yield tuple(self._late(one) for one in batch)

        def _late(self, one: News) -> News:
            if isinstance(one, Judged):
                return replace(one, outcome=replace(one.outcome, verdict="VACUOUS"))
            return replace(one, duration_s=1.0) if isinstance(one, Opened) else one

    begun = requests(monkeypatch, RunsOut)
    monkeypatch.setattr(runs_module, "scale_here", lambda _: 1)
    house = await opened(tmp_path, scale=None)
    for _ in range(2):
        await house.incident_runs.run(SLUG, ("broken",))
    assert [request.options.scale for request in begun] == [1.0, 2.0]
