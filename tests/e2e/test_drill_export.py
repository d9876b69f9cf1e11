"""A person can run `drill --json > FILE`: the console uses the terminal, and the file receives only the result."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from tests.e2e.terminal import BATCHES_DEADLINE_S, Terminal
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.processes,
    pytest.mark.slow,
    pytest.mark.timeout(300),
    needs("tmux"),
]


@pytest.mark.parametrize("lines", [False, True], ids=["console", "lines"])
def test_redirected_json_drill_is_interactive(lines: bool, runtime: Path) -> None:
    stdout, out = runtime / "stdout.json", runtime / "out.json"
    arguments = ["drill", "stale-lock-holder", "--seed", "7", "--scale", "0.3", "--batches", "5", "--json"]
    arguments += ["--name", "Ann", "--out", str(out), *(["--lines"] if lines else [])]
    with closing(Terminal(runtime, 120, 36)) as terminal:
        terminal.start(*arguments, redirected=f"> {stdout}", XDG_STATE_HOME=str(runtime / "state"))
        if lines:
            terminal.until(r"0:0\d to ")
        else:
            terminal.until("kinds of lines")
            terminal.press(":")
        terminal.type_line("note typed by a person")
        if not lines:
            terminal.until("DEBRIEF", within_s=BATCHES_DEADLINE_S)
            terminal.press("q")
        terminal.until(r"over \d+", within_s=BATCHES_DEADLINE_S)
        terminal.wait_for_exit()
    document = json.loads(stdout.read_text())
    assert document == json.loads(out.read_text())
    assert document["trainee"] == "Ann"
    assert [record["deed"]["what"] for record in document["log"]["deeds"]] == ["typed by a person"]
