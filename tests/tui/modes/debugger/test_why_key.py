"""Key W: questions about the recent past of a running lab, checked against the simulated run that it reports."""

import asyncio
from contextlib import asynccontextmanager
from functools import cache
from itertools import groupby

import pytest
from msgspec.structs import replace

from cluster.core.detect.events import VerdictChanged
from cluster.core.types import MS, SECOND
from cluster.debugger.claims import FaultStarted, InvariantViolated, Outage, TraceIncomplete
from cluster.debugger.detector.claims import PhiReading, SuspectedBy, SuspicionEnded, SuspicionStarted
from cluster.debugger.gossip.claims import RumourCoverage
from cluster.debugger.traces.turn_queries import reports_of
from cluster.lab.session import rolling_trace
from cluster.lab.session.trace_reader import TraceReader
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.events import CheckStatusChanged, FreezeChanged, RumourLearned, SupervisorTick
from cluster.telemetry.fold import fold
from cluster.telemetry.node_reports.replica_events import to_telemetry_event
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipUpdate
from cluster.telemetry.tracing.turn_reports import encode_turn_reports
from cluster.telemetry.view import EMPTY
from tests.cluster.debugger.live_reports import START_US, events, loss_report, note_of
from tests.cluster.debugger.runs import election_wins, traced_run
from tests.marks import slow_except
from tests.tui.modes.debugger.test_timeline_tab import TracedSession
from tests.tui.running_app import dashboard, painted, text_of, toasts, until
from tests.tui.sample_raft_gossip import healthy
from tui.modes.debugger import why_key
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.modes.lab.panes.live import phi
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.questions import Question, ask_about_outage, list_notable_questions
from tui.web.host.caption import CaptionWriter

pytestmark = pytest.mark.exhaustive

# A follower is paused twice, the second time too briefly to be suspected. Later the leader is partitioned.
RUN = Setup(
    seed=52,
    nodes=5,
    steps=16_000,
    clients=0,
    uniform_environment=True,
    fault_kinds=(),
    schedule=(
        "at 7 pause followers.1 for 1s",
        "at 10 pause followers.2 for 50ms",
        "at 11 rumor x",
        "at 13 isolate leader",
    ),
)


def trace():
    return traced_run(RUN)[0]


def suspicions():
    """Return (turn, subject) for each suspicion in the simulator's own trace."""
    return [
        (turn, verdict.subject)
        for turn in trace().turns
        for verdict in reports_of(turn, VerdictChanged)
        if verdict.convicted
    ]


@cache
def live_items(delay_us=0):
    """Return (host time, trace batch or event) for everything that a live lab would send, oldest first."""

    def delay(item):
        return replace(item, at_us=item.at_us + delay_us)

    items = [(event.at_us, event) for event in map(delay, events(trace()))]
    for turn in trace().turns:
        at_us = START_US + turn.at_us + delay_us
        tag, _, *fields = note_of(turn, trace())
        items.append((at_us, TraceBatch(turn.node, encode_turn_reports([(tag, at_us, *fields)]))))
        reports = (report for report in turn.reports if not isinstance(report, GossipUpdate | DetectorUpdate))
        reported = (to_telemetry_event(turn.node, at_us, report) for report in reports)
        items += [(at_us, event) for event in reported if event is not None]
    for lost in trace().losses:
        report = delay(loss_report(lost, trace()))
        items.append((report.at_us, TraceBatch(report.sender, encode_turn_reports([report]))))
    return tuple(sorted(items, key=lambda item: item[0]))


class Lab:
    """A dashboard on which the run is played."""

    def __init__(self, app, session, pilot):
        self.app, self.session, self.pilot = app, session, pilot
        self._items = live_items()

    def insert_freeze(self, at_s, for_s):
        """Freeze the lab at `at_s`, which delays everything after it."""
        began_us = START_US + at_s * SECOND
        ended_us = began_us + for_s * SECOND
        self._items = [item for item in live_items() if item[0] < began_us]
        self._items.append((began_us, FreezeChanged(began_us, frozen=True)))
        self._items.append((ended_us, FreezeChanged(ended_us, frozen=False)))
        self._items += [item for item in live_items(for_s * SECOND) if item[0] >= ended_us]

    def play_until(self, seconds, *, is_traced=True):
        until_us = START_US + int(seconds * SECOND)
        assert self._items[-1][0] > until_us, "the run is long enough"
        due = [item for item in self._items if item[0] < until_us]
        self._items = self._items[len(due) :]
        for tick, group in groupby(due, key=lambda item: item[0] // (50 * MS)):
            items = [item for _, item in group]
            for batch in items if is_traced else ():
                if isinstance(batch, TraceBatch):
                    self.session.hear(batch)
            lab_events = [item for item in items if not isinstance(item, TraceBatch)]
            self.app.store.apply_events((*lab_events, SupervisorTick((tick + 1) * 50 * MS, 0)))

    @property
    def debug_view(self):
        return self.app.store.mode_view(DebugView)

    @property
    def notice(self):
        return selection.debugger_state(self.app.store.ui).notice

    async def why(self):
        """Press W, and return the claims of the answer."""
        previous = self.debug_view.reasons
        await self.pilot.press("W")
        await until(
            self.pilot,
            lambda: self.debug_view.reasons and self.debug_view.reasons is not previous and "Press" in self.notice,
        )
        return [reason.claim for reason in self.debug_view.reasons]

    def time_of(self, claim):
        return self.debug_view.branch.time_of_step(claim.step)


@asynccontextmanager
async def running_lab(**options):
    session = TracedSession()
    opened = replace(healthy().lab, at_us=START_US, nodes=RUN.members, voters=RUN.members)
    async with dashboard(session=session, view=fold(EMPTY, opened), **options) as (app, _, pilot):
        yield Lab(app, session, pilot)
        assert app.errors == []


@pytest.mark.parametrize("screen_key", slow_except("12367", ["1", "7"]))
async def test_past_suspicion_is_explained_without_preparation_and_escape_returns(screen_key):
    turn, subject = suspicions()[0]
    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.pilot.press(screen_key, "z")
        await painted(lab.pilot)
        assert "W Why" in text_of(lab.app, "keys")
        before = lab.app.store.ui
        first, *causes = await lab.why()
        assert (type(first), first.subject) == (SuspicionStarted, subject)
        if screen_key != "7":  # the chart chooses its own observer
            assert (first.node, lab.time_of(first)) == (turn.node, turn.at_us)
        assert [claim.fault for claim in causes if isinstance(claim, FaultStarted)] == [1]
        assert not any(isinstance(claim, TraceIncomplete) for claim in causes)
        assert lab.debug_view.branch.trace.turns[0].at_us > SECOND, "only the period in question is read"
        assert lab.session.submitted == []
        await painted(lab.pilot)
        assert f"{first.node} suspected {subject} because {subject} was paused" in text_of(lab.app, "debugger_why")
        assert "threshold 8" in text_of(lab.app, "message")
        assert "no state change" not in text_of(lab.app, "message")
        await lab.pilot.press("down", "escape")
        after = lab.app.store.ui
        assert (after.screen, after.pane, after.zoom) == (before.screen, before.pane, True)


async def test_phone_that_mirrors_the_dashboard_gets_the_answer_as_its_caption():
    async with running_lab() as lab:
        lab.play_until(9.5)
        first, *_ = await lab.why()
        page = CaptionWriter(lab.app.store, lab.app.modes).build_page()
        assert page.caption.startswith(f"{first.node} suspected {first.subject} because {first.subject} was paused")


async def test_repeated_presses_go_from_the_election_back_through_the_earlier_episodes():
    election = election_wins(trace())[-1]
    async with running_lab() as lab:
        lab.play_until(15)
        first, *causes = await lab.why()
        assert (first.node, lab.time_of(first)) == (election.node, election.at_us)
        assert [claim.fault for claim in causes if isinstance(claim, FaultStarted)] == [3]
        kinds = []
        while SuspectedBy not in kinds:
            kinds.append(type((await lab.why())[0]))
        assert list(dict.fromkeys(kinds)) == [SuspicionStarted, RumourCoverage, SuspectedBy]
        assert "does not suspect" in lab.debug_view.output_lines[0]


async def test_pause_without_a_suspicion_is_explained_instead_of_an_earlier_suspicion():
    pause = next(event for event in events(trace()) if getattr(event, "id", 0) == 2)
    async with running_lab() as lab:
        lab.play_until(10.9)
        summary, reading, *_ = await lab.why()
        assert (summary.subject, summary.observers) == (pause.targets[0], ())
        assert isinstance(reading, PhiReading)
        assert not reading.is_suspected


async def test_selected_event_is_explained_and_stays_selected():
    async with running_lab() as lab:
        lab.play_until(15)
        store = lab.app.store

        def selected():
            groups = filtered_groups(store.view, store.ui)
            return groups[selected_index(groups, store.ui)]

        while selected().kind != "CLEAR":
            lab.app.keyboard.scroll_up(1)
        group = selected()
        first = (await lab.why())[0]
        assert (type(first), first.node) == (SuspicionEnded, group.nodes[0])
        assert lab.time_of(first) == group.first_us - START_US
        await lab.pilot.press("escape")
        assert selected() == group


async def test_every_line_of_the_event_log_has_an_answer():
    async with running_lab() as lab:
        lab.play_until(15)
        kinds = set()
        for group in reversed(filtered_groups(lab.app.store.view, lab.app.store.ui)):
            lab.app.keyboard.scroll_up(1)
            if group.kind not in kinds:
                kinds.add(group.kind)
                assert await lab.why(), group
                await lab.pilot.press("escape")
                await painted(lab.pilot)
        assert kinds >= {"LEADER", "ELECT", "VOTE", "RESIGN", "SUSPECT", "CLEAR", "FAULT", "HEAL", "PAUSE", "RUMOUR"}


async def test_node_selected_after_the_latest_event_is_explained():
    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.pilot.press("down")
        if (node := "n2") == suspicions()[0][1]:
            await lab.pilot.press("down")
            node = "n3"
        await lab.why()
        assert lab.debug_view.command == f"why {node}"


async def test_clicked_phi_cell_is_explained():
    async with running_lab(selectors={"phi": phi.rows}) as lab:
        lab.play_until(9.5)
        await lab.pilot.press("tab")
        await painted(lab.pilot)
        lines = text_of(lab.app, "phi").splitlines()
        row = next(number for number, text in enumerate(lines) if text[1:].split()[:1] == ["n4"])
        await lab.pilot.click("#phi", offset=(lines[1].index("n2"), row))
        await lab.why()
        assert lab.debug_view.command == "why n2 suspected by n4"


async def test_answer_has_labeled_columns_of_steps_and_times():
    turn, _ = suspicions()[0]
    async with running_lab(size=(80, 24)) as lab:
        lab.play_until(9.5)
        claims = await lab.why()
        await painted(lab.pilot)
        suspicion = next(claim for claim in claims if isinstance(claim, SuspicionStarted))
        columns = [line.strip("│▸ ").split()[:2] for line in text_of(lab.app, "debugger_why").splitlines()]
        assert ["step", "time"] in columns
        assert [str(suspicion.step), f"{turn.at_us / SECOND:.3f}"] in columns


async def test_failed_check_comes_first():
    async with running_lab() as lab:
        lab.play_until(12)
        at_us = lab.app.store.view.now_us
        lab.app.store.apply_events((CheckStatusChanged(at_us, "linearizable", "violated", "stale read", 1),))
        lab.play_until(15)
        first = (await lab.why())[0]
        assert (type(first), lab.time_of(first)) == (InvariantViolated, at_us - START_US)


async def test_event_older_than_the_stored_trace_is_named_as_such(monkeypatch):
    monkeypatch.setattr(rolling_trace, "STORED_BYTES_MAX", 1)
    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.pilot.press("W")
        await until(lab.pilot, lambda: toasts(lab.app))
        turn, subject = suspicions()[0]
        assert toasts(lab.app)[0].startswith(f"cannot explain why {turn.node} suspected {subject} at 00:07.")
        assert "begins at 00:09.0" in toasts(lab.app)[0]
        assert (lab.app.store.ui.screen, lab.session.submitted) == ("live", [])


async def test_untraced_lab_says_so_and_starts_tracing():
    async with running_lab() as lab:
        lab.play_until(9.5, is_traced=False)
        await lab.pilot.press("W")
        await until(lab.pilot, lambda: toasts(lab.app) and lab.session.submitted)
        assert toasts(lab.app) == [why_key.TRACING_WAS_OFF]
        assert (lab.app.store.ui.screen, lab.session.submitted) == ("live", ["messages on"])


async def test_timeline_includes_the_latest_episode_and_follows_the_lab_after_an_answer():
    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.why()
        lab.play_until(15)
        await lab.pilot.press("4")
        await until(lab.pilot, lambda: lab.debug_view.branch.length_us > 14.5 * SECOND)
        won = election_wins(lab.debug_view.branch.trace)[-1]
        assert (won.node, won.at_us) == (election_wins(trace())[-1].node, election_wins(trace())[-1].at_us)
        assert (lab.debug_view.description, lab.debug_view.command) == ("lab running", "")


async def test_help_search_for_why_finds_the_key():
    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.pilot.press("question_mark", *"why")
        await painted(lab.pilot)
        await lab.pilot.press("enter")
        await until(lab.pilot, lambda: lab.debug_view.reasons)
        assert isinstance(lab.debug_view.reasons[0].claim, SuspicionStarted)


@pytest.mark.parametrize(
    ("text", "screen", "topics"),
    [(STARTUP_RUMOUR, "live", []), (STARTUP_RUMOUR, "gossip", ["rumor"]), ("tea", "live", ["rumor"])],
)
def test_startup_rumour_is_offered_only_on_the_gossip_screen(text, screen, topics):
    started = RumourLearned("n1", START_US, origin="n1", key="r1", version=1, sender="n1", text=text)
    view = fold(fold(EMPTY, healthy().lab), started)
    assert [question.topic for question in list_notable_questions(view, screen)] == topics


async def test_timeline_opens_on_the_last_election_once():
    election = election_wins(trace())[-1]
    async with running_lab() as lab:
        lab.play_until(15)

        def selected_us():
            return selection.selected_time_us(lab.debug_view, lab.app.store.ui)

        await lab.pilot.press("4")
        await until(lab.pilot, lambda: f"{election.node} became leader, or end" in lab.notice)
        assert selected_us() == election.at_us
        await lab.pilot.press("end", "1")
        lab.play_until(16)
        await lab.pilot.press("4")
        await until(lab.pilot, lambda: selected_us() > 15 * SECOND)


@pytest.mark.parametrize(
    ("key", "was_following"),
    [
        ("W", False),
        ("4", True),
        pytest.param("W", True, marks=pytest.mark.slow),
        pytest.param("4", False, marks=pytest.mark.slow),
    ],
)
async def test_timeline_and_event_log_show_the_same_time_after_a_freeze(key, was_following):
    logged_us = election_wins(trace())[-1].at_us + 10 * SECOND
    async with running_lab() as lab:
        lab.insert_freeze(at_s=13, for_s=10)
        if was_following:
            lab.play_until(12.5)
            await lab.pilot.press("4")
            await until(lab.pilot, lambda: "This happened" in lab.notice)
            await lab.pilot.press("1")
        lab.play_until(25)
        await lab.pilot.press(key)
        await until(lab.pilot, lambda: "This happened" in lab.notice)
        assert lab.notice.startswith(f"This happened at {logged_us / SECOND:.1f} s.")
        assert selection.selected_time_us(lab.debug_view, lab.app.store.ui) == logged_us


async def test_previous_excerpt_is_not_shown_while_the_timeline_loads(monkeypatch):
    may_read = asyncio.Event()
    extend = TraceReader.extend

    async def extend_slowly(reader, view):
        if reader.run is None:
            await may_read.wait()
        await extend(reader, view)

    async with running_lab() as lab:
        lab.play_until(9.5)
        await lab.why()
        await lab.pilot.press("escape")
        lab.play_until(15)
        monkeypatch.setattr(TraceReader, "extend", extend_slowly)
        await lab.pilot.press("4")
        await until(lab.pilot, lambda: not lab.debug_view.branch.rows)
        await painted(lab.pilot)
        for part in ("title", "pulse", "narrator", "debugger_why"):
            assert "loading" in text_of(lab.app, part)
        may_read.set()
        await until(lab.pilot, lambda: "became leader" in lab.notice)


@pytest.mark.parametrize(
    ("faults", "topic"),
    [
        (["crash followers.1"], None),
        (["crash leader,followers.1"], "no leader"),
        (["disk followers hang"], "no writes"),
    ],
)
def test_outage_question_fits_the_state_of_the_cluster(faults, topic):
    branch = Branch("a", replace(RUN, nodes=3, clients=1, schedule=tuple(f"at 1 {fault}" for fault in faults)))
    question = ask_about_outage(branch.step_views.view_at(branch.step_at(3 * SECOND)))
    assert (question and question.topic) == topic
    assert question is None or question.lead_s > 2, "the excerpt begins before the fault"


async def test_outage_is_explained_before_the_latest_election(monkeypatch):
    # The played run has no node states, from which the dashboard would see an outage.
    question = Question("no leader", "why there is no leader", START_US + 13_100 * MS)
    monkeypatch.setattr(why_key, "ask_about_outage", lambda view: question)
    async with running_lab() as lab:
        lab.play_until(14)
        first, *causes = await lab.why()
        assert isinstance(first, Outage)
        assert not any(isinstance(claim, TraceIncomplete) for claim in causes)
        await painted(lab.pilot)
        assert "There has been no working leader" in text_of(lab.app, "debugger_why")
