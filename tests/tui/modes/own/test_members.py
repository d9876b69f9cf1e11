"""The suspicions of servers: their labels, the matrix, expectations, the report and the W key."""

import pytest
from msgspec.structs import replace

from cluster.commands import parse
from cluster.core.types import SECOND
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.reports.report import Reporter
from cluster.reports.user_node_report import UserNodeReport
from cluster.scripts.expectation import ExpectationCheck
from cluster.telemetry import events as e
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.verdict import RunVerdict, Verdict
from tests.tui.modes.own.sample_servers import isolated_leader, probed_servers, report_opinions, sample_servers
from tests.tui.modes.own.test_servers import UI, dashboard
from tests.tui.row_text import joined_text, lines
from tests.tui.running_app import painted, toasts
from tui.cli.own.headless_report import format_own_report
from tui.cli.own.plain_text import describe_node
from tui.modes.own.panes import pulse, suspicion, topology
from tui.modes.own.preceding import choose_line, render_preceding
from tui.modes.own.server_names import with_server_names
from tui.modes.own.view import format_connect_command
from tui.widgets.drawing.spans import width_of


def read_matrix(view, width=60):
    rows = lines(suspicion.rows(view, UI, width, 7))[1:4]
    return [row.replace("│", " ").split() for row in rows]


def change_process(lab, node, state, after_us=1_000):
    lab.add(e.ProcessChanged(lab.tick(after_us), node, state, 4001, lab.view.nodes[node].epoch, state))


def holds(view, condition):
    check = ExpectationCheck(parse(f"expect {condition} within 1s", view.dialect), build_roster(view), view.now_us)
    return check.evaluate(view, view.now_us) is not None


def build_report(lab):
    reporter = Reporter()
    reporter.feed(lab.events)
    return UserNodeReport.build(reporter, RunVerdict(Verdict.PASS))


def test_matrix_distinguishes_suspect_failed_alive_and_unknown():
    assert read_matrix(isolated_leader().view) == [
        ["consul2", "╲", "ok", "✗part"],
        ["consul3", "0.4", "╲", "?part"],
        ["consul1", "✗part", "╱╱", "╲"],
    ]


def test_level_of_a_suspect_is_shown_whole_or_not_at_all():
    lab = probed_servers()
    report_opinions(lab, "n1", n2=("suspect", 123))
    assert read_matrix(lab.view)[0] == ["consul1", "╲", "?false", "12.3", "╱╱"]
    assert read_matrix(lab.view, 40)[0] == ["consul1", "╲", "?false", "╱╱"]


def test_opinions_from_before_a_pause_are_unknown_until_the_next_response():
    lab = probed_servers()
    report_opinions(lab, "n1", n2="failed", n3="alive")
    change_process(lab, "n1", "paused")
    report_opinions(lab, "n1", n3="alive")  # a response that was in flight
    assert not lab.view.nodes["n1"].opinions
    change_process(lab, "n1", "up")
    assert read_matrix(lab.view)[0] == ["consul1", "╲", "╱╱", "╱╱"]


@pytest.mark.parametrize(
    ("states", "is_suspected", "is_unsuspected"),
    [
        (("failed", "suspect", "alive"), True, False),
        (("failed", "failed", None), True, False),
        (("failed", "alive", None), False, False),
        (("alive", None, None), False, False),
        ((None, None, None), False, False),
        (("alive", "alive", None), False, True),
        (("failed", "alive", "alive"), False, True),
    ],
)
def test_expectation_holds_only_if_unknown_opinions_could_not_change_it(states, is_suspected, is_unsuspected):
    lab = probed_servers(4)
    for node, state in zip(("n2", "n3", "n4"), states, strict=True):
        report_opinions(lab, node, **({"n1": state} if state else {}))
    assert holds(lab.view, "consul1 suspected") is is_suspected
    assert holds(lab.view, "consul1 not suspected") is is_unsuspected


def test_expectation_holds_in_neither_direction_without_a_running_observer():
    lab = probed_servers(2)
    report_opinions(lab, "n2", n1="alive")
    change_process(lab, "n2", "paused")
    assert not holds(lab.view, "consul1 suspected")
    assert not holds(lab.view, "consul1 not suspected")


@pytest.mark.parametrize(("probes_since", "cause"), [(0, "paused"), (1, "false")])
def test_outage_explains_a_suspicion_only_until_a_later_probe_shows_none(probes_since, cause):
    lab = probed_servers()
    change_process(lab, "n2", "paused")
    resumed_us = lab.tick(3 * SECOND)
    lab.add(e.ProcessChanged(resumed_us, "n2", "up", 4001, 1, "resumed"))
    previous_us = resumed_us + (100_000 if probes_since else -100_000)
    lab.add(e.SuspicionChanged("n1", lab.tick(200_000), "n2", True, -1, "", 0, e.PeerState.FAILED, previous_us))
    assert lab.view.verdicts[-1].cause == cause


def test_detection_time_of_a_restarting_server_counts_from_its_crash():
    lab = probed_servers()
    change_process(lab, "n2", "down")
    change_process(lab, "n2", "starting", SECOND)
    report_opinions(lab, "n1", n2="failed")
    assert (lab.view.verdicts[-1].cause, lab.view.verdicts[-1].detection_us) == ("crashed", 1_250_000)


def test_partition_of_one_port_explains_only_the_suspicions_across_it():
    lab = probed_servers()
    lab.add(e.FaultBegan(lab.tick(), 1, "cut", "cut n1.peer | n2", "", ("n1",), 0, "me"))
    plan = FaultPlan(links=(LinkFault("n2", "n1.peer", cut=True, fault_id=1),))
    lab.add(e.FaultPlanChanged(lab.tick(), plan, lab.view.sides))
    report_opinions(lab, "n2", n1="suspect", n3="suspect")
    assert [verdict.cause for verdict in lab.view.verdicts] == ["partitioned", "false"]


@pytest.mark.parametrize(("healed_for_us", "cause"), [(None, "disk"), (0, "disk"), (SECOND, "false")])
def test_disk_fault_explains_the_suspicions_of_its_server_until_the_next_probe(healed_for_us, cause):
    lab = probed_servers()
    lab.add(e.FaultBegan(lab.tick(), 1, "disk", "disk n1 hang", "", ("n1",), 0, "me"))
    if healed_for_us is not None:
        lab.add(e.FaultEnded(lab.tick(), 1, "healed", ""))
        lab.tick(healed_for_us)
    report_opinions(lab, "n2", n1="suspect", n3="suspect")
    report = build_report(lab)
    assert [each["cause"] for each in report.document()["suspicions"]] == [cause, "false"]
    assert ("disk fault, detected in" in format_own_report(report)) == (cause == "disk")


def test_report_says_what_the_unchecked_checks_lacked():
    lab = sample_servers()
    for name, cases in {"acked": 0, "strict": 0, "no crashes": 3}.items():
        lab.add(e.CheckStatusChanged(lab.tick(), name, "ok", "", cases))
    report = build_report(lab)
    assert report.document()["checks"]["acked"]["state"] == "ok"
    assert [line for line in format_own_report(report).splitlines() if "check" in line[:10]] == [
        "check      strict ok",
        "check      no unexpected exits ok",
        "unchecked  write durability (no acknowledged write to read back); "
        "election safety (no leader with a role.term)",
    ]


def test_report_lists_suspicions_only_with_the_probe():
    lab = isolated_leader()
    report_opinions(lab, "n2", n1="alive")
    report = build_report(lab)
    entries = [
        (each["observer"], each["state"], each["cleared_ms"] is not None) for each in report.document()["suspicions"]
    ]
    assert entries == [("n3", "suspect", False), ("n2", "failed", True), ("n1", "failed", False)]
    assert "consul1 marked failed by consul2 at" in format_own_report(report)
    assert "suspicion" not in str(build_report(sample_servers()).document())


def test_consul_is_offered_its_own_client():
    server = replace(probed_servers().view.servers[0], client="consul://127.0.0.1:15001")
    assert format_connect_command(server) == "consul members -http-addr=127.0.0.1:15001"


def test_plain_text_names_the_suspected_peers():
    assert describe_node(isolated_leader().view, "n2").endswith("Failed: consul1 (partitioned).")


def test_why_lists_only_what_preceded_the_event():
    lab = isolated_leader()
    lab.add(e.FaultBegan(lab.tick(), 2, "delay", "delay n3 5ms", "", ("n3",), 0, "me"))
    view = with_server_names(lab.view)
    election = [line for line in view.log if line.kind == "LEADER"][-1]
    text = joined_text(render_preceding(view, election, 200))
    assert "consul2 reported itself as the leader" in text
    assert "partition consul1 | consul2,consul3 #1, still active" in " ".join(text.split())
    assert "consul3 SUSPECT consul1: partitioned" in text
    assert "MARKS" not in text
    assert "#2" not in text


def test_why_says_that_a_server_marks_its_peer_as_failed():
    view = with_server_names(isolated_leader().view)
    election = [line for line in view.log if line.kind == "LEADER"][-1]
    later = replace(election, at_us=view.log[-1].at_us + 1)
    assert "consul2 MARKS consul1 as failed" in joined_text(render_preceding(view, later, 200))


def test_why_in_the_matrix_explains_the_selected_servers_suspicion():
    line = choose_line(with_server_names(isolated_leader().view), UI, "phi")
    assert (line.node, line.kind, line.subject) == ("consul2", "FAILED", "n1")


@pytest.mark.exhaustive
async def test_roles_and_suspicions_are_visible_together_at_80x24_and_w_explains_them():
    async with dashboard(isolated_leader().view, (80, 24)) as user:
        for text in ("consul2 term 3", "★ LEADER", "suspected", "says failed"):
            assert text in user.text("topology")
        await user.press("W")
        assert "consul2 reported itself as the leader" in user.text("overlay")
        await user.pilot.press("W")
        await painted(user.pilot)
        assert "consul3 reported consul1 as suspect" in user.text("overlay")
        await user.pilot.press("escape")
        await user.press("tab")
        assert "leader t3" in user.text("nodes")
        assert "✗part" in user.text("phi")
        await user.press(*["tab"] * 5, "up", "up", "W")
        assert "consul2 reported consul1 as failed" in user.text("overlay")
        await user.pilot.press("escape")
        await user.press(*["up"] * 3, "W")
        assert "select one in EVENTS" in toasts(user.app)[-1]


@pytest.mark.parametrize("pane", [suspicion, topology])
@pytest.mark.parametrize(("width", "height"), [(1, 1), (12, 3), (32, 8), (58, 16), (118, 30)])
def test_pane_stays_within_its_size(pane, width, height):
    for view in (isolated_leader().view, probed_servers(9, "x" * 24).view, probed_servers(32).view):
        rows = pane.rows(view, UI, width, height)
        assert len(rows) <= height
        assert all(width_of(row) <= width for row in rows)


@pytest.mark.parametrize(("width", "expected"), [(44, "2 say alive"), (120, "consul2 says alive")])
def test_opinions_below_a_card_are_never_clipped(width, expected):
    lab = probed_servers()
    for observer in ("n2", "n3"):
        report_opinions(lab, observer, n1=("alive", -1))
    below = "\n".join(lines(topology.rows(lab.view, UI, width, 24))).partition("SUSPECTED BY")[2].partition("\n")[2]
    assert expected in below
    assert "…" not in below


def test_summary_bar_omits_what_the_servers_cannot_report():
    with_probe, without = (
        joined_text(pulse.rows(lab.view, UI, 120, 1)) for lab in (probed_servers(), sample_servers())
    )
    assert "φ" in with_probe
    assert "φ" not in without
    assert "rumor" not in with_probe + without
