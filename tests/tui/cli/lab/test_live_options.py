"""`faultline live`: input validation and the length of a headless run."""

import gzip
from pathlib import Path

import pytest

from cluster.commands.script import SCRIPT_LINES_MAX, parse_script_lines
from cluster.commands.verbs import VERBS
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.lab.session.journal import check_recording_path
from cluster.text.input_files import read_script
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from tui.cli import run
from tui.cli.exits import GOOD, USAGE
from tui.cli.lab import live


def test_run_length_follows_the_option_or_the_script() -> None:
    script = parse_script_lines("at 1 heal\nat 20 heal")
    assert live.headless_duration_us(None, []) == 10 * SECOND
    assert live.headless_duration_us(None, script) == 23 * SECOND
    assert live.headless_duration_us(20 * SECOND, script) == 20 * SECOND


def test_script_line_after_the_end_of_the_run_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match="a line at 20 s, but the run ends at 2 s"):
        live.headless_duration_us(2 * SECOND, parse_script_lines("at 20 heal"))


def test_run_must_cover_each_expectation_window() -> None:
    script = parse_script_lines("at 9 expect leader within 3s")
    assert live.headless_duration_us(None, script) == 15 * SECOND
    with pytest.raises(UsageError, match="a line at 9 s with a deadline at 12 s, but the run ends at 10 s"):
        live.headless_duration_us(10 * SECOND, script)


@pytest.mark.parametrize(
    "saved",
    [
        b"at 1 crash leader\rat 3 restart all\r",
        "\ufeffat 1 crash leader\r\nat 3 restart all".encode(),
        "at 1 crash leader\nat 3 restart all\n".encode("utf-16"),
        gzip.compress(b"at 1 crash leader\nat 3 restart all\n"),
    ],
    ids=["carriage returns alone", "byte-order mark", "UTF-16", "gzip"],
)
def test_script_is_read_in_any_supported_encoding(saved: bytes, tmp_path: Path) -> None:
    script = tmp_path / "drill.txt"
    script.write_bytes(saved)
    _, text = read_script(str(script))
    assert [(line.at_us // SECOND, line.command.canonical()) for line in parse_script_lines(text)] == [
        (1, "crash leader"),
        (3, "restart all"),
    ]


def test_undecodable_script_error_names_the_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    script = tmp_path / "drill.txt"
    script.write_bytes(b"at 1 undo\nat 2 put k \xe9t\xe9\n")
    assert run(["live", "--headless", "--script", str(script)]) == USAGE
    assert f"{script}:2: not UTF-8 text (byte 0xe9)" in capsys.readouterr().err


@pytest.mark.parametrize("command", [["live", "--headless"], ["live"], ["sim"]], ids=" ".join)
@pytest.mark.parametrize(
    "text",
    [
        "",
        "\n\n",
        "# at 1 crash leader\n",
        "at 1 heal\n" * (SCRIPT_LINES_MAX + 1),
        "#" * (SCRIPT_BYTES_MAX + 1),
        "at 1 " + "x" * 500_000,
    ],
    ids=["empty", "blank", "comment", "too many lines", "too many bytes", "long word"],
)
def test_empty_or_oversized_script_is_a_one_line_error(command, text, tmp_path, capsys) -> None:
    script = tmp_path / "drill.txt"
    script.write_text(text)
    assert run([*command, "--script", str(script)]) == USAGE
    (error,) = capsys.readouterr().err.splitlines()
    assert str(script) in error
    assert len(error) < 500


def test_default_run_covers_a_bounded_repetition_and_its_last_window() -> None:
    assert (
        live.headless_duration_us(None, parse_script_lines("at 1 every 5s for 20s expect leader for 4s")) == 28 * SECOND
    )
    assert live.headless_duration_us(None, parse_script_lines("every 5s expect writes for 20s")) == 23 * SECOND


def test_existing_recording_is_not_overwritten(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    kept = tmp_path / "drill.flt"
    kept.write_bytes(b"an afternoon's work")
    assert run(["live", "--headless", "--record", str(kept)]) == USAGE
    assert "already exists" in capsys.readouterr().err
    assert kept.read_bytes() == b"an afternoon's work"


def test_an_empty_file_may_be_recorded_to(tmp_path: Path) -> None:
    empty = tmp_path / "drill.flt"
    empty.touch()
    check_recording_path(str(empty))
    check_recording_path(str(tmp_path / "new.flt"))


def test_unknown_bug_error_lists_the_known_bugs(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--break", "none"]) == USAGE
    assert "ack_before_fsync" in capsys.readouterr().err


def test_bug_names_are_completed() -> None:
    (option,) = (each for each in live.command.params if "--break" in each.opts)
    items = option.shell_complete(live.command.make_context("live", []), "forget")
    assert [item.value for item in items] == ["forget_vote_on_restart"]


@pytest.mark.preflight
def test_help_lists_all_script_keywords(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--help"]) == GOOD
    shown = " ".join(capsys.readouterr().out.split())
    assert [verb.verb for verb in VERBS if verb.usage.split(" · ")[0] not in shown] == []


@pytest.mark.parametrize(
    ("options", "tracing", "rolling_trace"),
    [
        ("", False, True),
        ("-n 9", False, True),
        ("-n 10", False, False),
        ("--messages", True, False),
        ("--no-messages", False, False),
    ],
)
def test_dashboard_traces_a_small_lab_by_default(monkeypatch, options, tracing, rolling_trace):
    specs = []
    monkeypatch.setattr("tui.cli.lab.live.start_and_show_lab", lambda spec, *_, **__: specs.append(spec) or GOOD)
    assert run(["live", *options.split()]) == GOOD
    assert [(spec.tracing, spec.rolling_trace) for spec in specs] == [(tracing, rolling_trace)]


def test_headless_messages_option_requires_record(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--headless", "--messages"]) == USAGE
    assert "--messages requires --record" in capsys.readouterr().err
