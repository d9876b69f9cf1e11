"""The console's figures describe the present, and each wait counts down."""

from statistics import fmean

import pytest
from msgspec.structs import replace

from scenarios.drill.lab.spec import build_spec
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.trainee.countdown import Awaited, Precision, Wait
from scenarios.drill.trainee.log_groups import group_lines
from scenarios.drill.trainee.observations import (
    ERRORS,
    NS,
    TRAFFIC,
    AlertState,
    BatchObservation,
    Change,
    ObservedProcess,
    Outcomes,
    Signal,
)
from scenarios.drill.trainee.trends import BatchState, ObservedBatch, event_trends
from scenarios.spec.drill import Component, ServiceOverview
from tests.tui.drill_views import MITIGATED, PAGING, QUIET, RECOVERED, batches, seen
from tui.modes.drill import cards
from tui.modes.drill.panes import alerts, console_narrator, dialog, metrics, pins, summary
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import BatchView, DrillView, Page, ServiceSetting
from tui.state import UiState

APP = Component(name="app", processes=())


def draw(pane, view, ui=None, height=17):
    return " ".join("".join(text for text, _ in row) for row in pane.rows(view, ui or UiState(), 80, height))


def build_server_view(error_percent, process=None, **running):
    """Return a server drill with two short baseline batches, ten seconds into its third."""

    def build_batch(number, state, began_s, percent, seconds, process, **fields):
        signals = (Signal(ERRORS, "%", percent, (percent,) * seconds),)
        observation = BatchObservation(setup_s=began_s, signals=signals, processes=(process,), **fields)
        return BatchView(number, state, 0, began_s, observation)

    chatty = ObservedProcess("db1", True, 1, 1, 0.5, silent_s=0.1)
    return DrillView(
        has_shell=True,
        has_steady_traffic=True,
        now_s=16,
        service=ServiceOverview(name="Shop", components=(APP, Component(name="db", processes=("db1",)))),
        pages=(Page(8, "HighErrorRate", ""),),
        alerts=(AlertState("HighErrorRate", True, "15 of 30 requests failed"),),
        batches=(
            build_batch(1, BatchState.CLEAN, 0, 0, 3, chatty),
            build_batch(2, BatchState.CLEAN, 3, 0, 3, chatty),
            build_batch(3, BatchState.RUNNING, 6, error_percent, 10, process or chatty, **running),
        ),
    )


@pytest.mark.parametrize(
    ("percents", "text"),
    [
        ({"write": 100, "read": 0}, "all writes fail"),
        ({"write": 0, "read": 60}, "60% of reads fail"),
        ({"write": 70, "read": 30}, "50% of requests fail"),
    ],
)
def test_summary_counts_failures_as_they_happen_and_names_the_failing_operation(percents, text):
    bar = draw(summary, build_server_view(50, impact=42, outcomes=Outcomes(percents)))
    assert f"✖ {text}" in bar
    assert "42 affected so far" in bar


def build_lab_view(error_percents, **running):
    view = build_server_view(0, **running)
    *baseline, batch = view.batches
    errors = Signal(ERRORS, "%", fmean(error_percents), error_percents)
    batch = replace(batch, observation=replace(batch.observation, signals=(errors,)))
    return replace(view, has_shell=False, batches=(*baseline, batch))


def test_lab_summary_agrees_with_an_alert_about_the_last_three_seconds():
    assert "✖ 100% of requests fail" in draw(summary, build_lab_view((0,) * 7 + (100,) * 3))


def test_lab_summary_does_not_call_an_alert_without_errors_degraded_service():
    view = replace(build_lab_view((0,) * 10, impact=4), alerts=(AlertState("ReplicationLag", True, ""),))
    bar = draw(summary, view)
    assert bar.startswith(" ▲ ReplicationLag firing")
    assert bar.endswith("alerting for 4 s")
    assert build_spec(seed=14).drill.impact.many == "seconds with an alert firing"


def test_missing_orders_come_first_although_no_request_fails():
    view = build_server_view(0, outcomes=Outcomes(missing_count=444))
    firing = (AlertState("FailoverUnavailable", True, "no replica"), AlertState("MissingOrders", True, "444 gone"))
    assert draw(summary, view).startswith(" ✖ 444 orders missing")
    assert "no errors" not in draw(summary, view)
    assert cards.build_client_card(view, APP).role.wordings[0] == "✖ 444 missing"
    assert "MissingOrders" in draw(alerts, replace(view, alerts=firing), height=1)


def test_summary_shows_no_tick_while_hardly_any_request_is_answered():
    def add_traffic(batch):
        rate = 0 if batch.state == BatchState.RUNNING else 8
        [errors] = batch.observation.signals
        signals = (errors, Signal(TRAFFIC, "/s", rate, (rate,) * len(errors.samples)))
        return replace(batch, observation=replace(batch.observation, signals=signals))

    view = build_server_view(0)
    assert "✓ no errors" in draw(summary, replace(view, alerts=()))
    view = replace(view, batches=tuple(map(add_traffic, view.batches)))
    assert draw(summary, view).split() == ["✖", "traffic", "0/s", "(usual", "8/s)"]
    assert cards.build_client_card(view, APP).role.wordings[0] == "✖ no traffic"


@pytest.mark.parametrize("state", [BatchState.CLEAN, BatchState.IMPACTED])
@pytest.mark.parametrize(
    ("alert", "first_answer", "card"),
    [("WorkStalled", "✖ work stalled", "● served"), ("Duplicates", "▲ Duplicates firing", "▲ alert firing")],
)
def test_alert_is_shown_although_no_request_fails(alert, first_answer, card, state):
    view = build_server_view(0)
    baseline, latest, running = view.batches
    history = (baseline, replace(latest, state=BatchState.IMPACTED), replace(latest, number=3, state=state))
    view = replace(view, alerts=(AlertState(alert, True, ""),), batches=(*history, replace(running, number=4)))
    assert draw(summary, view).startswith(f" {first_answer}")
    assert "✓" not in draw(summary, view)
    assert cards.build_client_card(view, APP).role.wordings[0] == card

    view = replace(view, alerts=(AlertState(alert, False, ""),))
    assert "✓ no errors" in draw(summary, view)
    assert cards.build_client_card(view, APP).role.wordings[0] == "● ok"


def test_single_pin_is_said_to_be_too_few():
    resolving = UiState().with_mode_state(DrillState(dialog="resolve"))
    assert "1 pin, but full points need 2" in draw(dialog, replace(PAGING, pins={"3 app:1": "timeout"}), resolving)


@pytest.mark.parametrize(("silent_s", "symptoms"), [(0.1, []), (6.0, ["silent 6.0 s"])])
def test_card_shows_only_a_silence_that_continues(silent_s, symptoms):
    view = build_server_view(0, ObservedProcess("db1", True, 1, 1, 74.0, silent_s=silent_s))
    assert [label.wordings[0] for label in cards.report_processes(view, 0)["db1"].symptoms] == symptoms


def test_impact_is_not_zero_while_it_is_being_measured():
    assert "measuring" in draw(metrics, PAGING)
    assert "measuring" not in draw(metrics, QUIET) + draw(metrics, MITIGATED)


def test_impact_does_not_end_before_its_repair():
    view = replace(RECOVERED, changes=(Change(84, "trainee", "fencing=on"), Change(110, "trainee", "watchdog=on")))
    assert summary.describe_impact(view) == ("✓ no impact since 1:24", "good")


def build_incident_view(last_state):
    """Return an incident drill in which 37% of the requests fail from 0:20 to 0:28, without a page."""

    def build_batch(number, state, began_s, percent):
        signals = (Signal(ERRORS, "%", percent, (percent,) * 8),)
        observation = BatchObservation(ended_ns=8 * NS, setup_s=began_s, signals=signals)
        return BatchView(number, state, 0, began_s, observation)

    return DrillView(now_s=40, batches=(build_batch(1, BatchState.CLEAN, 0, 0), build_batch(2, last_state, 20, 37)))


@pytest.mark.parametrize(
    ("state", "text", "column"),
    [
        (BatchState.CLEAN, "12 s ago: ✓ no impact ▲ errors 37%, but outcomes are correct", "12s ago"),
        (BatchState.RUNNING, "32 s ago: ✓ no impact ▲ errors 37% now, not checked yet", "latest"),
    ],
)
def test_figures_have_their_age_and_errors_beside_no_impact_are_explained(state, text, column):
    view = build_incident_view(state)
    assert draw(summary, view).split() == text.split()
    assert f"{column}   usual" in draw(metrics, view)


def test_summary_omits_the_figures_from_before_the_page():
    assert draw(summary, PAGING).split() == ["◌", "measuring", "the", "impact"]


def test_pins_from_several_batches_name_them():
    targets = ("3:ledger/payd:1", "4:ledger/payd:1")
    view = replace(MITIGATED, pins=dict.fromkeys(targets, "charged"), pin_labels=dict.fromkeys(targets, "0:44 payd"))
    assert "batch 3, 0:44 payd" in draw(pins, view)
    assert "batch" not in draw(pins, MITIGATED)


def test_wait_counts_down_in_the_summary_the_narration_and_the_resolve_dialog():
    view = replace(MITIGATED, batches=batches("✓✓✖✓▸"), wait=Wait(Awaited.RECOVERY, 11.2, Precision.UPPER_BOUND))
    resolving = UiState().with_mode_state(DrillState(dialog="resolve"))
    assert draw(summary, view).startswith(" ◌ confirming recovery: up to 12 s")
    assert "✓ no impact since" in draw(summary, view)
    assert "takes up to 12 s" in draw(console_narrator, view)
    assert "in up to 12 s" in " ".join(draw(dialog, view, resolving).split())
    assert "The recovery is confirmed" in " ".join(draw(dialog, RECOVERED, resolving).split())


def test_operation_that_takes_time_is_not_called_immediate():
    view = replace(PAGING, settings=(ServiceSetting("repair", "", "no", ("no", "yes"), True, 10),))
    assert "takes 10 s" in draw(dialog, view, UiState().with_mode_state(DrillState(dialog="mitigate")))


def test_baseline_is_used_for_a_handover():
    view = replace(QUIET, now_s=30)
    assert "Handover: Two workers charge open orders" in draw(console_narrator, view)


def test_group_of_samples_shows_the_worst_node():
    lines = tuple(
        ObservedLine(5, f"trace/{node}", f"replication lag={lag}", service="kv", value=lag)
        for node, lag in (("n1", 0), ("n2", 300), ("n3", 0))
    )
    (group,) = group_lines(1, BatchObservation(lines=lines))
    assert (group.origin, group.latest.line.text) == ("n2", "replication lag=300")


def test_event_counts_are_compared_as_rates():
    def observe(state, seconds, reads, writes):
        return ObservedBatch(1, state, BatchObservation(counts={"read": reads, "write": writes}, counted_s=seconds))

    baseline = observe(BatchState.CLEAN, 3, 15, 15)
    trends = event_trends([baseline, baseline, observe(BatchState.IMPACTED, 20, 97, 15)])
    assert [(trend.name, trend.deviation < 0, trend.deviation > 0) for trend in trends] == [
        ("write", True, False),
        ("read", False, False),
    ]


def test_request_line_names_its_method():
    line = next(line for line in seen("broken").lines if line.text.startswith("request sent"))
    assert line.text.startswith("request sent method=charge ")
    assert line.mentions("request sent method=charge")
