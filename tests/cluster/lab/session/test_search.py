"""Incremental search for log lines in a recording."""

from pathlib import Path

import pytest

from cluster.core.types import SECOND
from cluster.lab.session.playback import Playback
from cluster.lab.session.search import POSITIONS_MAX
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import SearchMatches
from tests.cluster.lab.session.test_playback import _file, _frames
from tests.cluster.telemetry.sample_events import opened, process

pytestmark = pytest.mark.exhaustive

DRILL = Path(__file__).parents[3] / "tui" / "golden" / "drill.flt"


def leads(line: LogLine) -> bool:
    return line.kind == "LEADER"


def test_search_finds_the_same_lines_as_stepping() -> None:
    tape = Playback.open(str(DRILL))
    stepped = []
    while not tape.at_end:
        view = tape.step_line(1, leads)
        if leads(view.log[-1]):
            stepped.append(view.latest_event_us - tape.recording.began_us)
    search = tape.search(leads)
    hits = search.advance(60.0)
    tape.recording.close()
    assert len(stepped) >= 2
    assert hits == SearchMatches(tuple(stepped), len(stepped), is_complete=True)


def test_search_resumes_and_keeps_a_bounded_number_of_positions(tmp_path: Path) -> None:
    changes = [
        process("n1", "up" if number % 2 else "paused", SECOND + number * 1_000)
        for number in range(2 * POSITIONS_MAX + 100)
    ]
    tape = Playback.open(_file(tmp_path, *_frames([[opened(SECOND), *changes]])))
    search, slices = tape.search(lambda line: line.node == "n1"), 0
    while not search.hits.is_complete:
        search.advance(0.001)
        slices += 1
    tape.recording.close()
    assert slices > 1
    assert search.hits.count == len(changes)
    assert POSITIONS_MAX / 2 < len(search.hits.at_us) <= POSITIONS_MAX + 1
