"""Exported traces meet the requirements of ShiViz, Perfetto and Mermaid."""

import json
import re
from collections import Counter, defaultdict
from itertools import pairwise
from typing import Any

import msgspec
import pytest

from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.exports.chrome import export_chrome
from cluster.debugger.exports.export_notes import export_hints
from cluster.debugger.exports.mermaid import CHARACTERS_MAX, export_mermaid
from cluster.debugger.exports.shiviz import PARSER_REGEX, export_shiviz
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import GOSSIP
from cluster.telemetry.tracing.turns import ExternalEvent
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run

pytestmark = pytest.mark.exhaustive

TRACE, COURSE = traced_run(PARTITIONED)
LAST = COURSE.world.steps
# A run with lost, duplicated and reordered messages, crashes and pauses.
ROUGH = Setup(seed=7, steps=5_000)
LEADER = election_wins(TRACE)[1]
Event = dict[str, Any]
EVENT = re.compile(PARSER_REGEX.replace("?<", "?P<") + r"\n")


def _chrome_events(first: int, last: int) -> list[Event]:
    return [
        event for event in json.loads(export_chrome(TRACE, first, last).document)["traceEvents"] if event["ph"] != "M"
    ]


def _is_loss_now(opened: Event, event: Event) -> bool:
    """Check whether `opened` is an instant marker at the time of `event`, and so still counts as open."""
    return bool(opened["ph"] == "i" and opened["ts"] == event["ts"])


def test_shiviz_vector_clocks_are_consistent() -> None:
    """ShiViz requires each host to count its events from 1 without gaps, and clocks to refer to earlier events."""
    seen: Counter[str] = Counter()
    known: dict[str, dict[str, int]] = defaultdict(dict)
    events = EVENT.findall(export_shiviz(TRACE, 0, LAST).document)
    assert len(events) > 1_000
    for _, host, written in events:
        clock = json.loads(written)
        seen[host] += 1
        assert clock[host] == seen[host]
        assert all(0 < count <= seen[other] for other, count in clock.items())
        assert all(clock.get(other, 0) >= count for other, count in known[host].items())
        known[host] = clock


def test_shiviz_arrows_match_received_messages() -> None:
    """ShiViz draws an arrow wherever an event's clock advances for another node."""
    rough, course = traced_run(ROUGH)
    known: dict[str, dict[str, int]] = defaultdict(dict)
    arrows = 0
    for text, host, written in EVENT.findall(export_shiviz(rough, 0, course.world.steps).document):
        clock = json.loads(written)
        news = {other for other, count in clock.items() if other != host and count > known[host].get(other, 0)}
        taken = re.search(r" receives \w+ m\d+ from (n\d+)", text)
        assert not news or (taken is not None and taken[1] in news), text
        arrows += bool(news)
        known[host] = clock
    assert arrows > 1_000


def test_shiviz_file_starts_with_its_parser_expression() -> None:
    """“Select a file” reads the first line as the regular expression, the second as a delimiter, then the events."""
    parser, delimiter, event, clock, *_ = export_shiviz(TRACE, 0, LAST).document.splitlines()
    assert (parser, delimiter) == (PARSER_REGEX, "")
    assert event.endswith("starts a pre-vote for term 1")
    assert clock == 'n1 {"n1": 1}'


def test_shiviz_clocks_of_a_step_range_start_at_one() -> None:
    (first, *_) = re.findall(r"^(n\d) ({.*})$", export_shiviz(TRACE, 900, 950).document, re.MULTILINE)
    assert json.loads(first[1]) == {first[0]: 1}


def test_chrome_slices_nest_and_arrows_link_send_to_receive() -> None:
    """Perfetto reads events in order, and binds an arrow to the innermost open slice of its track."""
    opened: dict[int, list[Event]] = defaultdict(list)
    ends: dict[int, list[str]] = defaultdict(list)
    for event in _chrome_events(0, LAST):
        if event["ph"] not in "Xisf":
            continue
        track = opened[event["tid"]]
        while track and track[-1]["ts"] + track[-1].get("dur", 0) <= event["ts"] and not _is_loss_now(track[-1], event):
            track.pop()
        if event["ph"] in "Xi":
            assert not track or event["ts"] + event.get("dur", 0) <= track[-1]["ts"] + track[-1].get("dur", 0) + 1e-6
            track.append(event)
        else:
            ends[event["id"]].append(f"{event['ph']} {track[-1]['args']['step']}")
    expected = {
        sent.number: [f"s {turn.step}", f"f {taken.step}"]
        for turn in TRACE.turns
        for sent in turn.sent
        if sent.kind != GOSSIP and (taken := TRACE.handling_turn(sent.number)) is not None
    }
    assert len(expected) > 1_000
    assert ends == expected


def test_chrome_shows_faults_leaders_and_losses() -> None:
    part = _chrome_events(LEADER.step - 20, LEADER.step + 20)
    (fault,) = [event for event in part if event["cat"] == "fault"]
    assert fault["name"] == "fault #1: partition n1,n2 | n3,n4,n5 for 420ms"
    assert fault["ts"] == min(event["ts"] for event in part), "it began before the part"
    old, new = sorted((event for event in part if event["cat"] == "leader"), key=lambda event: str(event["name"]))
    assert (old["name"], old["tid"]) == ("leader of term 1", 1)
    assert (new["name"], new["ts"]) == ("leader of term 2", LEADER.at_us)
    assert any(event["name"] == "RequestVote to n1, n2 lost: network partition (fault #1)" for event in part)


def test_chrome_faults_share_tracks_and_simultaneous_losses_share_a_marker() -> None:
    """A track for each of 50 faults, or a marker for each message lost in a crash, would fill the window."""
    rough, course = traced_run(Setup(seed=2, steps=20_000))
    events = json.loads(export_chrome(rough, 0, course.world.steps).document)["traceEvents"]
    tracks: dict[int, list[tuple[float, float]]] = defaultdict(list)
    for event in events:
        if event.get("cat") == "fault":
            tracks[event["tid"]].append((event["ts"], event["ts"] + event["dur"]))
    assert all(end <= begin for track in tracks.values() for (_, end), (begin, _) in pairwise(track))
    assert sum(map(len, tracks.values())) > 4 * len(tracks)
    marks = [event for event in events if event["ph"] == "i"]
    assert max(Counter((event["tid"], event["ts"]) for event in marks).values()) <= 2, "of two reasons"
    lost = [
        one.number
        for one in rough.losses
        if (message := rough.find_message(one.number)) is not None and message.sent.kind != GOSSIP
    ]
    assert sum(len(event["args"]["messages"]) for event in marks) == len(lost) > 2 * len(marks)


def test_chrome_leader_slice_ends_at_step_down() -> None:
    (gave_up,) = [turn for turn in TRACE.turns if (role := turn.change("role")) is not None and role.before == "leader"]
    (reign,) = [event for event in _chrome_events(0, LAST) if event["name"] == "leader of term 1"]
    assert reign["ts"] + reign["dur"] == pytest.approx(gave_up.at_us)


def test_chrome_nodes_are_not_the_main_thread_and_slices_have_a_readable_width() -> None:
    slices = [event for event in _chrome_events(0, LAST) if event["ph"] == "X"]
    assert not {event["tid"] for event in slices} & {event["pid"] for event in slices}
    lengths = sorted(event["dur"] for event in slices if event["cat"] != "leader")
    assert lengths[len(lengths) // 2] == pytest.approx(100)


def test_mermaid_is_truncated_at_the_github_limit_with_a_note() -> None:
    longer, course = traced_run(msgspec.structs.replace(PARTITIONED, steps=12_000))
    whole = export_mermaid(longer, 0, course.world.steps).document
    assert len(whole) <= CHARACTERS_MAX
    assert "the diagram ends here, before step" in whole.splitlines()[-1]
    part = export_mermaid(TRACE, 830, 900).document
    assert "the diagram ends here" not in part
    assert re.search(r"n\d-xn\d: RequestVote term 2.*fault #35;1", part)
    assert not re.search(r"#(?!\d+;)", part)  # "#" starts an entity
    arrow, note = r"n\d+(->>|-x)n\d+: .+", r"Note over n\d+(,n\d+)?: .+"
    assert all(re.fullmatch(rf"    (participant n\d+|{arrow}|{note})", line) for line in part.splitlines()[2:])


def test_mermaid_declares_all_arrow_endpoints_in_order() -> None:
    """Mermaid would place undeclared nodes after all the others."""
    won = election_wins(TRACE)[1]
    part = export_mermaid(TRACE, won.step, won.step).document
    assert "-xn1: AppendEntries" in part
    assert re.findall("participant (n[0-9])", part) == ["n1", "n2", "n3", "n4", "n5"]


def test_empty_step_range_can_be_exported() -> None:
    quiet = next(step for step in range(500, 900) if not TRACE.turns_at(step) and not TRACE.events_at(step))
    for document in (
        export_mermaid(TRACE, quiet, quiet).document,
        export_shiviz(TRACE, quiet, quiet).document,
        export_chrome(TRACE, quiet, quiet).document,
    ):
        assert isinstance(document, str)
    assert "participant n1" in export_mermaid(TRACE, quiet, quiet).document


def test_violation_is_marked_and_simultaneous_losses_are_merged() -> None:
    trace = RunTrace(PROTOCOLS)
    for turn in TRACE.turns[:50]:
        trace.add(turn)
    at_us = trace.turns[-1].at_us
    trace.add(
        ExternalEvent(
            trace.last_step, CheckStatusChanged(at_us, "reads are fresh", "violated", "k: n1 answered 'old'", 1)
        )
    )
    (mark,) = (
        event
        for event in json.loads(export_chrome(trace, 0, LAST).document)["traceEvents"]
        if event.get("cat") == "law"
    )
    assert (mark["name"], mark["ts"], mark["s"]) == ("'no stale reads' violated", at_us, "t")
    asked = next(
        turn for turn in TRACE.turns if turn.step > 850 and any(sent.kind == "RequestVote" for sent in turn.sent)
    )
    document = export_shiviz(TRACE, asked.step, asked.step).document
    assert re.search(r"; RequestVote to n1, n2 lost \(m\d+, m\d+\): network partition \(fault #1\)\n", document)


def test_mermaid_counts_omitted_messages_and_escapes_tags() -> None:
    part = export_mermaid(TRACE, 700, 760).document
    counted = sum(
        int(count) for count in re.findall(r": (\d+) heartbeats? (?:and|or) gossip messages?$", part, re.MULTILINE)
    )
    left_out = [
        turn
        for turn in TRACE.turns
        if 700 <= turn.step <= 760 and turn.input_kind in ("Heartbeat", "HeartbeatResponse", "Gossip")
    ]
    assert counted == len(left_out) > 0
    started = ProcessChanged(at_us=0, node="n1", state="down", pid=0, epoch=0, reason="exited <early>; #3")
    trace = RunTrace(PROTOCOLS)
    trace.add(msgspec.structs.replace(TRACE.turns[0], step=0))
    trace.add(ExternalEvent(0, started))
    assert "n1 is down: exited #60;early>#59; #35;3" in export_mermaid(trace, 0, 0).document


def test_mermaid_wraps_arrow_labels() -> None:
    lines = [
        line.partition(": ")[2]
        for line in export_mermaid(TRACE, 0, LAST).document.splitlines()
        if re.match(r" +n\d+-", line)
    ]
    assert "RequestVote term 2<br/>last index 20 (term 1)<br/>network partition (fault #35;1)" in lines
    assert max(len(part) for line in lines for part in line.split("<br/>")) < 40


def test_mermaid_omits_nodes_that_only_gossip() -> None:
    trace, course = traced_run(Setup(seed=9, nodes=12, uniform_environment=True, fault_kinds=(), steps=1_500))
    document = export_mermaid(trace, 0, course.world.steps).document
    assert re.findall(r"participant (\w+)", document) == ["n1", "n2", "n3", "n4", "n5"], "the others only gossip"
    assert "Note over n1,n5: 12 nodes are up: started" in document
    assert "Note over n1,n5: n1, n2, n3, n4, n5 are up: started" in export_mermaid(TRACE, 0, LAST).document


def test_notes_name_the_viewer_and_what_was_left_out() -> None:
    longer, course = traced_run(msgspec.structs.replace(PARTITIONED, steps=12_000))
    whole = export_mermaid(longer, 0, course.world.steps)
    assert whole.document.endswith(f" {whole.ends_before_step}\n")
    (note,) = export_hints("mermaid", whole)
    assert f"'from {whole.ends_before_step}'" in note
    assert not list(export_hints("mermaid", export_mermaid(TRACE, 830, 900)))
    assert len(list(export_hints("shiviz", export_shiviz(TRACE, 0, LAST)))) == 1
    assert len(list(export_hints("shiviz", export_shiviz(longer, 0, course.world.steps)))) == 2
    assert "ui.perfetto.dev" in next(export_hints("chrome", export_chrome(TRACE, 0, LAST)))
