"""Named results: `drill --name --out`, and the comparison of result files by `drills`."""

import csv
import io
import json
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

import tui.modes.drill.run  # noqa: F401 - imported during a test, it would keep the fake `create_session`
from cluster.core.errors import EnvironmentFailed
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import Remark
from scenarios.drill.report.history import load_all
from scenarios.drill.saved.saved_drill import SavedDrill, write
from tests.released.samples import SECOND
from tests.scenarios.drill.fakes import FakeSession
from tests.scenarios.drill.saved_drills import GOOD_RESPONSE, build_drill, with_log
from tui.cli import run
from tui.cli.drill.output import ResultSink
from tui.cli.exits import ENVIRONMENT, GOOD, USAGE, VIOLATION
from tui.cli.user_paths import drills_home

pytestmark = pytest.mark.exhaustive

Capture = pytest.CaptureFixture[str]
DRILL = ["drill", "stale-lock-holder", "--seed", "7", "--batches", "5", "--scale", "1", "--script", "script.txt"]


@pytest.fixture(autouse=True)
def workspace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "tui.cli.drill.text_mode.create_session",
        lambda spec, plan, script, _runs, scale, _urls, listener, _blind, _servers, _short, _responsive: FakeSession(
            spec, plan, script, scale, listener
        ),
    )
    Path("script.txt").write_text("batch 1 note hello")


def good(trainee: str, at_s: float) -> SavedDrill:
    return build_drill("..✖✖✓✓", *GOOD_RESPONSE, trainee=trainee, at_s=at_s)


def without_evidence(trainee: str, at_s: float) -> SavedDrill:
    commands = (command for command in GOOD_RESPONSE if command[1] != Verb.PIN)
    return build_drill("..✖✖✓✓", *commands, trainee=trainee, at_s=at_s)


def write_all(*drills: SavedDrill) -> list[str]:
    for number, drill in enumerate(drills):
        write(Path(f"result{number}.json"), drill)
    return [f"result{number}.json" for number in range(len(drills))]


def output_of(capsys: Capture, *arguments: str) -> str:
    capsys.readouterr()
    assert run(["drills", *arguments]) == GOOD
    return capsys.readouterr().out


# ---- writing


def test_out_file_has_the_name_and_the_same_document_as_json(capsys: Capture) -> None:
    assert run([*DRILL, "--name", " Ann  Lee ", "--out", "ann.json", "--json"]) == VIOLATION
    document = json.loads(capsys.readouterr().out)
    assert document == json.loads(Path("ann.json").read_text())
    assert document["trainee"] == load_all(drills_home())[0][0].trainee == "Ann Lee"


@pytest.mark.parametrize(
    "options",
    [
        ["--out", "missing/new/"],
        ["--out", "script.txt/missing/ann.json"],
        ["--out", "."],
        ["--out", "new/"],
        ["--out", "script.txt/ann.json"],
        ["--out", "x" * 300],
        ["--out", "-"],
        ["--out", ""],
        ["--name", "Ann\x1b[31m"],
        ["--name", "A" * 61],
    ],
)
def test_invalid_name_or_file_is_rejected_before_the_drill_starts(options: list[str], capsys: Capture) -> None:
    assert run([*DRILL, *options]) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert options[0] in line
    assert [path.name for path in Path().iterdir()] == ["script.txt"]


def test_missing_directories_of_the_out_file_are_created() -> None:
    assert run([*DRILL, "--out", "results/may/ann.json", "--json"]) == VIOLATION
    assert json.loads(Path("results/may/ann.json").read_text())["log"]


def test_earlier_content_of_the_out_file_is_kept() -> None:
    sink = ResultSink("ann.json")
    for at_s in (1.0, 2.0, 3.0):
        sink.add(good("Ann", at_s))
    times = {path.name: json.loads(path.read_text())["at_s"] for path in Path().glob("ann*")}
    assert times == {"ann.1.json": 1.0, "ann.2.json": 2.0, "ann.json": 3.0}


def test_result_stays_in_the_history_if_the_out_file_fails(monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    monkeypatch.setattr("tui.cli.drill.output._check_writable", lambda file: None)
    assert run([*DRILL, "--out", "script.txt/ann.json"]) == ENVIRONMENT
    assert "of 100" in capsys.readouterr().out
    assert len(load_all(drills_home())[0]) == 1


def test_result_is_written_and_printed_if_the_history_fails(monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    def fail(folder: Path, drill: SavedDrill) -> None:
        raise EnvironmentFailed("disk full")

    monkeypatch.setattr("tui.modes.drill.run.save", fail)
    assert run([*DRILL, "--out", "ann.json", "--json"]) == ENVIRONMENT
    assert json.loads(capsys.readouterr().out) == json.loads(Path("ann.json").read_text())


# ---- reading


def test_export_reads_back_with_the_same_people(capsys: Capture) -> None:
    files = [*write_all(good("Ann", 1), without_evidence("", 2)), str(SECOND / "drill-1-stdout.json")]
    Path("all.json").write_text(output_of(capsys, *files, "--json"))
    assert output_of(capsys, "all.json") == output_of(capsys, *files)
    Path("rescored.json").write_text(output_of(capsys, *files, "--score", "--json"))
    assert output_of(capsys, "rescored.json", "--csv") == output_of(capsys, *files, "--csv")


def test_exported_history_is_accepted_even_if_empty(capsys: Capture) -> None:
    Path("empty.json").write_text(output_of(capsys, "--json"))
    assert "no drills" in output_of(capsys, "empty.json")
    run([*DRILL, "--name", "Ann"])
    Path("history.json").write_text(output_of(capsys, "--json"))
    assert json.loads(output_of(capsys, "history.json", "--json"))["names"] == ["Ann"]


def test_copies_of_a_drill_count_once(capsys: Capture) -> None:
    files = write_all(good("Ann", 1), good("Ben", 1), good("Ann", 2))
    released = [str(SECOND / name) for name in ("drill-1.json", "drill-1-stdout.json")]
    document = json.loads(output_of(capsys, *files, *released, "--json"))
    assert document["names"] == ["Ann", "Ann", "drill-1"]
    assert document["duplicates"] == [files[1], released[1]]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ('{"drills": [{"format": 99}]}', "drills[0]: unsupported drill version 99"),
        ('{"drills": [{"format": 1}]}', "drills[0]: not a saved drill"),
        ('{"drills": 3}', "not a saved drill"),
        ("[]", "not a saved drill"),
        ("{}", "not a saved drill"),
    ],
)
def test_invalid_export_is_a_one_line_error(text: str, reason: str, capsys: Capture) -> None:
    Path("bad.json").write_text(text)
    assert run(["drills", "bad.json"]) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line


@pytest.mark.parametrize("has_spec", [True, False])
@pytest.mark.parametrize("options", [[], ["--score"], ["--postmortem"], ["--csv"]])
def test_result_is_read_without_its_incident_and_never_loads_a_pack(
    options: list[str], has_spec: bool, capsys: Capture
) -> None:
    Path("pack").mkdir()
    for name in ("incident.toml", "oracle.py", "play.py"):
        Path("pack", name).write_text("raise SystemExit('pack code ran')")
    drill = good("Ann", 1)
    drill = with_log(drill, plan=replace(drill.log.plan, slug="./pack"))
    files = write_all(drill if has_spec else replace(drill, spec=None, effects=None))
    assert "Ann" in output_of(capsys, *files, *options)


# ---- comparing


def test_weak_areas_are_per_person_and_for_the_team(capsys: Capture) -> None:
    unrecovered = build_drill("..✖✖✖", slug="double-refund", trainee="BEN", at_s=4)
    assert unrecovered.spec is not None
    files = write_all(good("Ann", 1), without_evidence("Ben", 2), without_evidence("ben", 3), unrecovered)
    (comparison,) = json.loads(output_of(capsys, *files, "--json"))["comparisons"]
    ann, ben = comparison["people"]
    assert (ann["mean_score"], ann["weak_parts"], ann["deductions"], ann["weak_families"]) == (100, {}, [], {})
    assert (ben["name"], ben["drills"], ben["mean_score"], ben["mitigate_s"]) == ("Ben", 3, round(156 / 3, 1), 25)
    assert next(iter(ben["weak_parts"].items())) == ("evidence", 0)
    assert ben["deductions"][0] == {"code": "no_evidence", "drills": 3, "points": 30}
    assert ben["weak_families"] == {unrecovered.spec.scenario.family: 0}
    assert comparison["team"]["weak_parts"] == {"evidence": 25, "diagnosis": 50}
    text = output_of(capsys, *files)
    assert "no evidence (3 of 4 drills)" in text
    assert "different incidents" in text
    assert max(map(len, text.splitlines())) <= 80


def test_incomparable_scores_are_left_out_of_averages_with_a_note(capsys: Capture) -> None:
    injected = with_log(without_evidence("Ann", 2), remarks=(Remark(50.0, "inject", "pause payd 3s"),))
    interrupted = replace(without_evidence("Ann", 3), ended=False)
    files = write_all(good("Ann", 1), injected, interrupted, with_log(without_evidence("Ann", 4), rules_version=1))
    comparisons = json.loads(output_of(capsys, *files, "--json"))["comparisons"]
    assert [(item["rules"], item["team"]["drills"]) for item in comparisons] == [(3, 1), (1, 1)]
    text = " ".join(output_of(capsys, *files).split())
    assert text.count("78*") == 2
    assert all(note in text for note in ("separately for each scoring", "injected a fault", "was interrupted"))


def test_csv_has_rows_for_drills_people_and_the_team(capsys: Capture) -> None:
    files = write_all(good('Lee, "Ann"', 1), without_evidence("Ben", 2))
    rows = list(csv.DictReader(io.StringIO(output_of(capsys, *files, "--csv"))))
    assert [(row["row"], row["name"], float(row["score"]), row["weak_parts"]) for row in rows] == [
        ("drill", 'Lee, "Ann"', 100, ""),
        ("drill", "Ben", 78, ""),
        ("person", 'Lee, "Ann"', 100, ""),
        ("person", "Ben", 78, "evidence 0%, diagnosis 50%"),
        ("team", "", 89, "evidence 50%"),
    ]


@pytest.mark.parametrize("text", ["=1+1", "+1", "-1+2", "@SUM(A1)", " =1", "\t=1", "\r=1", "\uff1d1", "a;=1", 'a;"=1'])
def test_user_text_cannot_become_a_formula(text: str, capsys: Capture) -> None:
    drill = good(text, 1)
    assert drill.spec is not None
    spec = replace(drill.spec, scenario=replace(drill.spec.scenario, family=text))
    drill = replace(with_log(drill, plan=replace(drill.log.plan, slug=text)), spec=spec)
    Path("result.json").write_bytes(msgspec.json.encode(replace(drill, score=replace(drill.score, total=1))))
    rows = list(csv.reader(io.StringIO(output_of(capsys, "result.json", "--csv"))))
    assert len(rows) == 4
    cells = [part for row in rows for cell in row for part in cell.split(";")]
    assert not [cell for cell in cells if cell.lstrip(' "').startswith(("=", "+", "-", "@", "\uff1d"))]


def test_report_explains_every_deduction(capsys: Capture) -> None:
    drill = build_drill("..✖✖✖", (2, Verb.MITIGATE, "watchdog=on"), (3, Verb.RESOLVE, ""), (50, Verb.ACKNOWLEDGE, ""))
    report = " ".join(output_of(capsys, *write_all(drill), "--score").split())
    assert len(drill.score.penalties) == 2
    assert all(deduction.text in report for deduction in drill.score.deductions)


@pytest.mark.parametrize("options", [(), ("--rules", "3")])
def test_script_gets_the_current_rules(options: tuple[str, ...], capsys: pytest.CaptureFixture[str]) -> None:
    run([*DRILL, *options, "--json"])
    assert json.loads(capsys.readouterr().out)["log"]["rules"] == 3
