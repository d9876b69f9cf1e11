"""`faultline drills`: history, due incidents, rescoring and comparison."""

import json
import os
import re
import time
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from scenarios.drill.model.log import Remark
from scenarios.drill.report.history import save
from scenarios.drill.saved.resumable import CHECKPOINT_NAME, DAY_S, Checkpoint, ResumeState
from scenarios.drill.saved.saved_drill import FORMAT, SavedDrill, from_document, write
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.drill.report.test_history import drill
from tests.scenarios.drill.scoring.test_scoring import log
from tui.cli import run
from tui.cli.drill.report import build_drill_json, format_drill_report
from tui.cli.exits import GOOD, USAGE
from tui.cli.menu import entries
from tui.cli.user_paths import drills_home


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    home = drills_home()
    assert home is not None
    return home


def ago(days: float, slug: str = "stale-lock-holder", *, well: bool = True) -> SavedDrill:
    return drill(time.time() / DAY_S - days, slug, well=well)


def test_rescoring_reproduces_the_saved_score(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    saved = [ago(2), ago(1, "stale-config-read", well=False)]
    paths = [save(home, one) for one in saved]
    assert run(["drills", "--score", "--json"]) == GOOD
    assert [one["score"]["total"] for one in json.loads(capsys.readouterr().out)["drills"]] == [
        one.score.total for one in saved
    ]
    assert run(["drills", "--score", str(home)]) == GOOD
    folder = capsys.readouterr().out
    assert run(["drills", "--score", *map(str, paths)]) == GOOD
    assert capsys.readouterr().out == folder
    assert f"stale-lock-holder: {saved[0].score.total} of 100" in folder


def test_rescoring_corrects_an_edited_score(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    saved = ago(2, well=False)
    save(home, replace(saved, score=replace(saved.score, total=100)))
    run(["drills", "--score", "--json"])
    assert json.loads(capsys.readouterr().out)["drills"][0]["score"]["total"] == saved.score.total < 100


def test_drill_with_an_injected_fault_is_marked_incomparable(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    plain, changed = ago(2), ago(1)
    save(home, plain)
    save(home, replace(changed, log=replace(changed.log, remarks=(Remark(1.0, "inject", "pause payd 3s"),))))
    assert run(["drills"]) == GOOD
    told = capsys.readouterr().out
    assert (told.count(f"{plain.score.total}*"), told.count("an instructor injected")) == (1, 1)


def test_at_most_three_are_due_and_no_two_of_a_family(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    slugs = ("stale-lock-holder", "election-storm", "stale-config-read", "ot-divergence", "double-refund")
    for days, slug in enumerate(slugs, 2):
        save(home, ago(days, slug))
    assert run(["drills", "--due", "--json"]) == GOOD
    assert [one["log"]["plan"]["slug"] for one in json.loads(capsys.readouterr().out)["drills"]] == [
        "double-refund",
        "ot-divergence",
        "stale-config-read",
    ]


def test_next_due_date_is_shown_when_nothing_is_due(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run(["drills", "--due"])
    assert "your first drill" in capsys.readouterr().out
    save(home, ago(0))
    run(["drills", "--due"])
    assert "The next is stale-lock-holder on " in capsys.readouterr().out


def test_history_has_one_row_per_drill_in_a_narrow_terminal(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for days, slug in enumerate(("stale-lock-holder", "split-brain-scheduler")):
        save(home, ago(days, slug))
    for width, when in ((80, r"\d{4}-\d\d-\d\d  s"), (120, r"\d{4}-\d\d-\d\d \d\d:\d\d  s")):
        monkeypatch.setenv("COLUMNS", str(width))
        run(["drills"])
        head, *rows = capsys.readouterr().out.splitlines()
        assert (len(rows), head.split()[0]) == (2, "date")
        assert all(re.match(when, row) and len(row) <= width for row in rows)


def test_comparison_groups_drills_by_seed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name, one in (("ann", ago(1)), ("ben", ago(1, well=False)), ("cyd", ago(1, "stale-config-read"))):
        write(tmp_path / f"{name}.json", one)
    assert run(["drills", *(str(tmp_path / f"{name}.json") for name in ("ann", "cyd", "ben"))]) == GOOD
    first, second, *_ = capsys.readouterr().out.split("\n\n")
    assert [line.split()[0] for line in first.splitlines()[2:]] == ["ann", "ben"]
    assert second.startswith("stale-config-read, seed 7, level 2, scoring rules 3\n")


def test_interrupted_drill_is_listed_and_running_drill_is_not(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    unfinished = replace(ago(0, well=False), ended=False)
    gone = next(pid for pid in range(99_999, 1, -1) if not Path(f"/proc/{pid}").exists())
    write(home / CHECKPOINT_NAME.format(stamp="20261223-120000", pid=gone), unfinished)
    write(home / CHECKPOINT_NAME.format(stamp="20261223-120001", pid=os.getpid()), unfinished)
    run(["drills"])
    _, row, how = capsys.readouterr().out.splitlines()
    assert row.endswith("  interrupted")
    assert "`faultline drills --score`" in how
    run(["drills", "--due"])
    assert "your first drill" in capsys.readouterr().out


def test_resumable_drill_is_listed_without_its_incident(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    gone = next(pid for pid in range(99_999, 1, -1) if not Path(f"/proc/{pid}").exists())
    had = ago(0, well=False)
    lost = Checkpoint(FORMAT, had.at_s, True, had.log, had.score, ended=False, resume_state=ResumeState(1.0, {}))
    write(home / CHECKPOINT_NAME.format(stamp="20261223-120000", pid=gone), lost)
    run(["drills"])
    told = capsys.readouterr().out
    assert "`faultline drill --join`" in told
    assert had.log.plan.slug not in told


def test_unscored_drill_does_not_make_an_incident_due(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    busy = ago(3, well=False)
    save(home, replace(busy, score=replace(busy.score, unscored_reason="the machine was too busy")))
    run(["drills", "--due"])
    assert "your first drill" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (["--due", "--score"], "choose only one of"),
        (["--due", "a.json"], "omit the FILE arguments"),
        (["none.json"], "No such file"),
        (["."], "no saved drills"),
    ],
)
def test_invalid_arguments_are_a_one_line_error(
    arguments: list[str], why: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert run(["drills", *arguments]) == USAGE
    said = capsys.readouterr().err
    assert why in said
    assert said.count("\n") == 1


def test_unfinished_drill_has_one_score_at_the_end_of_its_report_and_in_the_menu(monkeypatch, tmp_path) -> None:
    played = log("..✖✖✖✖")
    score = score_drill(played)
    drill = SavedDrill(FORMAT, 0.0, False, played, score, ended=False)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setattr(entries, "read_drill", lambda path: drill)
    assert format_drill_report(drill).endswith(f"(interrupted): {drill.score.total} of 100")
    assert entries._summarize_drill(tmp_path)[1] == f"Drill interrupted: {drill.score.total} of 100"


def test_report_shows_each_change_with_its_isolated_effect() -> None:
    """One effect comes from the surrounding batches, the other from `matrix --save`."""
    played = log("..✖✖✖✖", (24, "set", "ttl_ms=2000"))
    one = SavedDrill(FORMAT, 0.0, True, played, score_drill(played))
    report = " ".join(format_drill_report(one).split())
    observed = "10 violations (batch 3) → 10 violations (batch 4)"
    assert f"ttl_ms=2000 [needless; when tested alone: no effect]: {observed}" in report
    assert "fix fencing=on (minimal fix)" in report
    document = build_drill_json(one)
    assert document["changed"] == [
        {
            "settings": ("ttl_ms=2000",),
            "before": 10,
            "after": 10,
            "served_before": 1.0,
            "served_after": 1.0,
            "does": "changes nothing",
            "why": "",
        }
    ]
    assert document["cure"] == ("fencing=on",)
    assert from_document(msgspec.json.decode(msgspec.json.encode(document)), SavedDrill, "report") == one
