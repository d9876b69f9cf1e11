"""`faultline examples`: listing and copying."""

import json
import os
import shlex

import pytest

from tui.cli import run
from tui.cli.own import own
from tui.cli.own.examples import EXAMPLES, EXAMPLES_DIR

NAMES = [example.name for example in EXAMPLES]


@pytest.fixture(autouse=True)
def _empty_directory(tmp_path, monkeypatch):
    (tmp_path / "cwd").mkdir()
    monkeypatch.chdir(tmp_path / "cwd")


def run_examples(capsys, *arguments):
    assert run(["examples", "--json", *arguments]) == 0
    return json.loads(capsys.readouterr().out)["examples"]


def test_list_has_every_shipped_file_and_writes_nothing(capsys):
    shipped = {path.name for path in EXAMPLES_DIR.iterdir() if path.is_file()}
    assert {entry["name"] for entry in run_examples(capsys)} == shipped
    assert os.listdir() == []


def test_shop_is_run_with_the_command_of_its_tutorial(capsys):
    commands = {entry["name"]: entry["command"] for entry in run_examples(capsys, "app")}
    assert commands["shop.toml"] == "faultline app ./app/shop.toml"


@pytest.mark.parametrize("directory", [".", "a/b", "my nodes", "-x"])
def test_printed_commands_name_executable_copies(directory, capsys):
    for entry in run_examples(capsys, "--", directory):
        if entry["command"]:
            (program,) = own.command.make_context("own", shlex.split(entry["command"])[2:]).params["program"]
            assert os.path.samefile(program, os.path.join(directory, entry["name"]))
            assert os.access(program, os.R_OK if program.endswith(".toml") else os.X_OK)
    assert sorted(os.listdir(directory)) == sorted(NAMES)


def test_existing_files_and_dangling_links_are_kept(capsys, tmp_path):
    (tmp_path / "raft.py").write_text("edited")
    (tmp_path / "echo.py").symlink_to(tmp_path / "missing")
    entries = run_examples(capsys, str(tmp_path))
    assert {entry["name"] for entry in entries if not entry["copied"]} == {"raft.py", "echo.py"}
    assert (tmp_path / "raft.py").read_text() == "edited"
    assert not (tmp_path / "missing").exists()


@pytest.mark.parametrize("directory", ["", "../file", "../file/nodes"])
def test_unusable_directory_is_a_usage_error(directory, capsys, tmp_path):
    (tmp_path / "file").touch()
    assert run(["examples", directory]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1


def test_last_lines_say_what_was_copied_and_where(capsys):
    def copy():
        assert run(["examples", "app"]) == 0
        return capsys.readouterr().out.split("\n\n")[-1].splitlines()

    assert copy() == [
        f"Copied all {len(NAMES)} example files into the directory app/.",
        "The *.causes.toml files reveal the answers of the server drills.",
    ]
    assert copy() == [f"Copied nothing: the directory app/ has all {len(NAMES)} example files already."]
    os.remove("app/echo.py")
    assert copy() == [
        f"Copied 1 of the {len(NAMES)} example files into the directory app/.",
        "The others were there already, and are unchanged.",
    ]
