"""`IncidentRuns` with real and fake runners: scheduling, commands, cancellation and errors."""

import asyncio
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.catalog import CatalogEntry, find_entry, load_incident
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from scenarios.watch.messages import START_WORKLOAD, RunDescription, RunFinished, RunUpdate
from scenarios.watch.request import RunRequest
from scenarios.watch.run_view import RunView
from tests.scenarios.run_dirs import stale_lock_run
from tests.tui.golden.recorded_runs import load_recorded_runs
from tui.modes.incidents import runs as runs_module
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.runs import STOPPED_EARLY_REASON, IncidentRuns, RunDefaults
from tui.modes.incidents.setting_values import editable_values
from tui.modes.incidents.view import IncidentView

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"


class Harness:
    """An `IncidentRuns` with its notifications, and an event that is set on every view change."""

    def __init__(self, runs: Path, **settings: object) -> None:
        self.said: list[tuple[str, bool]] = []
        self.views: list[IncidentView] = []
        self._view_changed = asyncio.Event()
        self.incident_runs = IncidentRuns(
            runs, self._on_view_changed, lambda text, bad: self.said.append((text, bad)), RunDefaults(**settings)
        )  # type: ignore[arg-type]

    def _on_view_changed(self, view: IncidentView) -> None:
        self.views.append(view)
        self._view_changed.set()

    async def until(self, wanted: Callable[[IncidentView], object]) -> None:
        while not wanted(self.incident_runs.view):
            self._view_changed.clear()
            await self._view_changed.wait()

    def run(self, side: str) -> RunView:
        return self.incident_runs.view.runs[side]


async def opened(runs: Path, **settings: object) -> Harness:
    harness = Harness(runs, **settings)
    await harness.incident_runs.load_catalog()
    await harness.incident_runs.select_and_load(SLUG)
    return harness


async def test_catalog_lists_all_reported_incidents(tmp_path: Path) -> None:
    harness = await opened(tmp_path)
    assert len(harness.incident_runs.view.catalog) == 24
    card = harness.incident_runs.view.incident
    assert card is not None
    assert card.slug == SLUG
    assert [toggle.name for toggle in card.settings if toggle.is_live] == ["fencing"]
    assert {key for key, _, _ in card.sections} >= {"summary", "report", "patterns", "canonical", "faults", "lesson"}
    assert harness.incident_runs.view.runs == {}


async def test_expected_duration_is_known_before_the_first_run(tmp_path: Path) -> None:
    """The estimate comes from the spec, at the requested scale."""
    usual_s = load_incident(SLUG).spec.scenario.typical_durations_s
    view = (await opened(tmp_path, scale=2.0)).incident_runs.view
    assert view.has_no_runs
    assert view.expected_duration_s == {"broken": 2 * usual_s[0], "canonical": 2 * usual_s[1]}
    assert view.expected_total_s > 2 * max(usual_s)


async def test_unimplemented_incident_is_listed_but_not_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bare = CatalogEntry(find_entry(SLUG).row, None)
    assert not build_incident_details(bare).implemented
    harness = await opened(tmp_path)
    monkeypatch.setattr(runs_module, "find_entry", lambda slug: bare)
    with pytest.raises(UsageError, match="not implemented"):
        await harness.incident_runs.run(SLUG, ("broken",))


async def test_command_without_a_run_is_rejected(tmp_path: Path) -> None:
    harness = await opened(tmp_path)
    with pytest.raises(UsageError, match="no broken run is in progress"):
        harness.incident_runs.send_command(SLUG, "broken", "pause w1")
    harness.incident_runs.view = replace(harness.incident_runs.view, queued_variants=("broken",))
    with pytest.raises(UsageError, match="the broken run is still starting"):
        harness.incident_runs.send_command(SLUG, "broken", "pause w1")


async def test_invalid_setting_is_rejected(tmp_path: Path) -> None:
    harness = await opened(tmp_path)
    harness.incident_runs.override_setting(SLUG, "broken", "ttl_ms", "500")
    assert editable_values(harness.incident_runs.view, "broken")["ttl_ms"] == "500"
    with pytest.raises(UsageError, match="expected one of"):
        harness.incident_runs.override_setting(SLUG, "broken", "ttl_ms", "1")
    assert harness.incident_runs.view.overrides == {"broken": {"ttl_ms": "500"}}


async def test_tried_setting_is_reset_when_both_sides_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Kept)
    harness = await opened(tmp_path)
    runs = harness.incident_runs
    runs.override_setting(SLUG, "broken", "fencing", "off")
    await runs.run(SLUG, ("broken",))
    await runs.run(SLUG, ("broken",))
    with monkeypatch.context() as calm:
        calm.setattr(
            runs_module, "condition_holds", lambda *_: False
        )  # no fault would be injected, so nothing runs or is reset
        with pytest.raises(UsageError, match="no faults to inject"):
            await runs.run(SLUG, ("broken",), manual=True)
    assert runs.view.overrides == {"broken": {"fencing": "off"}}
    runs.override_setting(SLUG, "broken", "ttl_ms", "500")  # not tried yet
    await runs.run(SLUG, ("broken", "canonical"))
    assert runs.view.overrides == {"broken": {"fencing": "off", "ttl_ms": "500"}}
    runs.override_setting(SLUG, "broken", "ttl_ms", "1000")
    await runs.run(SLUG, ("broken", "canonical"))
    assert runs.view.overrides == {}


class Kept:
    """A fake session that replays the recorded broken run, with or without its verdict."""

    judged = True

    @classmethod
    async def open(cls, request: object) -> Kept:
        return cls()

    async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
        yield tuple(
            one for one in load_recorded_runs().news["broken"] if self.judged or not isinstance(one, RunFinished)
        )

    async def close(self) -> None:
        """Do nothing: there is no runner process."""


def requests(monkeypatch: pytest.MonkeyPatch, session: type[Kept] = Kept) -> list[RunRequest]:
    """Replace run sessions with `session`, and return the list that collects their requests."""
    asked: list[RunRequest] = []

    class Noting(session):  # type: ignore[misc, valid-type]
        @classmethod
        async def open(cls, request: object) -> Kept:
            assert isinstance(request, RunRequest)
            asked.append(request)
            return cls()

    monkeypatch.setattr(runs_module, "RunSession", Noting)
    return asked


@pytest.mark.parametrize("judged", [True, False])
async def test_session_runs_are_distinguished_from_stored_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, judged: bool
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Kept)
    monkeypatch.setattr(Kept, "judged", judged)
    old = stale_lock_run(tmp_path / f"20250101-000000.000-{SLUG}-canonical", [])
    write_verdict(old, compute_verdict(load_incident(SLUG), old, 1.0))
    harness = await opened(tmp_path)
    assert harness.incident_runs.view.is_from_earlier_session("canonical")
    await harness.incident_runs.run(SLUG, ("broken",))
    assert [side for side in ("broken", "canonical") if harness.incident_runs.view.is_from_earlier_session(side)] == [
        "canonical"
    ]
    assert harness.incident_runs.latest_runs == {(SLUG, "broken"): harness.run("broken")}
    assert (harness.run("broken").outcome is not None) == judged
    assert harness.run("broken").lost_reason == ("" if judged else STOPPED_EARLY_REASON)


async def test_second_side_reuses_the_seed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """This keeps runs started with b and c comparable, also after a setting is changed."""
    asked = requests(monkeypatch)
    harness = await opened(tmp_path)
    await harness.incident_runs.run(SLUG, ("broken",))
    first = harness.run("broken").description
    assert first is not None
    await harness.incident_runs.run(SLUG, ("canonical",))
    assert asked[-1].options.seed == first.seed


async def test_run_stays_with_its_incident_when_another_is_selected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    harness = await opened(tmp_path, scale=1.0)
    runs = harness.incident_runs
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(runs.run(SLUG, ("broken",), for_demo=True))
        await harness.until(lambda view: view.running_variants)
        await runs.select_and_load("lock-leak-crash")
        assert (runs.view.slug, runs.view.running_variants, runs.view.runs) == ("lock-leak-crash", (), {})
        assert runs.view.running_view is not None
        assert runs.view.running_view.slug == SLUG
        with pytest.raises(UsageError, match="stale-lock-holder is still running"):
            await runs.run("lock-leak-crash", ("broken",))
        with pytest.raises(UsageError, match="no broken run is in progress"):
            runs.send_command("lock-leak-crash", "broken", "pause w1")
        runs.start_workload("broken")
        Waiting.up.set()
        await harness.until(lambda view: view.running_view is None)
        assert runs.view.runs == {}
    runs.select(SLUG)
    assert harness.run("broken").outcome is not None


class Waiting(Kept):
    """A fake session that opens once `up` is set, then stays silent until it is released or closed."""

    up = asyncio.Event()

    def __init__(self) -> None:
        self.asked: list[str] = []
        self._over = asyncio.Event()

    @classmethod
    async def open(cls, request: object) -> Kept:
        await cls.up.wait()
        return cls()

    def submit(self, text: str) -> int:
        self.asked.append(text)
        self._over.set()
        return len(self.asked)

    async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
        await self._over.wait()
        if self.asked == [START_WORKLOAD]:
            yield tuple(load_recorded_runs().news["broken"])

    async def close(self) -> None:
        self._over.set()


async def test_waiting_run_can_be_released_before_it_is_ready(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    harness = await opened(tmp_path, scale=1.0)
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(harness.incident_runs.run(SLUG, ("broken",), for_demo=True))
        await harness.until(lambda view: view.running_variants)
        harness.incident_runs.start_workload("broken")
        Waiting.up.set()
    assert harness.run("broken").outcome is not None


async def test_waiting_run_can_be_released_once_it_is_ready(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    Waiting.up.set()  # the session opens without suspending, so it exists as soon as the side is running
    harness = await opened(tmp_path, scale=1.0)
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(harness.incident_runs.run(SLUG, ("broken",), for_demo=True))
        await harness.until(lambda view: view.running_variants)
        harness.incident_runs.start_workload("broken")
    assert harness.run("broken").outcome is not None


async def test_run_stopped_during_startup_does_not_continue(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runs_module, "RunSession", Waiting)
    monkeypatch.setattr(Waiting, "up", asyncio.Event())
    harness = await opened(tmp_path, scale=1.0)
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        tasks.create_task(harness.incident_runs.run(SLUG, ("broken",), for_demo=True))
        await harness.until(lambda view: view.running_variants)
        await harness.incident_runs.stop()
        Waiting.up.set()
    assert harness.run("broken").lost_reason == STOPPED_EARLY_REASON
    assert harness.incident_runs.view.running_variants == ()


@pytest.mark.processes
async def test_pair_runs_in_parallel_with_one_seed(tmp_path: Path) -> None:
    harness = await opened(tmp_path)
    await harness.incident_runs.run(SLUG, ("broken", "canonical"))
    outcomes = [harness.run(side).outcome for side in ("broken", "canonical")]
    assert [outcome.verdict for outcome in outcomes if outcome] == ["FAIL", "PASS"]
    assert len({outcome.seed for outcome in outcomes if outcome}) == 1
    assert any(len(view.running_variants) == 2 for view in harness.views)
    assert harness.incident_runs.view.running_variants == ()
    assert next(line for line in harness.incident_runs.view.catalog if line.slug == SLUG).last_verdicts == {
        "broken": "FAIL",
        "canonical": "PASS",
    }
    raw = harness.incident_runs.violation_records("broken", 0)
    assert len(raw) == 2
    assert all('"kind":"charged"' in line for _, line in raw)
    # The next session finds the stored runs.
    again = await opened(tmp_path)
    assert again.run("broken").outcome == harness.run("broken").outcome
    assert again.incident_runs.view.runs.keys() == {"broken", "canonical"}


@pytest.mark.parametrize("runner", ["fake", pytest.param("real", marks=[pytest.mark.processes, pytest.mark.slow])])
async def test_timing_sensitive_variants_run_sequentially(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, runner: str
) -> None:
    if runner == "fake":
        requests(monkeypatch)
    found = find_entry(SLUG)
    assert found.spec is not None
    alone = replace(found.spec, scenario=replace(found.spec.scenario, must_run_alone=True))
    monkeypatch.setattr(runs_module, "find_entry", lambda slug: CatalogEntry(found.row, alone))
    harness = await opened(tmp_path)
    await harness.incident_runs.run(SLUG, ("broken", "canonical"))
    assert {view.running_variants for view in harness.views} == {(), ("broken",), ("canonical",)}
    assert any(
        view.running_variants == ("broken",) and view.queued_variants == ("canonical",) for view in harness.views
    )
    if runner == "real":
        outcomes = [harness.run(side).outcome for side in ("broken", "canonical")]
        assert [outcome.verdict for outcome in outcomes if outcome] == ["FAIL", "PASS"]


@pytest.mark.smoke
@pytest.mark.processes
async def test_run_accepts_commands_and_can_be_stopped(tmp_path: Path) -> None:
    harness = await opened(tmp_path)
    async with asyncio.TaskGroup() as tasks:
        playing = tasks.create_task(harness.incident_runs.run(SLUG, ("broken",)))
        await harness.until(lambda view: "broken" in view.runs and view.runs["broken"].workload_start_ns)
        with pytest.raises(UsageError, match="a run is already in progress"):
            await harness.incident_runs.run(SLUG, ("canonical",))
        harness.incident_runs.send_command(SLUG, "broken", "set fencing on")
        await harness.until(lambda view: view.runs["broken"].settings["fencing"] == "on")
        await harness.incident_runs.stop()
        await playing
    assert ("fencing set to on", False) in harness.said
    assert harness.run("broken").outcome is None
    assert harness.run("broken").lost_reason == "stopped before completion"
    assert editable_values(harness.incident_runs.view, "broken")["fencing"] == "off"  # for the next run


@pytest.mark.processes
async def test_startup_failure_is_reported(tmp_path: Path, refused_port: int) -> None:
    urls = tuple(f"redis://127.0.0.1:{refused_port}/{database}" for database in (0, 1))
    harness = await opened(tmp_path, backends={"redis": urls})
    await harness.incident_runs.run(SLUG, ("broken",))
    assert harness.run("broken").lost_reason
    assert any(bad and "--backend redis" in text for text, bad in harness.said)


async def test_manual_run_needs_a_fault(tmp_path: Path) -> None:
    harness = await opened(tmp_path, scale=1.0)
    with pytest.raises(UsageError, match="no faults to inject"):
        await harness.incident_runs.run("bloom-skips-urls", ("broken",), manual=True)


@pytest.mark.parametrize(
    ("answers", "again"),
    [(("as it happened",), None), (("nothing",), None), (("pause w1 3s",), ("pause w1 3s",)), ((), None)],
)
async def test_manual_answers_are_repeated_on_both_sides(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, answers: tuple[str, ...], again: tuple[str, ...] | None
) -> None:
    begun = requests(monkeypatch)
    harness = await opened(tmp_path, scale=1.0)
    runs = harness.incident_runs
    runs.publish(replace(runs.view, runs={"broken": RunView(answers=answers)}))
    await runs.run(SLUG, ("broken", "canonical"))
    assert [(request.options.answers, request.options.is_manual) for request in begun] == [
        (again, again is not None)
    ] * 2


async def test_rerun_after_a_timeout_uses_a_larger_scale(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class RunsOut(Kept):
        """A fake session whose run times out before its workload finishes."""

        async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
            async for batch in super().updates():
                yield tuple(self._late(one) for one in batch)

        def _late(self, one: RunUpdate) -> RunUpdate:
            if isinstance(one, RunFinished):
                return replace(one, outcome=replace(one.outcome, verdict="VACUOUS"))
            return replace(one, duration_s=1.0) if isinstance(one, RunDescription) else one

    begun = requests(monkeypatch, RunsOut)
    monkeypatch.setattr(runs_module, "measure_scale", lambda _: 1)
    harness = await opened(tmp_path, scale=None)
    for _ in range(2):
        await harness.incident_runs.run(SLUG, ("broken",))
    assert [request.options.scale for request in begun] == [1.0, 2.0]
