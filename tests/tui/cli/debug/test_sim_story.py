"""The brief report of `faultline sim PROGRAM`."""

import json
import os
import re
import subprocess
import sys
import termios
from contextlib import suppress

import pytest

from tests.e2e.cli_process import environment
from tests.tui.cli.debug.test_sim_program import NODE, SMALL
from tui.cli import run
from tui.cli.script_report import format_rows


def run_in_terminal(folder, *arguments):
    reader, writer = os.openpty()
    termios.tcsetwinsize(writer, (24, 80))
    variables = environment(folder) | {"TERM": "xterm"}
    variables.pop("NO_COLOR", None)
    output = b""
    with subprocess.Popen(
        [sys.executable, "-m", "tui", *arguments], cwd=folder, env=variables, stdout=writer, stderr=writer
    ):
        os.close(writer)
        with suppress(OSError):  # how Linux reports the end
            while data := os.read(reader, 4096):
                output += data
    os.close(reader)
    return output.decode()


@pytest.mark.exhaustive
def test_story_replaces_its_preview_and_is_the_same_everywhere(tmp_path, capsys):
    output = run_in_terminal(tmp_path, "sim", *NODE, "no retry", *SMALL, "--seeds", "0..0", "--jobs", "1")
    preview, height, report = re.split(r"\x1b\[(\d+)A\x1b\[J", output)
    assert preview.count("\n") == int(height)
    assert "n1 is isolated" in preview
    assert "←" not in preview
    assert report.startswith("\x1b[1;31mVIOLATION\x1b[0m")
    assert report.count("\n") <= 24
    report = re.sub(r"\x1b\[[\d;]+m", "", report)
    assert re.search(r"n[01] is isolated for .* ← without this, the check passes", report)

    (repro,) = map(str, tmp_path.glob("repro*.json"))
    run(["sim", "--repro", repro, *NODE, "no retry"])
    story = capsys.readouterr().out.partition("\nrun ")[0]
    assert story.split() == report.partition("\nshrunk ")[0].split()
    run(["debug", repro, "--do", "why violation"])
    assert capsys.readouterr().out.startswith(story)
    run(["sim", "--repro", repro, *NODE, "no retry", "--json"])
    (failure,) = json.loads(capsys.readouterr().out)["violations"]
    assert [line["time"] for line in failure["story"]["lines"]] == re.findall(r"(?m)^ +([\d.]+ s)  ", story)


def test_row_has_a_space_for_a_newline_and_masks_other_controls():
    assert format_rows([("note", "a\nb\x1b")]) == ["note       a b?"]
