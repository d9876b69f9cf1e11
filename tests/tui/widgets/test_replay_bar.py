"""The replay timeline and the chapter row."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.telemetry.replay.outline import Chapter, LeaderSpan, Outline, PlaybackProgress, SearchMatches
from cluster.text.event_phrases import format_election
from tests.tui.row_text import lines, style_of
from tui.state import StatusText, UiState
from tui.widgets.drawing.spans import width_of
from tui.widgets.replay_bar import render_chapter_summary, render_timeline

PAUSED = UiState(mode="REPLAY", paused=True)
CHAPTERS = (
    Chapter(0, 1, ("5 nodes start", "n1 leads term 1")),
    Chapter(20 * SECOND, 50, ("n1 is killed", "n2 leads term 2 after 2.0 s without a leader")),
    Chapter(40 * SECOND, 90, ("acked is violated",), is_violation=True),
)
LED = (LeaderSpan(0, 0), LeaderSpan(2 * SECOND, 1), LeaderSpan(20 * SECOND, 0), LeaderSpan(22 * SECOND, 2))


def at(
    seconds: float, chapter: int = 1, *, chapters: tuple[Chapter, ...] = CHAPTERS, led: tuple[LeaderSpan, ...] = LED
) -> PlaybackProgress:
    return PlaybackProgress(round(seconds * SECOND), 50 * SECOND, chapter, Outline(chapters, led))


def line(position: PlaybackProgress, ui: UiState = PAUSED, cells: int = 51) -> str:
    """Return the timeline without the speed and the times."""
    times = " 0:00.0 / 0:50.0 "
    (row,) = lines(render_timeline(position, ui, cells + len(" ‖ 1× ") + len(times)))
    return row[len(" ‖ 1× ") :][:cells]


def test_timeline_shows_leader_terms_and_chapters() -> None:
    assert line(at(30)) == "▒▒1━━━━━━━━━━━━━━━━━┼▒2━━━━━━━●╌╌╌╌╌╌╌╌╌✖╌╌╌╌╌╌╌╌╌╌"
    assert style_of(render_timeline(at(30), PAUSED, 80), "✖") == "bad"


def test_term_of_two_digits_is_not_drawn_as_its_last_digit() -> None:
    position = at(0, led=(LeaderSpan(10 * SECOND, 9), LeaderSpan(30 * SECOND, 24)))
    assert (line(position)[10], line(position)[30]) == ("9", "★")
    assert line(position, replace(PAUSED, ascii=True))[30] == "*"


def test_timeline_has_an_ascii_form() -> None:
    shown = lines(render_timeline(at(30), UiState(mode="REPLAY", paused=True, ascii=True), 74))
    assert shown == [" = 1x %%1=================+%2=======O---------x---------- 0:30.0 / 0:50.0"]


def test_the_knob_goes_from_end_to_end() -> None:
    knobs = [line(at(seconds)).index("●") for seconds in (0, 25, 50)]
    assert knobs == [0, 25, 50]
    empty = PlaybackProgress(0, 0, 1, Outline(CHAPTERS[:1]))
    assert "●" in lines(render_timeline(empty, PAUSED, 60))[0], "an empty recording has a line, too"


def test_a_moment_without_a_leader_is_never_rounded_away() -> None:
    led = (LeaderSpan(0, 1), LeaderSpan(30 * SECOND, 0), LeaderSpan(30 * SECOND + 1_000, 2))
    assert line(at(0, led=led))[30:32] == "▒2"
    crowded = tuple(Chapter(place * SECOND // 10, place, ("a fault",)) for place in range(500))
    assert "▒" in line(at(0, led=led, chapters=crowded))[30:33]


@pytest.mark.parametrize("width", [60, 80, 200])
def test_timeline_fills_the_width(width: int) -> None:
    assert [width_of(row) for row in render_timeline(at(30), PAUSED, width)] == [width]


def test_chapter_row_shows_the_current_and_next_chapter() -> None:
    assert lines(render_chapter_summary(at(0), PAUSED, 120)) == [
        " 1 of 3  5 nodes start; n1 leads term 1   n  n1 is killed; n2 leads term 2 after 2.0 s without a leader"
    ]
    assert lines(render_chapter_summary(at(0), PAUSED, 80)) == [
        " 1 of 3  5 nodes start; n1 leads term 1   n  n1 is killed"
    ]
    assert lines(render_chapter_summary(at(25, 2), PAUSED, 60)) == [" 2 of 3  n1 is killed   n  acked is violated"]
    assert lines(render_chapter_summary(at(50, 3), PAUSED, 60)) == [" 3 of 3  acked is violated"]


def test_stepped_event_replaces_the_chapter() -> None:
    ui = UiState(mode="REPLAY", paused=True, status=StatusText("event 3 of 99: vote given, n3"), filter="vote")
    assert lines(render_chapter_summary(at(25, 2), ui, 80)) == [" 2 of 3  filter vote  event 3 of 99: vote given, n3"]


def test_recording_without_faults_is_labelled() -> None:
    calm = PlaybackProgress(0, 50 * SECOND, 1, Outline(CHAPTERS[:1], LED, is_uneventful=True))
    assert lines(render_chapter_summary(calm, PAUSED, 80)) == [
        " 1 of 1  5 nodes start; n1 leads term 1   no faults were injected"
    ]


def test_timeline_shows_search_matches() -> None:
    """Matches replace chapter marks and also show at leader changes. Violations stay visible."""
    hits = SearchMatches((10 * SECOND, 22 * SECOND, 45 * SECOND), 7, is_complete=True)
    assert line(replace(at(30), matches=hits)) == "▒▒1━━━━━━━┼━━━━━━━━━▒▒┼2━━━━━━●╌╌╌╌╌╌╌╌╌✖╌╌╌╌┼╌╌╌╌╌"


@pytest.mark.parametrize(
    ("hits", "said"),
    [
        (None, "vote  "),
        (SearchMatches(), "vote  "),
        (SearchMatches((1,), 3), "vote, 3 matches so far  "),
        (SearchMatches((1,), 1, is_complete=True), "vote, 1 match  "),
        (SearchMatches(is_complete=True), "vote, no matches  "),
    ],
)
def test_filter_match_count_is_shown(hits: SearchMatches | None, said: str) -> None:
    ui = UiState(mode="REPLAY", paused=True, filter="vote")
    assert f"filter {said}n1 is killed" in lines(render_chapter_summary(replace(at(25, 2), matches=hits), ui, 120))[0]


@pytest.mark.parametrize(("width", "election"), [(61, "n2 becomes leader of term 2"), (60, "n2 becomes leader")])
def test_election_loses_its_term_before_it_is_omitted(width: int, election: str) -> None:
    chapter = Chapter(0, 1, ("n1 is killed", f"n2 {format_election(2)} after 9 ms"))
    rows = render_chapter_summary(at(0, chapters=(chapter,)), PAUSED, width)
    assert lines(rows) == [f" 1 of 1  n1 is killed; {election} after 9 ms"]
