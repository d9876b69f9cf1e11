"""Text from a run cannot change the structure of an exported document, or the notes about it."""

import json
import re
import xml.etree.ElementTree as ET
from unittest.mock import patch

import pytest
from hypothesis import example, given, settings

from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.exports.chrome import export_chrome
from cluster.debugger.exports.export_notes import export_hints
from cluster.debugger.exports.mermaid import export_mermaid
from cluster.debugger.exports.shiviz import PARSER_REGEX, export_shiviz
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.tracing.turns import ExternalEvent
from cluster.text.escaping import escape_line
from tests.cluster.debugger.runs import traced_run
from tests.cluster.text.test_escaping import HOSTILE_TEXT, controls_in
from tui.modes.debugger.svg_export import export_svg

pytestmark = pytest.mark.exhaustive

TURNS = traced_run(Setup(seed=4, nodes=3, uniform_environment=True, fault_kinds=(), steps=300))[0].turns
LAST = TURNS[-1].step
for_hostile_text = settings(max_examples=25, deadline=None)


def story_with(text):
    """Build a trace in which `text` is the evidence of a violation."""
    trace = RunTrace(PROTOCOLS)
    for turn in TURNS:
        trace.add(turn)
    trace.add(ExternalEvent(LAST, CheckStatusChanged(TURNS[-1].at_us, "invariant", "violated", f"BEGIN{text}END", 1)))
    return trace


@for_hostile_text
@given(HOSTILE_TEXT)
@example("\n    n1->>n2: injected; participant n9")
def test_mermaid_keeps_its_statements(text):
    def statements(document):
        return [statement.partition(":")[0] for statement in re.split(r"[\n;]", re.sub(r"#\d+;", "?", document))]

    document = export_mermaid(story_with(text), 0, LAST).document
    assert statements(document) == statements(export_mermaid(story_with("word"), 0, LAST).document)
    assert f"BEGIN{escape_line(text)}END" in re.sub(r"#(\d+);", lambda entity: chr(int(entity[1])), document)


@for_hostile_text
@given(HOSTILE_TEXT)
@example('\rn9 {"n9": 1}\u2028')
def test_shiviz_keeps_its_hosts_and_clocks(text):
    def clocks(export):
        return [
            (host, json.loads(clock))
            for _, host, clock in re.findall(PARSER_REGEX.replace("?<", "?P<"), export.document)
        ]

    with patch("cluster.debugger.exports.shiviz.describe_turn", return_value=text):
        export = export_shiviz(story_with("word"), 0, LAST)
    assert escape_line(text) in export.document
    assert clocks(export) == clocks(export_shiviz(story_with("word"), 0, LAST))
    assert export.event_count == len(clocks(export)) > 0
    assert controls_in(export.document) == {"\n"}


@for_hostile_text
@given(HOSTILE_TEXT)
def test_chrome_trace_keeps_the_text(text):
    document = export_chrome(story_with(text), 0, LAST).document
    values = [value for event in json.loads(document)["traceEvents"] for value in event.get("args", {}).values()]
    assert f"BEGIN{text}END" in values
    assert controls_in(document) == set()


@for_hostile_text
@given(HOSTILE_TEXT)
@example("\x1b</text><script/>")
def test_svg_is_well_formed_and_has_only_its_own_elements(text):
    root = ET.fromstring(export_svg(story_with(text), 0, LAST).document.encode())
    assert {element.tag.partition("}")[2] for element in root.iter()} == {"svg", "rect", "g", "text"}
    assert "BEGIN" in "".join(root.itertext())


def test_svg_notes_come_from_the_row_count_and_not_from_the_text(monkeypatch):
    trace = story_with(" and 7 more rows ")
    assert list(export_hints("svg", export_svg(trace, 0, LAST))) == []
    monkeypatch.setattr("tui.modes.debugger.svg_export.ROWS_MAX", 2)
    omitted = export_svg(trace, 0, LAST).rows_omitted
    monkeypatch.setattr("tui.modes.debugger.svg_export.ROWS_MAX", 1)
    export = export_svg(trace, 0, LAST)
    assert export.rows_omitted == omitted + 1 > 1
    (note,) = export_hints("svg", export)
    assert str(export.rows_omitted) in note
