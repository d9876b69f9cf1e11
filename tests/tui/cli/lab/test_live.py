"""`faultline live` rejects invalid options before it starts anything."""

from pathlib import Path

import pytest

from cluster.commands import parse
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.commands.settings import bug_settings
from tui.cli import run
from tui.cli.exits import GOOD, USAGE, print_error
from tui.option_types import Duration


@pytest.mark.parametrize(
    ("text", "us"),
    [
        ("10s", 10_000_000),
        ("500ms", 500_000),
        ("3", 3_000_000),
        ("1.5", 1_500_000),
        ("2min", 120_000_000),
        ("10 s", 10_000_000),
        ("1,5", 1_500_000),
    ],
)
def test_run_length(text: str, us: int) -> None:
    assert Duration().convert(text, None, None) == us


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["--for", "3s"], "--for and --json require --headless"),
        (["--json"], "--for and --json require --headless"),
        (["--headless", "--for", "0"], "expected a duration such as 10s or 500ms, got '0'"),
        (["--headless", "--for", "-3s"], "500ms, got '-3s'"),
        (["--headless", "--for", "²"], "500ms, got '²'"),
        (["-n", "0"], "0 is not in the range"),
        (["-n", "101"], "101 is not in the range"),
        (["-n", "3", "--voters", "5"], "voter count 5"),
        (["--headless", "--for", "1,500"], "500ms, got '1,500' (write 1.5 or 1500)"),
        (["--rate", "1,000"], "'1,000' is ambiguous (write 1 or 1000)"),
        (["--profile", "lam"], "unknown profile 'lam' (did you mean 'lan'?)"),
        (["--break", "prevote"], "unknown bug 'prevote' (did you mean 'pre_vote'?)"),
        (["--rate", "nan"], "--rate"),
        (["--port", "80"], "80 is not in the range"),
        (["--headless", "--script", "/nowhere/at.all"], "/nowhere/at.all"),
        (["live", "—headless"], "'—headless' starts with a typographic dash: use --headless"),
        (["–n", "3"], "use -n"),
        (["servers"], "faultline own` with a server file or one of etcd, consul"),
        (["liv"], "unknown command 'liv' (did you mean 'live'?)"),
        (["--nonsense"], "No such option"),
    ],
)
def test_invalid_option_is_a_one_line_usage_error(
    arguments: list[str], reason: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(arguments) == USAGE
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("faultline: ")
    assert len(err.splitlines()) == 1
    assert reason in err


def test_all_script_errors_are_reported_before_startup(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    script = tmp_path / "drill.txt"
    script.write_text("at 1 explode n1\n# fine\nat two heal\n")
    assert run(["live", "--headless", "--script", str(script)]) == USAGE
    assert [line.split(": ")[1] for line in capsys.readouterr().err.splitlines()] == [f"{script}:1:6", f"{script}:3:4"]


def test_multiline_error_keeps_its_lines(capsys: pytest.CaptureFixture[str]) -> None:
    assert print_error("one\ntwo", 3) == 3
    assert print_error("", 4) == 4
    assert capsys.readouterr().err == "faultline: one\nfaultline: two\nfaultline: \n"


@pytest.mark.parametrize("command", ["live", "sim"])
def test_question_mark_lists_the_injectable_bugs(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run([command, "--break", "?"]) == GOOD
    lines = capsys.readouterr().out.splitlines()
    assert [line.split()[0] for line in lines if line[0] != " "] == sorted(bug_settings())
    assert max(map(len, lines)) <= 80
    assert any("to trigger: disk all hang, then crash all, then heal" in line for line in lines) == (command == "live")


@pytest.mark.parametrize("line", [line for mistake in INJECTED_BUGS.values() for line in mistake.trigger_commands])
def test_bug_triggers_are_valid_commands(line: str) -> None:
    parse(line)


@pytest.mark.parametrize("command", ["live", "sim"])
def test_help_quotes_the_question_mark(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    """Zsh treats an unquoted question mark as a glob and fails."""
    assert run([command, "--help"]) == GOOD
    assert "--break '?'" in " ".join(capsys.readouterr().out.split())
