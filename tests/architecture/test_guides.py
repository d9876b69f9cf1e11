"""The commands in the manual work as written.

Every `faultline` command is parsed. The code blocks of each page also run, in order, in an empty folder:

- `sh` blocks, and the `$ ` lines of `console` blocks. A command must exit with 0, or as its `# exits with N` says.
- A block whose first line is `# FILE` is appended to that file, and a `diff` block is applied.
- `shell` blocks need a terminal or another machine, and do not run.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent

import click
import pytest

from tests.architecture.test_manual import PAGES, ROOT, every_page
from tests.programs import needs
from tui.cli import faultline

pytestmark = pytest.mark.exhaustive

_BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
_COMMAND = re.compile(r"[^\n]*<<'(\w+)'[^\n]*\n.*?\n\1$|(?:[^\n]*\\\n)*[^\n]+", re.MULTILINE | re.DOTALL)
_INVOCATION = re.compile(r"(?:^|\$ |\| )(?:\./)?faultline ((?:\\\n|.)+)", re.MULTILINE)
_PROGRAMS = {
    "servers.md": ("postgres", "redis-server"),
    "server-causes.md": ("redis-server", "redis-cli"),
    "application.md": ("native",),
    "server-tutorial.md": ("native", "gdb"),
}
# Nothing on these pages runs in real time, so their sweeps need not delay the tests that do.
_SIMULATED = (
    *("checking.md", "invariants.md", "own-library.md", "python-api.md", "raft-log.md", "server-tutorial.md"),
    *("simulation.md", "what-if.md"),
)
# CI only parses the commands of these pages. They take long, and the test file beside each page runs the same feature.
_SLOW = (
    "drills.md",  # tui/cli/drill/test_first_drill.py, scenarios/drill/lab/test_lab_drill.py
    "failure-detection.md",  # cluster/lab/supervisor/test_tuning_live.py, tui/tools/bench/test_detect.py
    "incidents.md",  # scenarios/packs/test_runs.py
    "new-incident.md",  # scenarios/packs/test_manual.py
    "own-library.md",  # e2e/test_library_example.py
    "own-simulation.md",  # tui/cli/debug/test_sim_program.py
    "own-tutorial.md",  # e2e/test_own.py
    "server-causes.md",  # e2e/test_application_drill.py
    "servers.md",  # e2e/test_database_files.py, e2e/test_real_server_files.py
    "simulation.md",  # tui/cli/debug/test_sim_report.py, e2e/test_injected_bugs.py
    "what-if.md",  # e2e/test_recorded_what_if.py, tui/cli/debug/test_what_if_files.py
)


def _blocks(text: str) -> list[tuple[str, str]]:
    return [(language, dedent(block)) for language, block in _BLOCK.findall(text)]


def _runnable(page: Path) -> bool:
    return any(language in ("sh", "console") for language, _ in _blocks(page.read_text(encoding="utf-8")))


def _invocations(text: str) -> Iterator[list[str]]:
    blocks = [block for language, block in _blocks(text) if language in ("sh", "shell", "console")]
    inline = re.findall(r"`([^`]+)`", _BLOCK.sub("", text))
    for found in _INVOCATION.findall("\n".join(blocks + inline)):
        words = shlex.split(found.replace("\\\n", " "), comments=True)
        end = next((index for index, word in enumerate(words) if word[0] in "|<>&"), len(words))
        if end and words[0] not in ("test", "--version", "COMMAND"):
            yield words[:end]


def _parse(words: list[str]) -> None:
    """Raise `click.UsageError` for an unknown command or option. Values are not converted: they can name files."""
    name, *arguments = ["live", *words] if words[0].startswith("-") else words
    command = faultline.get_command(click.Context(faultline), name)
    if command is None:
        raise click.UsageError(f"unknown command {name}")
    context = click.Context(command, help_option_names=["-h", "--help"])
    try:
        command.make_parser(context).parse_args(arguments)
    except click.BadOptionUsage:
        pass  # prose names an option without its value


@pytest.mark.preflight
@every_page
def test_commands_and_options_exist(page: Path) -> None:
    for words in _invocations(page.read_text(encoding="utf-8")):
        _parse(words)


@pytest.mark.parametrize("text", ["`./faultline simm`", "```sh\nfaultline sim --nod 3\n```", "`faultline --nodez 3`"])
def test_misspelled_command_is_found(text: str) -> None:
    (words,) = _invocations(text)
    with pytest.raises(click.UsageError):
        _parse(words)


def append_to_named_file(block: str, folder: Path) -> None:
    if named := re.match(r"# ([\w/-]+\.\w+)\n", block):
        path = folder / named[1]
        path.parent.mkdir(exist_ok=True)
        with path.open("a", encoding="utf-8") as file:
            file.write(block)


def _apply_diff(block: str, folder: Path) -> None:
    old, new = ("".join(line[1:] for line in block.splitlines(keepends=True) if line[0] != other) for other in "+-")
    (path,) = (path for path in folder.rglob("*.py") if old in path.read_text(encoding="utf-8"))
    path.write_text(path.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")


def _run(command: str, folder: Path) -> None:
    expected = re.search(r"# exits with (\d)", command)
    # The first python3 on PATH may be a version manager's wrapper, which starts ten times as slowly.
    path = os.pathsep.join((str(folder), os.path.dirname(sys.executable), os.environ["PATH"]))
    environment = os.environ | {
        "PATH": path,
        "XDG_STATE_HOME": str(folder / ".state"),
        "XDG_CONFIG_HOME": str(folder / ".config"),
    }
    done = subprocess.run(
        ["bash", "-c", command],
        check=False,
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    assert done.returncode == (int(expected[1]) if expected else 0), f"{command}\n{done.stdout}{done.stderr}"


def _run_page(text: str, folder: Path) -> None:
    launcher = folder / "faultline"
    launcher.write_text(
        f'#!/bin/sh\nPYTHONPATH={shlex.quote(str(ROOT))} exec {shlex.quote(sys.executable)} -P -m tui "$@"\n'
    )
    launcher.chmod(0o755)
    for language, block in _blocks(text):
        if language == "sh":
            for command in _COMMAND.finditer(block):
                _run(command[0], folder)
        elif language == "console":
            for line in re.findall(r"^\$ ((?:.*\\\n)*.*)", block, re.MULTILINE):
                _run(line, folder)
        elif language == "diff":
            _apply_diff(block, folder)
        else:
            append_to_named_file(block, folder)


def _marks(page: Path) -> list[pytest.MarkDecorator]:
    marks = [needs(*_PROGRAMS.get(page.name, ()))]
    if page.name not in _SIMULATED:
        marks.append(pytest.mark.processes)
    if page.name in _SLOW:
        marks.append(pytest.mark.slow)
    return marks


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "page",
    [pytest.param(page, id=page.name, marks=_marks(page)) for page in PAGES if _runnable(page)],
)
def test_guide_runs_from_top_to_bottom(page: Path, tmp_path: Path) -> None:
    _run_page(page.read_text(encoding="utf-8"), tmp_path)


def test_unexpected_exit_code_is_found(tmp_path: Path) -> None:
    _run_page("```sh\ncat > a <<'END'\nfalse\nEND\nsh a  # exits with 1\n```", tmp_path)
    with pytest.raises(AssertionError):
        _run_page("```console\n$ sh a\n```", tmp_path)
