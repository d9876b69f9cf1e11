"""The debugger on a recorded run of servers."""

import zlib

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import SECOND
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.telemetry.event_types.messages import MessageRecord, MessagesLogged
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import StderrLine, StderrLogged
from cluster.telemetry.events import CheckStatusChanged, SuspicionChanged
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.sim.repros import repro
from tui.modes.debugger.panes.diagram import render_all_rows
from tui.modes.debugger.run import build_branch

OPENED = replace(
    build_opened_event(run="run", seed=0, nodes=("n1", "n2"), voters=("n1", "n2"), policy=Policy()),
    at_us=0,
    servers=(ServerInfo("n1", "main", "main"), ServerInfo("n2", "copy", "copy")),
)
LOGS = StderrLogged(3, (StderrLine(3, "n1", "lost n2, the copy"), StderrLine(1, "n2", "copy is ready")))
SUSPICION = SuspicionChanged("n1", 2, "n2", True, -1, "", 0)


def open_run(*events):
    run = ObservedRun(OPENED, over=True)
    for event in events:
        run.add_event(event)
    run.merge_until(100 * SECOND)
    return ReadOnlyDebugger(run, lambda *_: None)


def operate(at_s, f, key, value):
    return [HistoryLine(1, kind, f, key, (value,), at_s * SECOND + i, "n2") for i, kind in enumerate(("invoke", "ok"))]


def list_evidence(debugger):
    lines = debugger.execute("why violation").text
    return lines[lines.index("Evidence, by step:") + 2 :]


def test_timeline_names_the_servers_but_leaves_their_logs_unchanged():
    rows = render_all_rows(build_branch(open_run(LOGS, SUSPICION).run), 80)
    heading, *lines = ("".join(text for text, _ in row) for row in rows)
    assert heading.split()[::2] == ["main", "copy"]
    assert [line[10:] for line in lines] == [
        "copy logs “copy is ready”",
        "main reports copy as suspected",
        "main logs “lost n2, the copy”",
    ]


@pytest.mark.parametrize(
    ("pattern", "steps"), [("copy", [1, 2, 3]), ("copy from copy", [1]), ("lost copy", [3]), ("copy suspected", [2])]
)
def test_find_searches_logs_and_suspicions(pattern, steps):
    assert [match.step for match in open_run(LOGS, SUSPICION).execute(f"find {pattern}").matches] == steps


@pytest.mark.parametrize(
    "pattern",
    [
        "Ready to accept",
        'containing "ready to accept"',
        "accept from peers with TLS from copy",
        "leader changed",
        "disk from copy",
    ],
)
def test_find_takes_keywords_in_a_phrase_as_text(pattern):
    line = StderrLine(4, "n2", "Ready to accept from peers with TLS: leader changed on disk")
    assert [match.step for match in open_run(LOGS, StderrLogged(4, (line,))).execute(f"find {pattern}").matches] == [3]


def test_lost_write_is_cited_rather_than_an_earlier_stale_read():
    debugger = open_run(
        *operate(1, "write", "slot/1", "1"),
        *operate(2, "write", "slot/2", "2"),
        *operate(3, "read", "slot/1", None),
        *operate(4, "read", "slot/1", "1"),
        *operate(5, "read", "slot/2", None),
        CheckStatusChanged(6 * SECOND, "acked", "violated", "", 2),
    )
    assert list_evidence(debugger) == (
        " 4  c1 write key slot/2 = 2 on copy: ok",
        "10  c1 read key slot/2 = nothing on copy: ok",
    )


def test_witness_row_is_at_the_end_of_its_operation():
    cited = CitedOperation(0, "c1", "n2", 0, 0, invoked_us=2 * SECOND)
    debugger = open_run(
        *(line for at_s in (1, 2, 3) for line in operate(at_s, "read", "0", "1")),
        CheckStatusChanged(4 * SECOND, "linearizable", "violated", "", 3),
        RunChecked(4 * SECOND, witness=("2.0000 to 2.0000 s: c1 read 1 on n2",), cited=(cited,)),
    )
    assert list_evidence(debugger) == ("4  2.0000 to 2.0000 s: c1 read 1 on copy",)


def test_packet_cannot_be_dropped():
    with pytest.raises(UsageError, match="cannot be changed one by one"):
        open_run(LOGS).execute("drop m1")


def test_oversized_recording_loses_its_oldest_packets_before_any_log(monkeypatch):
    monkeypatch.setattr(repro, "RECORDING_BYTES_MAX", 3_000)
    packets = (MessageRecord(i, i, "n1", "n1", "n2", "tcp", f"<{i}>", 1, "delivered", i) for i in range(100))
    frames = zlib.decompress(repro.encode_recording([OPENED, LOGS, *(MessagesLogged(0, (each,)) for each in packets)]))
    assert [text in frames for text in (b"copy is ready", b"<0>", b"<99>")] == [True, False, True]
