"""The time to recover and the impact beside those of earlier attempts, in the debrief and in `faultline drills`."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.drill.report.attempts import list_attempts
from scenarios.drill.report.history import save
from scenarios.drill.saved.saved_drill import QUIT, read
from tui.cli import run
from tui.cli.drill.report import format_drill_report
from tui.cli.user_paths import drills_home
from tui.modes.drill.panes import score, status
from tui.modes.drill.past import PastDrill
from tui.state import UiState

RELEASED = Path(__file__).parents[3] / "released"
SAMPLE = read(RELEASED / "0b0cc732/drill-7.json")  # recovered after 34.7 s, with 62 + 145 + 61 failed requests


def earlier(days, recover_s, cause="cleanup", level=3, *, is_solved=True):
    """Return a copy of the sample with 62 failed requests."""
    plan = replace(SAMPLE.log.plan, cause=cause, root_cause_id=cause, level=level)
    times = replace(SAMPLE.score.times, recover_s=recover_s)
    return replace(
        SAMPLE,
        at_s=SAMPLE.at_s - days * 86_400,
        log=replace(SAMPLE.log, plan=plan, batches=SAMPLE.log.batches[:3]),
        score=replace(SAMPLE.score, times=times, recovered=recover_s is not None, is_diagnosis_correct=is_solved),
    )


HISTORY = [earlier(3, 200, level=1), earlier(2, 90), earlier(1, None, "secret", is_solved=False), SAMPLE]


def words(rows):
    return " ".join(" ".join("".join(text for text, _ in row) for row in rows).split())


@pytest.mark.parametrize("path", sorted(RELEASED.glob("*/drill-*[0-9].json")), ids=lambda path: path.parent.name)
def test_figures_are_those_of_the_saved_result(path):
    saved = json.loads(path.read_text())["score"]
    (attempt,) = list_attempts(read(path), [])
    assert (attempt.recover_s, attempt.impact) == (saved["times"]["recover"], saved["harm"]["count"])


def test_cause_that_was_saved_without_an_id_is_recognized():
    _, first = list_attempts(read(RELEASED / "8989f0a1/drill-2.json"), [read(RELEASED / "39103c26/drill-1.json")])
    assert first.same_cause
    assert {"scoring rules 1", "counted in violations"} <= {*first.caveats}


def test_unfinished_and_later_drills_are_not_compared():
    quit_drill = replace(earlier(1, None), ended=False, stop_reason=QUIT)
    assert len(list_attempts(SAMPLE, [quit_drill, earlier(-1, 5)])) == 1
    assert list_attempts(quit_drill, HISTORY) == ()


def test_debrief_compares_with_the_last_attempt_at_the_same_cause():
    view = PastDrill(SAMPLE, HISTORY).view
    line = words(status.rows(view, UiState(), 80, 1))
    assert line == "Same cause: recovery 90 s → 35 s, failed or slow requests 62 → 268"
    for text in (words(score.rows(view, UiState(), 78, 16)), " ".join(format_drill_report(SAMPLE, HISTORY).split())):
        for row in (
            "this drill 35 s 268",
            "90 s 62 same cause",
            "200 s 62 same cause, level 1",
            "never 62 other cause",
        ):
            assert row in text
        assert "secret" not in text


@pytest.mark.exhaustive
@pytest.mark.parametrize("from_files", [False, True])
def test_drills_shows_a_trend_for_each_cause(from_files, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    for drill in HISTORY:
        save(drills_home(), replace(drill, trainee="Ann"))
    command = ["drills", str(drills_home())] if from_files else ["drills"]
    run(command)
    text = " ".join(capsys.readouterr().out.split())
    assert "cleanup 200 s* → 90 s → 35 s 62 → 62 → 268 ? → ? → ? (unsolved) never 62 ?" in text
    assert "* not directly comparable: level 1" in text
    assert from_files or "secret" not in text
    run([*command, "--json"])
    solved, unsolved = json.loads(capsys.readouterr().out)["trends"]
    assert [attempt["recover_s"] for attempt in solved["attempts"]] == [200, 90, 34.7]
    assert unsolved["cause"] is None
