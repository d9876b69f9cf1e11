"""Every command rejects bad input with exit code 2 and one line naming the file, and escapes untrusted text."""

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

import click
import msgspec
import pytest
from hypothesis import given, settings
from msgspec.structs import replace

from cluster.lab.session.recording_format import CURRENT_HEADER
from cluster.text.input_limits import DRILL_LINE_CHARS_MAX, MIB
from scenarios.catalog import load_incident
from scenarios.drill.model.log import Remark
from scenarios.drill.report.postmortem import render_postmortem
from tests.cluster.text.test_escaping import HOSTILE_TEXT, MARKDOWN, controls_in
from tests.scenarios.drill.report.test_history import drill
from tui.cli import faultline, run
from tui.cli.exits import GOOD, UNKNOWN, USAGE
from tui.cli.user_paths import config_file, effects_home
from tui.option_types import Duration

pytestmark = pytest.mark.exhaustive

ATTACK = "\x1b]0;title\x07\x9b31m\u202e\n# heading <img src=x> [link](x.html) **bold** a|b"
READERS = [
    "check",
    "drills",
    "export",
    "replay",
    "debug",
    "sim --repro",
    "sim --script",
    "debug 1 --script",
    "live --headless --script",
    "drill stale-lock-holder --script",
]
OVER_LIMIT_TOML = {
    "nested": "theme = " + "[" * 600 + "]" * 600,
    "digits": "theme = " + "9" * 5_000,
    "dotted": "a." * 30_000 + "a = 1",
    "large": "# padding\n" * 200_000,
}


@pytest.fixture(autouse=True)
def private_home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setattr("cluster.text.input_files.PIPE_WRITER_TIMEOUT_S", 0)


@pytest.fixture(scope="module")
def bad_files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("bad")
    for name, start in (("huge", b""), ("huge-recording", CURRENT_HEADER)):
        with (folder / name).open("wb") as file:
            file.write(start)
            file.truncate(3_000 * MIB)
    os.mkfifo(folder / "fifo")
    (folder / "directory").mkdir()
    (folder / "device").symlink_to("/dev/zero")
    (folder / "bomb").write_bytes(gzip.compress(b"\n" * (4 * MIB)) * 100)
    (folder / "nested").write_text('{"format": ' + "[" * 100_000)
    (folder / "digits").write_text('{"format": ' + "9" * 5_000 + "}")
    return folder


def error_line(capsys):
    captured = capsys.readouterr()
    (line,) = captured.err.splitlines()
    return line


@pytest.mark.parametrize(
    "name", ["huge", "huge-recording", "fifo", "directory", "device", "bomb", "nested", "digits", "missing"]
)
@pytest.mark.parametrize("command", READERS)
def test_bad_file_exits_2_with_one_line(bad_files, capsys, command, name):
    assert run([*command.split(), str(bad_files / name)]) == USAGE
    line = error_line(capsys)
    assert str(bad_files / name) in line
    assert len(line) < 1_100


@pytest.mark.parametrize("name", OVER_LIMIT_TOML)
def test_settings_over_a_limit_exit_2(capsys, name):
    config_file().parent.mkdir(parents=True)
    config_file().write_text(OVER_LIMIT_TOML[name])
    assert run(["config"]) == USAGE
    line = error_line(capsys)
    assert str(config_file()) in line
    assert "limit" in line


def all_parameters(command):
    yield from command.params
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from all_parameters(command.get_command(context, name))


@pytest.mark.parametrize("text", ["nan", "NaN", "-nan", "inf", "-inf", "infinity", "1e999", "9" * 400])
def test_every_float_and_duration_option_rejects_non_finite_values(text):
    options = [one for one in all_parameters(faultline) if isinstance(one.type, click.types.FloatParamType | Duration)]
    assert {"scale", "rate", "for_us"} <= {one.name for one in options}
    for option in options:
        with pytest.raises(click.BadParameter):
            option.type.convert(text, option, None)


@pytest.mark.parametrize("script", ["batch " + "9" * DRILL_LINE_CHARS_MAX + " take", "at 1 take\n" * 10_001], ids=len)
def test_oversized_drill_script_exits_2(tmp_path, capsys, script):
    (tmp_path / "script.txt").write_text(script)
    assert run(["drill", "stale-lock-holder", "--script", str(tmp_path / "script.txt")]) == USAGE
    assert "script.txt" in error_line(capsys)


@pytest.mark.parametrize(("script", "warned"), [("", True), ("# comment\n\n", True), ("at 1 take", False)])
def test_empty_drill_script_gives_a_warning(tmp_path, capsys, monkeypatch, script, warned):
    monkeypatch.setattr("tui.cli.drill.running.run_text_drill", lambda *args, **options: GOOD)
    (tmp_path / "script.txt").write_text(script)
    assert run(["drill", "stale-lock-holder", "--script", str(tmp_path / "script.txt")]) == UNKNOWN  # nothing ran
    assert ("script.txt: the drill script has no commands" in capsys.readouterr().err) is warned


@pytest.mark.parametrize(
    ("path", "value"), [("at_s", 1e30), ("at_s", -1e30), ("score.parts", {}), ("log.pars", 0), ("log.plan.level", 9)]
)
def test_saved_drill_with_an_impossible_value_exits_2(tmp_path, capsys, path, value):
    document = json.loads(msgspec.json.encode(drill(20_000)))
    *parents, field = path.split(".")
    target = document
    for parent in parents:
        target = target[parent]
    target[field] = value
    (tmp_path / "drill.json").write_text(json.dumps(document))
    assert run(["drills", str(tmp_path / "drill.json")]) == USAGE
    assert path in error_line(capsys)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_saved_drill_is_read_as_powershell_writes_it(tmp_path, capsys, encoding):
    document = json.loads(msgspec.json.encode(drill(20_000)))
    (tmp_path / "drill.json").write_text(json.dumps(document), encoding=encoding)
    assert run(["drills", "--json", str(tmp_path / "drill.json")]) == GOOD
    assert json.loads(capsys.readouterr().out)["drills"] == [document]


def test_newer_effects_file_is_named_in_the_report(tmp_path, capsys):
    effects_home().mkdir(parents=True)
    (effects_home() / "stale-lock-holder.json").write_text('{"format": 99}')
    (tmp_path / "drill.json").write_bytes(msgspec.json.encode(drill(20_000)))
    assert run(["drills", "--score", str(tmp_path / "drill.json")]) == GOOD
    assert "stale-lock-holder.json: unsupported effects file version 99" in error_line(capsys)


def drill_with_text(text):
    """Build a drill that has `text` in every field that its reports display."""
    saved = drill(20_000)
    log = saved.log
    deeds = [replace(done, action=replace(done.action, argument=text), result=text) for done in log.actions]
    deeds.append(replace(deeds[0], action=replace(deeds[0].action, verb="note")))
    log = replace(
        log,
        plan=replace(log.plan, root_cause=text),
        actions=tuple(deeds),
        alerts=tuple(replace(alert, name=text, message=text) for alert in log.alerts),
        remarks=(Remark(1.0, text, text),),
    )
    return replace(saved, log=log, score=replace(saved.score, diagnosis=text, is_diagnosis_correct=False))


def spec_with_text(text):
    card = load_incident("stale-lock-holder").spec
    texts = replace(card.drill, lesson=text, key_evidence=text, fixing_actions=(text,))
    return replace(card, scenario=replace(card.scenario, title=text), drill=texts)


def markdown_structure(document):
    return [(token.type, [child.type for child in token.children or ()]) for token in MARKDOWN.parse(document)]


@settings(max_examples=30)
@given(HOSTILE_TEXT.filter(str.strip))
def test_text_cannot_change_the_structure_of_a_postmortem(text):
    document = render_postmortem(drill_with_text(text), spec_with_text(text))
    assert markdown_structure(document) == markdown_structure(
        render_postmortem(drill_with_text("word"), spec_with_text("word"))
    )
    assert controls_in(document) == {"\n"}


@pytest.mark.parametrize("option", ["--postmortem", "--score", "--json"])
def test_no_control_character_of_a_file_reaches_standard_output(tmp_path, option):
    (tmp_path / "drill.json").write_bytes(msgspec.json.encode(drill_with_text(ATTACK)))
    command = [sys.executable, "-m", "tui", "drills", option, str(tmp_path / "drill.json")]
    output = subprocess.run(command, cwd=Path(__file__).parents[3], capture_output=True, check=True).stdout.decode()
    assert "title" in output
    assert controls_in(output) == {"\n"}
    if option == "--json":
        assert json.loads(output)["drills"][0]["log"]["remarks"][0]["text"] == ATTACK
