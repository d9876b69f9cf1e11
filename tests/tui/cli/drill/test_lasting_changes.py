"""The lasting changes of server drills in every list, comparison and export of results."""

import csv
import json
import re

import msgspec
import pytest
from msgspec.structs import replace

from scenarios.drill.model.server_outcome import Damage, Inspection, Leftover
from scenarios.drill.report.history import save
from scenarios.drill.saved.saved_drill import SavedDrill, from_document, read, to_document
from scenarios.drill.scoring.scorer import score_drill
from tests.released.samples import TENTH
from tests.tui.builders import ui_state
from tui.cli import run
from tui.cli.drill.report import format_drill_report
from tui.cli.user_paths import drills_home
from tui.modes.drill.panes import debrief_answers, debrief_narrator, review, title
from tui.modes.drill.past import PastDrill
from tui.widgets.drawing.spans import text_of

SAMPLE = read(TENTH / "drill-10.json")
GRANT = f"db user ops: added ({' '.join(f'+command{number}' for number in range(20))} nopass)"
HARMFUL = (*(f"note{number}.txt: added, mode 644" for number in range(8)), GRANT, "tls/ca.key: removed")


def build(name, texts, *, order=0, version=10, **fields):
    leftovers = None if texts is None else tuple(Leftover("server", text) for text in texts)
    log = replace(SAMPLE.log, servers=replace(SAMPLE.log.servers, leftovers=leftovers, reverted=(), **fields))
    score = score_drill(log)
    drill = replace(SAMPLE, format=version, trainee=name, at_s=SAMPLE.at_s + order, log=log, score=score)
    return from_document(json.loads(msgspec.json.encode(to_document(drill))), SavedDrill, name)


def words(text):
    return " ".join(text.split())


@pytest.fixture
def drills(tmp_path, monkeypatch, capsys):
    """Save the results of a team in the history, and return a function that runs `drills`."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("COLUMNS", "80")
    for drill in (
        build("Clean", ()),
        build("Mild", ["billing is still stopped"], order=1),
        build("Down", (), order=2, comparison_caveats=("keys not compared: refused",)),
        build("Old", None, order=3, version=8),
        build("Rash", HARMFUL, order=4),
    ):
        save(drills_home(), drill)
    monkeypatch.chdir(drills_home().parent)

    def run_drills(*arguments):
        assert run(["drills", *arguments]) == 0
        return capsys.readouterr().out

    return run_drills


def test_comparison_counts_the_changes_beside_each_score_and_leads_to_them(drills):
    text = drills("drills")
    cells = dict(re.findall(r"^  (\w+) +91 +(\S+)", text, re.MULTILINE))
    assert cells == {"Clean": "0", "Mild": "1", "Down": "0?", "Old": "?", "Rash": "10!"}
    assert "(team) 5 91 11!?" in words(text)
    assert "to review 10 changes not scored (2 risky)" in words(text)
    assert f"removal tls/ca.key: removed access {GRANT} and 8 more changes" in words(text)
    assert max(map(len, text.splitlines())) <= 80
    listed = drills(*text.splitlines()[-1].partition("faultline drills ")[2].split())
    assert listed.startswith("Rash")
    assert [change for change in (*HARMFUL, "billing is still stopped") if change not in words(listed)] == []
    assert listed.count("no lasting changes") == 1


def test_history_counts_the_changes_beside_each_score(drills):
    text = drills()
    assert re.findall(r"kiosk-drill +91 +(\S+)", text) == ["0", "1", "0?", "?", "10!"]
    assert re.search(r"1 of 2 +no_replica +91 +10!", text)
    assert text.endswith("faultline drills --changes\n")
    assert max(map(len, text.splitlines())) <= 80


def test_exports_tell_no_changes_from_no_comparison(drills):
    rows = list(csv.DictReader(drills("--csv").splitlines()))
    assert [(row["lasting_changes"], row["risky_changes"], row["compared"]) for row in (*rows[:5], rows[-1])] == [
        ("0", "0", "full"),
        ("1", "0", "full"),
        ("0", "0", "partial"),
        ("", "", "none"),
        ("10", "2", "full"),
        ("11", "2", "partial"),
    ]
    assert rows[4]["changes"].startswith(f"removal: tls/ca.key: removed | access: {GRANT} | changed: note0.txt")
    document = json.loads(drills("drills", "--json"))
    assert document["drills"][4]["lasting_changes"]["changes"][0] == {"text": "tls/ca.key: removed", "risk": "removal"}
    assert document["comparisons"][0]["team"]["lasting_changes"] == {"count": 11, "risky": 2, "compared": "partial"}
    assert "**Status:** resolved; 2 risky changes" in drills("--postmortem")


@pytest.mark.parametrize(
    ("drill", "note", "answer"),
    [
        (build("", ()), "91 of 100 │ seed", "✓ cause removed"),
        (build("", HARMFUL), "10 changes not scored", "▲ cause removed, 2 risky changes"),
        (build("", ["db has hz 20"], version=9), "1+ changes not scored", "▲ cause removed, 1 change to review"),
        (build("", (), version=9), "changes partly compared", "▲ cause removed, changes unknown"),
        (build("", (), has_listings=False), "changes not compared", "▲ cause removed, changes unknown"),
    ],
    ids=["clean", "risky", "some settings", "no settings", "no listing"],
)
def test_only_a_fully_compared_drill_without_changes_reads_as_simply_solved(drill, note, answer):
    view = PastDrill(drill).view
    ui = ui_state(screen="debrief")
    assert note in text_of(title.rows(view, ui, 80, 1))
    assert text_of(debrief_answers.rows(view, ui, 80, 1)).rstrip().endswith(answer)
    assert (debrief_narrator.describe_outcome(view.debrief)[1] == "good") == answer.startswith("✓")


def test_debrief_shows_the_risky_changes_first_and_whole():
    text = words(text_of(review.rows(PastDrill(build("", HARMFUL)).view, ui_state(screen="debrief"), 80, 21)))
    assert f"▲ removal: tls/ca.key: removed ▲ access: {GRANT}" in text.partition("note0.txt")[0]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"is_cause_gone": False, "cause_finding": "no card is blocked"}, "failed its check: no card is blocked"),
        (
            {"inspection": Inspection(damage=(Damage("backup", "the backup is gone", "no such file"),))},
            "capped at 70 (the backup is gone)",
        ),
    ],
)
def test_penalty_names_the_damage(fields, expected):
    score_lines = format_drill_report(build("", (), **fields)).partition("\n\n")[0]
    assert expected in words(score_lines)
    assert "only a mitigation" not in score_lines
