"""Output fits the terminal, up to a maximum readable width."""

import pytest

from tui.cli import LazyCommandGroup, run
from tui.cli.help_wrapping import rewrap_help
from tui.cli.wrapping import COLUMNS_MAX, wrap_report


@pytest.mark.parametrize("columns", [60, 80, 200])
@pytest.mark.parametrize("arguments", [["show", "stale-lock-holder"], ["show", "23"], ["incidents"]], ids=" ".join)
def test_output_fits_the_terminal(
    arguments: list[str], columns: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("COLUMNS", str(columns))
    assert run(arguments) == 0
    lines = capsys.readouterr().out.splitlines()
    # A URL cannot be wrapped.
    assert [line for line in lines if len(line) > min(columns, COLUMNS_MAX) and len(line.split()) > 1] == []


def test_only_long_lines_are_wrapped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "20")
    table = "  a     b     c"
    assert wrap_report(f"{table}\n\n  - one two three four") == f"{table}\n\n  - one two three\n    four"


@pytest.mark.parametrize("command", ["", *LazyCommandGroup.HELP])
def test_help_fits_a_small_terminal(
    command: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    assert run([*command.split(), "--help"]) == 0
    # A command that is copied must still be one line.
    assert [
        line
        for line in capsys.readouterr().out.splitlines()
        if len(line) > 80 and not line.lstrip().startswith("faultline ")
    ] == []


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("  a --b  what it does", "  a --b  what it does"),
        (
            "  a --b  what it does, and all that comes of it",
            "  a --b  what it does, and all\n         that comes of it",
        ),
        ("  a --b --c --d --e  what it does with it", "  a --b --c --d --e\n      what it does with it"),
        ("  at 6   a --b  what it is for there", "  at 6   a --b\n      what it is for there"),
        (
            "  one  goes on where it began to be\n       explained\n  two",
            "  one  goes on where it began to\n       be explained\n  two",
        ),
        ("  faultline a --b --c --d --e --f --g", "  faultline a --b --c --d --e --f --g"),
        (
            "  Sentences that take more than a line\n  are one.\n\nEnd",
            "  Sentences that take more than a\n  line are one.\n\nEnd",
        ),
    ],
    ids=["short", "beside", "below", "three columns", "two lines beside", "a command", "sentences"],
)
def test_wide_help_wraps_with_a_hanging_indent(text: str, shown: str) -> None:
    assert rewrap_help(text, 33) == shown
