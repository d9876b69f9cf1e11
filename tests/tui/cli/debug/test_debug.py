"""`faultline debug` with `--do`: commands, output and exit codes."""

import gzip
import io
import json
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree as ET

import msgspec
import pytest

from cluster.debugger.diagrams.diagram import build_rows
from cluster.lab.session.journal import Journal
from cluster.net.wire import CONTROL
from cluster.sim.repros.repro import build_repro, encode_repro
from cluster.sim.run import run as play
from cluster.sim.setup import Setup
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.events import LabClosed
from tests.cluster.debugger.live_reports import START_US, events, reports
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run
from tests.cluster.telemetry.sample_events import opened
from tui.cli import run
from tui.modes.debugger.panes.diagram import HEADING_INTERVAL_ROWS

pytestmark = pytest.mark.exhaustive

CALM = ["debug", "4", "--calm", "--steps", "1500"]
FAILING = Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000)


@pytest.fixture
def repro(tmp_path: Path) -> Path:
    file = tmp_path / "repro.json"
    file.write_bytes(encode_repro(build_repro(play(FAILING))))
    return file


def test_commands_run_in_order(capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*CALM, "--do", "to role leader", "--do", "why"]) == 0
    out = capsys.readouterr().out.splitlines()
    assert out[0] == "> to role leader"
    assert out[2] == "> why"
    assert out[3].startswith("n1 became leader of term 1 because the cluster had just started")
    assert out[4].endswith("n1 starts")


def test_json_output_is_one_document(capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*CALM, "--do", "to role leader", "--do", "why", "--do", "to 1000000", "--json"]) == 3
    out, err = capsys.readouterr()
    document = json.loads(out)
    assert [answer["ok"] for answer in document["answers"]] == [True, True, False]
    assert document["violations"] == []
    why = document["answers"][1]
    assert why["reasons"][0]["step"] == why["step"]
    assert err.startswith("faultline: to 1000000: the run ends at step ")


def test_commands_are_read_from_stdin(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"# who leads?\n\nto role leader\nshow leader\n")))
    assert run([*CALM, "--do", "-"]) == 0
    assert " leader, term 1" in capsys.readouterr().out


def test_piped_commands_run_as_they_arrive(monkeypatch: pytest.MonkeyPatch) -> None:
    """The writer sends the next command only after the previous one's output."""
    reading, writing = os.pipe()
    steps = iter([b"show leader\n", b"# a comment\n\nto 5\nsh", b"ow n1\n"])

    class Asker(io.StringIO):
        """Wait for each command's output before writing the next command."""

        def flush(self) -> None:
            if following := next(steps, b""):
                os.write(writing, following)
            elif not keyboard.closed:
                keyboard.close()

    out = Asker()
    keyboard = os.fdopen(writing, "wb", buffering=0)
    os.write(writing, b"to role leader\n")
    with os.fdopen(reading) as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        monkeypatch.setattr(sys, "stdout", out)
        assert run([*CALM, "--do", "-"]) == 0
    asked = [line for line in out.getvalue().splitlines() if line.startswith("> ")]
    assert asked == ["> to role leader", "> show leader", "> to 5", "> show n1"]


@pytest.mark.parametrize(
    "encode", [lambda text: gzip.compress(text.encode()), lambda text: text.encode("utf-16")], ids=["gzip", "utf-16"]
)
def test_non_streamable_encodings_work_through_a_pipe(
    encode: Callable[[str], bytes], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    reading, writing = os.pipe()
    os.write(writing, encode("to role leader\nshow leader\n"))
    os.close(writing)
    with os.fdopen(reading) as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        assert run([*CALM, "--do", "-"]) == 0
    assert " leader, term 1" in capsys.readouterr().out


def test_prompt_reports_an_invalid_command_and_continues(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    typed = iter(["to role leader", "whi", "", "help", "why", "quit", "never read"])
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True, raising=False)
    monkeypatch.setattr("builtins.input", lambda prompt: next(typed))
    assert run([*CALM, "--do", "-"]) == 0
    assert next(typed) == "never read"
    out, err = capsys.readouterr()
    assert "did you mean 'why'" in err
    assert "PATTERN" in out
    assert out.endswith("becomes leader of term 1\n")


def test_output_is_wrapped_only_on_a_terminal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    typed = iter(["to role leader", "why", "help", "quit"])
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True, raising=False)
    monkeypatch.setattr("builtins.input", lambda prompt: next(typed))
    asked = [*CALM, "--do", "to role leader", "--do", "why"]
    assert run(asked) == 0
    assert max(map(len, capsys.readouterr().out.splitlines())) > 80
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "80")
    assert run([*asked, "--do", "-"]) == 0
    assert max(map(len, capsys.readouterr().out.splitlines())) <= 80


def test_unwritable_file_is_an_environment_failure(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    assert run([*CALM, "--do", f"save {tmp_path}/missing/file", "--json"]) == 4
    out, err = capsys.readouterr()
    assert json.loads(out)["answers"][0]["text"] == f"{tmp_path}/missing/file: No such file or directory"
    assert len(err.splitlines()) == 1


def test_a_repro_opens_at_its_violation_and_gives_its_code(repro: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["debug", str(repro), "--do", "why"]) == 1
    assert run(["debug", str(repro), "--do", "show", "--json"]) == 1
    document = json.loads(capsys.readouterr().out.splitlines()[-1])
    (violation,) = document["violations"]
    assert document["answers"][0]["step"] == violation["at_step"] == document["steps"]


def test_diverged_repro_opens_with_a_warning(repro: Path, capsys: pytest.CaptureFixture[str]) -> None:
    other = msgspec.structs.replace(build_repro(play(FAILING)), trace_hash="0" * 32)
    repro.write_bytes(encode_repro(other))
    assert run(["debug", str(repro), "--do", "why"]) == 3
    out, err = capsys.readouterr()
    assert out
    assert "showing the stored recording" in err


def test_branch_without_a_violation_is_replayed_and_compared(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "future.json"
    assert run([*CALM, "--do", "to 0.5s", "--do", "crash leader for 1s", "--do", f"save {file}"]) == 0
    assert run(["sim", "--repro", str(file)]) == 0
    assert "debugger changes:\n  before " in capsys.readouterr().out
    file.write_text(file.read_text().replace('"trace_hash": "', '"trace_hash": "0'))
    assert run(["sim", "--repro", str(file), "--json"]) == 3
    assert json.loads(capsys.readouterr().out)["same"] is False


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["4"], "no commands given: use --do"),
        (["4", "--do", "whi"], "whi: column 1: unknown command 'whi'"),
        (["missing.json", "--do", "why"], "cannot read missing.json"),
        (["4", "--faults", "crsh", "--do", "why"], "did you mean 'crash'"),
        (["4", "--break", "carelessness", "--do", "why"], "'carelessness'"),
        (["4", "-n", "0", "--do", "why"], "a simulated cluster must have 1 to 100 nodes, not 0"),
    ],
)
def test_invalid_request_is_a_one_line_error(
    arguments: list[str], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["debug", *arguments]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line


def test_a_repro_takes_no_options_and_a_recording_is_no_repro(repro: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["debug", str(repro), "--calm", "--do", "why"]) == 2
    recording = str(Path(__file__).parents[2] / "golden" / "drill.flt")
    assert run(["debug", recording, "--do", "why"]) == 2
    options, recorded = capsys.readouterr().err.splitlines()
    assert "--calm: cannot be used with a repro" in options
    assert re.search(f'":messages on".* replay {re.escape(recording)}', recorded)


@pytest.fixture
def recording(tmp_path: Path) -> str:
    """Write the run of CUT as a lab recording."""
    file = str(tmp_path / "drill.flt")
    trace = traced_run(PARTITIONED)[0]
    journal = Journal(file, lambda why: None)
    journal.write(opened(START_US, nodes=PARTITIONED.members))
    for event in events(trace):
        journal.write(event)
    for node, body in reports(trace, PARTITIONED.members):
        journal.write_trace_frame(CONTROL.encode(TraceBatch(node, body)))
    journal.write(LabClosed(max(event.at_us for event in events(trace)), True, "over"))
    journal.close()
    return file


def test_truncated_recording_is_reported_in_json(recording, capsys):
    Path(recording).write_bytes(Path(recording).read_bytes()[:-200])
    assert run(["debug", recording, "--do", "step", "--json"]) == 0
    out, err = capsys.readouterr()
    warning = json.loads(out)["warnings"][0]
    assert warning["code"] == "incomplete_file"
    assert warning["text"] in err


def test_recording_with_messages_supports_the_same_queries(recording: str, capsys: pytest.CaptureFixture[str]) -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    assert run(["debug", recording, "--do", "to 1.1s", "--do", "to role leader", "--do", "why"]) == 0
    out = capsys.readouterr().out
    assert f"{won.node} receives VoteResponse" in out
    assert "fault #1 began: partition" in out


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("drop m9", "a recording is read-only"),
        ("crash n1", "a recording is read-only"),
        ("compare", "a recording has no branches"),
        ("show n1 store", "'store' is available only in a simulated run"),
    ],
)
def test_unsupported_command_on_a_recording_is_a_one_line_error(
    line: str, said: str, recording: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["debug", recording, "--do", line]) == 2
    (told,) = capsys.readouterr().err.splitlines()
    assert said in told


def test_svg_export_has_one_group_per_row(tmp_path: Path) -> None:
    file = tmp_path / "run.svg"
    assert run([*CALM, "--do", f"export svg {file}"]) == 0
    root = ET.parse(file).getroot()
    assert root.get("viewBox") == f"0 0 {root.get('width')} {root.get('height')}", (
        "a browser shrinks what has no size of its own"
    )
    lines = root.findall("{http://www.w3.org/2000/svg}g")
    trace = traced_run(Setup(seed=4, uniform_environment=True, fault_kinds=(), steps=1_500))[0]
    rows = build_rows(trace)
    assert len(lines) == len(rows) + -(-len(rows) // HEADING_INTERVAL_ROWS), (
        "the names of the nodes stand above, and again now and then"
    )
    texts = ["".join(text.text or "" for text in line) for line in lines]
    assert any("RequestVote term 1" in text for text in texts)


def test_svg_export_of_a_large_cluster_shows_the_voters(tmp_path: Path) -> None:
    file = tmp_path / "run.svg"
    assert run(["debug", "4", "--calm", "-n", "12", "--steps", "1500", "--do", f"export svg {file}"]) == 0
    heading, *_ = ET.parse(file).getroot().findall("{http://www.w3.org/2000/svg}g")
    assert re.findall(r"n\d+", "".join(text.text or "" for text in heading)) == ["n1", "n2", "n3", "n4", "n5"]


@pytest.mark.parametrize("command", ["export mermaid {}", "export html {} from 1 to 2", "save {}"])
def test_foreign_file_is_refused_before_any_command_runs(command, tmp_path, capsys):
    notes = tmp_path / "notes.md"
    notes.write_text("mine")
    assert run([*CALM, "--do", "step", "--do", command.format(notes)]) == 2
    printed = capsys.readouterr()
    assert printed.out == ""
    assert "is not faultline's" in " ".join(printed.err.split())
    assert notes.read_text() == "mine"
