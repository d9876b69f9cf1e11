"""The debugger's screen for an application."""

from types import SimpleNamespace

import pytest

from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.user_systems.requests.wording import build_response_arrow
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.telemetry.view import ClusterView
from tests.cluster.debugger.user_systems.requests.application_runs import NAMES, RECORDING, build_run, request
from tests.tui.modes.debugger.test_story import open_debugger, press, selected_row  # noqa: F401 - a fixture
from tests.tui.running_app import painted, text_of, visible
from tui.browser.run_page.picture import draw_story
from tui.modes.debugger.run import DebugRun
from tui.modes.own.request_debugger.panes import picture
from tui.modes.own.request_debugger.state import RequestsState
from tui.state import UiState
from tui.widgets.drawing import spans


def draw(requests, entry=0):
    view = DebugRun(ReadOnlyDebugger(build_run(requests), print), "").view
    return spans.text_of(picture.rows(view, UiState().with_mode_state(RequestsState(entry)), 78, 10))


@pytest.mark.parametrize("count", [6, 9])
def test_selected_request_is_a_labeled_arrow_among_many_programs(count):
    routes = [f"{NAMES[index]} {NAMES[index + 1]}" for index in range(count - 1)]
    requests = [request(at, route, f"PUT /jobs/{at}", at, at, fate="rolled-back") for at, route in enumerate(routes, 1)]
    for index, route in enumerate(routes):
        text = draw(requests, 2 * index)
        assert set(route.split()) <= set(text.splitlines()[0].split())
        assert f"PUT /jobs/{index + 1}, rolled back" in text
        assert "▶" in text.partition("▸")[2].splitlines()[0]


def test_pipelined_result_shares_the_row_of_its_request():
    pipeline = [request(1, "web redis", "GET a", 1, 2, "\x1b[bold]"), request(2, "web redis", "GET b", 1, 2, "two")]
    _, first, second = draw(pipeline, entry=2).splitlines()
    assert first.startswith("▸")
    assert "[bold]" in first
    assert "\x1b" not in first
    assert "GET b → two" in second


def test_short_arrow_of_a_long_result_has_its_command_and_the_id():
    pop = request(1, "worker redis", "BRPOP mail 1", 1, 400, "[huey.redis.mail, <binary app.welcome 3 1 U111 0>]")
    assert build_response_arrow(pop, 0.4, str, "U111").longer_texts[-1] == "BRPOP → … U111 …"


@pytest.mark.exhaustive
@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
def test_recording_opens_at_its_lost_response_and_can_be_stepped_through(open_debugger, size):  # noqa: F811
    async def scenario(app, pilot):
        assert {"diagram", "message"} <= visible(app)
        assert "following T3" in text_of(app, "diagram")
        assert "╳" in selected_row(app)
        assert "lost: 201 Created" in selected_row(app)
        assert 'buyer to till: POST /sales {"ticket": "T3",' in text_of(app, "message")
        assert "<b>[bold]sold T3" in text_of(app, "message")
        await press(pilot, "c")
        assert "POST /sales" in selected_row(app)
        await press(pilot, "e", "right", "right")
        assert "HINCRBY sales T3 1 → 2" in selected_row(app)
        await press(pilot, "f", "right")
        assert '"T4"' in text_of(app, "message")
        await press(pilot, "f", *"/HINCRBY T5", "enter")
        assert "HINCRBY sales T5" in text_of(app, "message")
        await press(pilot, *":to request", "enter")
        assert '"T6"' in text_of(app, "message")
        await press(pilot, "w", "enter")
        assert '"T6"' not in text_of(app, "message")
        await press(pilot, *":why violation", "enter", "down", "down")
        assert "STORY" in text_of(app, "debugger_why")
        assert "HINCRBY" in selected_row(app)
        await press(pilot, "escape", "l")
        assert "till: <b>[bold]sold T3" in text_of(app, "diagram")
        lines = text_of(app, "diagram").splitlines()
        await pilot.click("#diagram", offset=(20, next(at for at, line in enumerate(lines) if "lost: 201" in line)))
        await painted(pilot)
        assert "lost: 201" in selected_row(app)
        await press(pilot, *":to 13", "enter", "p")
        assert "TIMELINE" in text_of(app, "diagram")
        assert "opener has finished" in selected_row(app)

    open_debugger(scenario, size, RECORDING)


def test_page_draws_a_request_when_it_is_sent_and_its_result_when_it_is_answered():
    pop = request(1, "worker redis", "BLPOP parcels 0", 10, 2_005, "P702", loss="response")
    push = request(2, "web redis", "RPUSH parcels P702", 2_000, 2_001)
    lines = (
        StoryLine(push.sent_us, "request", (), "", request=push),
        StoryLine(pop.ended_us, "request", (), "", request=pop),
    )
    run = SimpleNamespace(view=ClusterView(), to_seconds=lambda at_us: at_us / 1e6)
    html = draw_story(FailureStory("shipped", "", lines, followed_id="P702"), run, str)
    assert html.index("BLPOP parcels") < html.index("RPUSH parcels P702") < html.index("╳") < html.index("lost: P702")
