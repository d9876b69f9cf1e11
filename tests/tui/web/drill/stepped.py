"""A team drill whose batches replay recorded logs, start no processes, and end when the test says so."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from unittest import mock

from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch
from scenarios.drill.model.team import Member, Role, Team
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired
from tests.scenarios.drill.fakes import FakeSession
from tests.tui.drill_views import seen
from tests.tui.web.client import PATIENT
from tui.modes.drill import run
from tui.modes.drill.run import DrillOptions
from tui.shell.painting.theming import load_styles
from tui.web.drill.serving import serve_team_drill
from tui.web.drill.shared import SharedDrill
from tui.web.drill.site import DrillSite
from tui.web.drill.view import OBSERVER
from tui.web.limits import Limits
from tui.web.settings import ShareSettings

SPEC = load_incident("stale-lock-holder").spec
LEVEL = 3
FIRST_AFFECTED = 3
SEED = next(
    seed
    for seed in range(100)
    if [batch.affected for batch in plan_drill(SPEC, seed, LEVEL).batches].index(True) == FIRST_AFFECTED - 1
)
PLAN = plan_drill(SPEC, SEED, LEVEL)
CORRECT_LETTER = "abcdefgh"[PLAN.choice_texts.index(PLAN.root_cause)]
ANN = Member("Ann", Role.COMMANDER)
BOB = Member("Bob", Role.RESPONDER)
INSTRUCTOR = Member("Instructor", Role.INSTRUCTOR)
MEMBERS = (ANN, BOB, INSTRUCTOR, OBSERVER)


class SteppedSession(FakeSession):
    """Ends one batch for each entry in `steps`. An entry that is an exception is raised instead."""

    def __init__(self, runs: Path) -> None:
        super().__init__(SPEC, PLAN)
        self.steps: asyncio.Queue[Exception | None] = asyncio.Queue()
        self._runs = runs
        self._observation = BatchObservation()
        self.driver.observe = lambda is_running=False: self._observation  # type: ignore[method-assign, misc]
        self.driver.load_observation = lambda batch: self._observation  # type: ignore[method-assign]

    async def _run_batch_and_sample_load(self, batch: Batch) -> BatchResult:
        self.journal.batch_began_monotonic_s = time.monotonic()
        self._observation = seen("broken" if batch.affected else "canonical")
        if (error := await self.steps.get()) is not None:
            raise error
        if batch.number == FIRST_AFFECTED:
            self.journal.page(AlertFired("DuplicateCharges", 0.0, 10, "duplicate charges: 10"))
        return replace(self._default_result(batch), run_dir=str(self._runs / f"{SPEC.slug}-{batch.number}"))


class SteppedDrill:
    """A served team drill with the members `ANN`, `BOB` and `INSTRUCTOR`."""

    def __init__(self, shared: SharedDrill, site: DrillSite) -> None:
        self.shared = shared
        self.site = site
        self._changed = asyncio.Event()
        shared.listeners.append(self._changed.set)

    @property
    def session(self) -> SteppedSession:
        session = self.shared.run.session
        assert isinstance(session, SteppedSession)
        return session

    def url(self, member: Member) -> str:
        return self.site.links[member].url

    async def wait_until(self, condition: Callable[[], object]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()

    async def start(self) -> None:
        self.shared.start()
        await self.wait_until(lambda: self.shared.has_started)

    async def complete_batches(self, count: int) -> None:
        """End the next `count` batches, and wait until the view shows them."""
        await self.wait_until(lambda: self.shared.has_started)
        expected = len(self.session.batches) + count
        self.session.listeners.append(lambda text: self.shared.run.update_view())
        for _ in range(count):
            self.session.steps.put_nowait(None)
        await self.wait_until(lambda: len(self.shared.view.completed_batches) == expected)
        self.session.listeners.pop()

    async def run_to_page(self) -> None:
        await self.start()
        await self.complete_batches(FIRST_AFFECTED)

    async def run_to_debrief(self) -> None:
        """Mitigate and resolve the incident, after the page."""
        self.shared.execute(BOB, "mitigate fencing on")
        await self.complete_batches(2)
        self.shared.execute(ANN, "resolve")
        await self.complete_batches(1)
        await self.wait_until(lambda: self.shared.view.debrief)


@asynccontextmanager
async def serve_stepped_drill(home: Path, limits: Limits = PATIENT) -> AsyncIterator[SteppedDrill]:
    """Serve a drill on loopback whose files are under `home`. Fail if a handler or a pane raises an exception."""
    errors: list[Exception] = []
    options = DrillOptions(SPEC, LEVEL, 0, SEED, 1.0, {}, home / "runs", home / "drills", home / "effects", blind=True)
    with mock.patch.object(run, "create_session", side_effect=lambda *arguments: SteppedSession(home / "runs")):
        shared = SharedDrill(options, Team([ANN, BOB, INSTRUCTOR]))
        async with serve_team_drill(shared, ShareSettings(), load_styles(""), errors.append, limits) as site:
            yield SteppedDrill(shared, site)
            assert site.errors == []
    assert errors == []
