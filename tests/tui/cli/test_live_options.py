"""What `live` refuses before anything starts, and how long a headless run is."""

from __future__ import annotations

import gzip
from pathlib import Path

import pytest

from cluster.commands.script import SCRIPT_LINES_MAX, parse_script_lines
from cluster.commands.verbs import VERBS
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.session.journal import check_recording_path
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from tui.cli import live, run
from tui.cli.exits import GOOD, USAGE


def test_a_run_is_as_long_as_asked_or_as_its_script_needs() -> None:
    script = parse_script_lines("at 1 heal\nat 20 heal")
    assert live._run_length(None, []) == 10 * SECOND
    assert live._run_length(None, script) == 23 * SECOND
    assert live._run_length(20 * SECOND, script) == 20 * SECOND


def test_a_line_that_would_never_be_played_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match="a line at 20 s, but the run ends at 2 s"):
        live._run_length(2 * SECOND, parse_script_lines("at 20 heal"))


def test_an_expectation_is_judged_before_the_run_ends() -> None:
    script = parse_script_lines("at 9 expect leader within 3s")
    assert live._run_length(None, script) == 15 * SECOND
    with pytest.raises(UsageError, match="a line at 9 s that is checked until 12 s, but the run ends at 10 s"):
        live._run_length(10 * SECOND, script)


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
def test_a_script_is_read_however_it_was_saved(saved: bytes, tmp_path: Path) -> None:
    script = tmp_path / "drill.txt"
    script.write_bytes(saved)
    assert [(line.at_us // SECOND, line.command.canonical()) for line in live._script(str(script), ())] == [
        (1, "crash leader"),
        (3, "restart all"),
    ]


def test_a_script_that_is_no_text_is_named_with_its_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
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
    assert live._run_length(None, parse_script_lines("at 1 every 5s for 20s expect leader for 4s")) == 28 * SECOND
    assert live._run_length(None, parse_script_lines("every 5s expect writes for 20s")) == 23 * SECOND


def test_a_recording_is_never_written_over(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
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


def test_an_unknown_mistake_is_answered_with_those_there_are(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--break", "none"]) == USAGE
    assert "ack_before_fsync" in capsys.readouterr().err


def test_mistakes_are_completed() -> None:
    assert live._mistakes(None, None, "forget") == ["forget_vote_on_restart"]  # type: ignore[arg-type]


def test_the_help_names_everything_that_a_script_may_say(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--help"]) == GOOD
    shown = " ".join(capsys.readouterr().out.split())
    assert [verb.verb for verb in VERBS if verb.usage.split(" · ")[0] not in shown] == []


def test_messages_need_a_recording_to_stand_in(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["live", "--headless", "--messages"]) == USAGE
    assert "--messages requires --record" in capsys.readouterr().err
