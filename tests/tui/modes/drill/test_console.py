"""The whole console of each kind of drill: complete at every size, and showing symptoms but no ground truth."""

import re
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.fold import fold_all
from scenarios.catalog import load_specs
from scenarios.drill.lab.observer import LabObserver
from scenarios.drill.lab.spec import describe_cluster
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.orders.application import Load, Request
from scenarios.drill.trainee.log_groups import group_lines
from scenarios.drill.trainee.observations import ERRORS, LATENCY, AlertState, BatchObservation, Change, ObservedProcess
from scenarios.drill.trainee.routes import QueueState, RouteState
from scenarios.drill.trainee.trends import BatchState
from scenarios.spec.drill import Component, ServiceOverview
from tests.tui.builders import MODES, ui_state, with_fields
from tests.tui.drill_views import MITIGATED, MOMENTS
from tests.tui.row_text import joined_text
from tests.tui.sample_views import healthy
from tui.modes.drill.layout import _share_rows, arrange_console
from tui.modes.drill.panes import processes, summary
from tui.modes.drill.panes.dialog import DIALOG_TITLES
from tui.modes.drill.series import Series
from tui.modes.drill.state import CONSOLE_PANES, CONSOLE_SCREEN, PROCESSES_PANE, DrillState
from tui.modes.drill.view import BatchView, DrillView, Page

CONSOLE = ui_state(screen=CONSOLE_SCREEN)
BAR_ROWS = 6


def render(view, ui=CONSOLE, width=80, height=24):
    """Return the text of each bar and visible pane."""
    boxes = [box for band in arrange_console(view, ui, width, height - BAR_ROWS) for box in band]
    sizes = {box.name: (box.content_width, box.content_height) for box in boxes}
    sizes |= dict.fromkeys(("drill_title", "drill_summary", "console_narrator", "drill_status"), (width, 2))
    return {name: joined_text(MODES.load_renderer(name)(view, ui, *size)) for name, size in sizes.items()}


def to_batch(number, state, observation):
    return BatchView(number, state, 0, observation.setup_s, observation, log_groups=group_lines(number, observation))


@pytest.fixture
def exhausted_pool(tmp_path):
    """A server drill whose requests have failed since 1:00, and whose db2 is hung and has never logged."""
    states = {"db1": ("up", "follower"), "db2": ("paused", "leader")}
    lab = SimpleNamespace(
        lab=SimpleNamespace(servers=[SimpleNamespace(name=name, node=name) for name in states]),
        nodes={name: SimpleNamespace(process=state, pid=7, epoch=1) for name, (state, _) in states.items()},
        traffic=SimpleNamespace(
            counts=SimpleNamespace(nodes=[SimpleNamespace(node=n, role=r) for n, (_, r) in states.items()])
        ),
    )
    observer = ServerObserver(tmp_path, pytest.fail)
    batches = []
    for number, state in enumerate([BatchState.CLEAN] * 3 + [BatchState.RUNNING], 1):
        observer.begin_batch(20 * number - 19)
        for second in range(20 * number - 19, 20 * number + 1):
            error = "no free connection" * (second > 60)
            request = Request("write", second, second, second + 0.01, error)
            observer.add_request(request)
            observer.log_order(request)
            observer._add_load(Load(attempts_per_s=1, in_use=1, queued=9 * bool(error), pool_size=1), second)
        batches.append(to_batch(number, state, observer.snapshot(lab, 20 * number + 1)))
    components = (
        Component(name="app", processes=(), calls=("db",)),
        Component(name="db", processes=tuple(states), role="PostgreSQL primary and standby"),
    )
    return DrillView(
        service=ServiceOverview(name="Orders", components=components),
        has_shell=True,
        has_steady_traffic=True,
        now_s=81,
        batches=tuple(batches),
        pages=(Page(64, "HighErrorRate", "3 of 3 requests failed"),),
        alerts=(AlertState("HighErrorRate", True, "3 of 3 requests failed"),),
        changes=tuple(Change(at_s, "ops", f"deploy {at_s}") for at_s in (14, 58, 75)),
    )


def test_latency_of_earlier_seconds_has_no_tick_while_all_requests_fail(exhausted_pool, monkeypatch):
    series = {
        ERRORS: Series(ERRORS, "%", (), value=100, usual=0, direction=1),
        LATENCY: Series(LATENCY, " ms", (), value=10, usual=10, direction=0),
    }
    monkeypatch.setattr(summary, "list_series", lambda view: series)
    shown = render(exhausted_pool)["drill_summary"]
    assert "✖ 100% of requests fail" in shown
    assert "p99" not in shown


def test_server_drill_is_complete_at_80x24(exhausted_pool):
    shown = render(exhausted_pool)
    assert "✖ 100% of requests fail" in shown["drill_summary"]
    assert "HighErrorRate 3 of 3 requests failed" in shown["alerts"]
    assert re.search("app .* db2 .* db1 .* customers .* 100% fail .* PRIMARY .* replica", shown["processes"])
    assert re.search("↑ errors ▁+▇+ 100% 0% .* changes 1 2 ▲ 3", shown["batch_metrics"])
    assert "1 0:14 deploy 14 2 0:58 deploy 58 3 1:15 deploy 75" in shown["changes"]
    assert re.search(r"×20 ERROR app write failed: no free connection .* since 1:01", shown["log"])
    assert shown["drill_status"].startswith("▸ ack ○ severity")


def test_routes_of_an_application_fit_80x24_and_the_affected_ones_are_never_hidden(exhausted_pool):
    idle = [
        RouteState(f"worker{number} → db", 0, 2, None, None, 0.01, "nothing arrives for 9 s") for number in range(12)
    ]
    waiting = RouteState("web → db", 0, 15, None, None, 0.008, "no response for 9 s", is_waiting=True)
    *earlier, last = exhausted_pool.batches
    last = replace(last, observation=replace(last.observation, routes=(*idle, waiting)))
    shown = render(replace(exhausted_pool, batches=(*earlier, last)))
    assert re.search(r"ROUTES .* rate usual errors p99 usual .* \d more", shown["batch_metrics"])
    assert shown["batch_metrics"].endswith("✖ web → db 0/s 15/s - - 8 ms no response for 9 s")
    assert "ERROR" in shown["log"]


def test_growing_queue_is_shown_before_idle_routes(exhausted_pool):
    idle = [RouteState(f"job{number} → db", 0, 2, None, None, 0.01, "nothing arrives for 9 s") for number in range(12)]
    queues = (QueueState("emails", "worker", "db", 1234, 2.0), QueueState("exports", "worker", "db", 0))
    *earlier, last = exhausted_pool.batches
    last = replace(last, observation=replace(last.observation, routes=tuple(idle), queues=queues))
    shown = render(replace(exhausted_pool, batches=(*earlier, last)))
    assert shown["batch_metrics"].endswith("▲ queue emails 1,234 waiting for worker, growing by 2/s")


@pytest.mark.parametrize(
    ("state", "at_s", "card", "chip"),
    [
        ("up", 80, "▲ restarting .* 12 restarts", "▲ db1 12 restarts"),
        ("down", 80, "✖ DOWN .* 12 restarts", "✖ db1 DOWN, 12 restarts"),
        pytest.param("up", 100, "▲ up .* 1 error", "▲ db1 1 error", id="the loop has ended"),
    ],
)
def test_restart_loop_comes_before_the_errors_that_it_causes(exhausted_pool, tmp_path, state, at_s, card, chip):
    node = SimpleNamespace(process=state, pid=7, epoch=0)
    lab = SimpleNamespace(
        lab=SimpleNamespace(servers=[SimpleNamespace(name="db1", node="n1")]),
        nodes={"n1": node},
        traffic=SimpleNamespace(counts=SimpleNamespace(nodes=[])),
    )
    observer = ServerObserver(tmp_path, pytest.fail)
    for started_s in range(15, 80, 5):
        node.epoch += 1
        observer.record_starts(lab, started_s)
    observer.add_output("db1", ["FATAL: cannot start"], at_s)
    batch = to_batch(4, BatchState.RUNNING, observer.snapshot(lab, at_s))
    view = replace(exhausted_pool, batches=(*exhausted_pool.batches[:3], batch), now_s=at_s)
    assert re.search(card, joined_text(processes.rows(view, CONSOLE, 64, processes.CARD_HEIGHT)))
    assert chip in joined_text(processes.rows(view, CONSOLE, 80, 2))


def test_stalled_work_is_not_shown_as_a_problem_of_the_customers(exhausted_pool):
    *earlier, last = exhausted_pool.batches[:3]
    route = RouteState("worker → bank", 2, 2, 100, 0.01, 0.01, "500 Oops", has_unusual_errors=True)
    last = replace(last, observation=replace(last.observation, routes=(route,)))
    alerts = (AlertState("WorkStalled", True, "worker does its work at 0/s"),)
    view = replace(exhausted_pool, batches=(*earlier, last), alerts=alerts, now_s=61)
    assert re.match("✖ work stalled +○ no customer errors", render(view)["drill_summary"])
    assert joined_text(processes.rows(view, CONSOLE, 80, 2)).startswith("● app ★")
    assert "● served" in joined_text(processes.rows(view, CONSOLE, 80, processes.CARD_HEIGHT))


def test_single_route_leaves_no_empty_rows(exhausted_pool):
    *earlier, last = exhausted_pool.batches
    route = RouteState("web → db", 0, 15, None, None, 0.008, "no response for 9 s")
    last = replace(last, observation=replace(last.observation, routes=(route,)))
    view = replace(exhausted_pool, batches=(*earlier, last))
    assert _share_rows(view, "alerts", 80, 18, has_columns=False)["batch_metrics"] == 2


def test_final_checks_do_not_look_like_an_outage(exhausted_pool):
    view = replace(exhausted_pool, batches=exhausted_pool.batches[:3], alerts=(), now_s=200, final_step="checking")
    assert render(view)["drill_summary"].startswith("✓ no errors")


def test_only_the_log_shows_the_pool_size_and_an_idle_server_is_not_accused(exhausted_pool):
    shown = render(exhausted_pool, width=200, height=50)
    assert [name for name, text in shown.items() if "1 of 1" in text] == ["log"]
    assert "silent" not in shown["processes"]
    assert "longest silence 80.0 s" in processes.describe_selected(
        exhausted_pool, replace(CONSOLE, pane=PROCESSES_PANE)
    )


def test_paused_node_looks_like_any_node_that_has_stopped_reporting():
    def render_after(view):
        observer = LabObserver()
        batches = []
        for number, (state, seen) in enumerate(((BatchState.CLEAN, healthy()), (BatchState.RUNNING, view)), 1):
            observer.begin(seen)
            observer.update(seen)
            batches.append(to_batch(number, state, observer.snapshot()))
        drill = DrillView(service=describe_cluster(tuple(view.nodes)), has_steady_traffic=True, batches=tuple(batches))
        return [render(drill, replace(CONSOLE, pane=pane), 200, 50) for pane in range(1, len(CONSOLE_PANES) + 1)]

    view = healthy()
    node = view.nodes["n2"]
    silent = replace(node, state=replace(node.state, at_us=view.now_us - 80 * SECOND))
    view = replace(view, nodes=view.nodes | {"n2": silent})
    paused = fold_all(view, [ProcessChanged(view.now_us, "n2", "paused", node.pid, node.epoch, "injected")])
    assert paused.nodes["n2"].process == "paused"
    assert render_after(paused) == render_after(view)
    assert "silent 80 s" in render_after(paused)[0]["processes"]


@pytest.mark.exhaustive
def test_no_screen_names_a_batch_or_a_line_id():
    for view in (view for view in MOMENTS.values() if view.in_progress):
        states = [DrillState(dialog=name) for name in DIALOG_TITLES] + [DrillState(batch=1), DrillState()]
        for state in states:
            for pane in range(1, 2 if state.dialog else len(CONSOLE_PANES) + 1):
                text = " ".join(render(view, with_fields(CONSOLE, state, pane=pane), 200, 50).values())
                assert not re.search(r"(?i)batch|\d:\w+/\w+:\d|✖\d", text), text


@pytest.mark.parametrize(("width", "height"), [(60, 18), (80, 24), (120, 30), (200, 50)])
def test_layout_fills_the_screen_and_shows_the_focused_pane(width, height):
    for pane, name in enumerate(CONSOLE_PANES, 1):
        bands = arrange_console(MITIGATED, replace(CONSOLE, pane=pane), width, height - BAR_ROWS)
        names = {box.name for band in bands for box in band}
        assert sum(band[0].height for band in bands) == height - BAR_ROWS
        assert names >= ({name} if pane > 1 and height < 24 else {*CONSOLE_PANES})


@pytest.mark.exhaustive
def test_picture_of_every_incident_shows_any_selected_process():
    for spec in load_specs():
        names = [name for component in spec.drill.service.components for name in component.processes]
        observation = BatchObservation(processes=tuple(ObservedProcess(name, True, 1, 1, None) for name in names))
        view = DrillView(service=spec.drill.service, batches=(BatchView(1, BatchState.CLEAN, observation=observation),))
        for component in spec.drill.service.components:
            ui = with_fields(CONSOLE, DrillState(selected_item=component.processes[-1]), pane=PROCESSES_PANE)
            for width, height in ((60, 18), (80, 24)):
                shown = render(view, ui, width, height)
                assert component.name in shown["processes"], spec.slug
                assert shown["console_narrator"].startswith(f"{component.processes[-1]} is up")
