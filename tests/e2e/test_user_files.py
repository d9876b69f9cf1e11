"""No option that takes a path destroys a file that faultline did not write.

The options come from the CLI itself, so a new one fails `test_every_path_option_is_classified` until it is listed here.
"""

import re
import shlex
import shutil
import stat
import tarfile
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import click
import pytest

from cluster.debugger.debug_commands import EXPORT_FORMATS
from cluster.text.output_marks import LOG_HEADER, seal_output
from scenarios.verdict.retention import KEPT_MAX
from tests.e2e.cli_process import ROOT
from tests.programs import needs
from tui.cli import COMMAND_MODULES, run
from tui.cli.own.pages import _copy_logs

pytestmark = pytest.mark.exhaustive

EXAMPLES = ROOT / "cluster" / "examples"
RELEASED = ROOT / "tests" / "released"
# It mentions faultline, and even quotes a mark.
FOREIGN = b'<!doctype html>\n<title>My faultline notes</title>\n<meta name="generator" content="faultline">\n'
USAGE = 2
NODE = "wrong.py -w echo -n 1"
APP = "app shop.toml --jobs 1 --for 1s --only 'response lost'"
DEBUG = "debug 4 --calm --steps 300"

# The command, and the file that it must refuse to replace.
NAMED_FILES = {
    "live --record": ("live --headless --for 1s --record mine.flt", "mine.flt"),
    "own --record": (f"own python3 {NODE} --headless --for 1s --record mine.flt", "mine.flt"),
    "own --page": (f"own python3 {NODE} --headless --for 1s --page mine.html", "mine.html"),
    "sim --page": (f"sim {NODE} --seeds 0 --page mine.html", "mine.html"),
    "app --page": (f"{APP} --page mine.html", "mine.html"),
    "demo --export": ("demo stale-lock-holder --export mine.html", "mine.html"),
    "talk --export": ("talk raft-safety --export mine.html", "mine.html"),
    "drill --out": ("drill --lab --script script.txt --out mine.json", "mine.json"),
    "drill --save-causes": ("drill shop.toml --save-causes", "shop.causes.toml"),
    "matrix --save": ("matrix mine --save", "packs/mine/effects.json"),
    "new directory": ("new mine", "mine/incident.toml"),
    "screenshots --out": ("screenshots --only raft --out mine", "mine/raft.png"),
    "screenshots --recordings": ("screenshots --only raft --out new --recordings mine", "mine/cut.flt"),
    "recover --to": ("recover data/n1 --to mine", "mine/n1/notes.txt"),
    "live --data": ("live --headless --for 1s -n 1 --data mine", "mine/n1/notes.txt"),
}
DEBUGGER_VERBS = ["save mine", *(f"export {name} mine from 363 to 365" for name in EXPORT_FORMATS)]
# Commands that choose the names of their files in the directory `out`.
DEFAULT_NAMES = [
    pytest.param("sim --out", "sim -n 3 --calm --script missed.txt --seeds 0 --jobs 1 --out out", id="built-in"),
    pytest.param("sim --out", f"sim {NODE} --for 1s --rate 3 --calm --seeds 0 --jobs 1 --out out", id="program"),
    pytest.param("sim --log-dir", "sim server.toml --seeds 0 --for 1s --log-dir out", id="logs", marks=needs("native")),
    pytest.param("app --out", f"{APP} --out out", id="app", marks=needs("native")),
    pytest.param("app --out", "app exits.toml --jobs 1 --for 1s --out out", id="app-log", marks=needs("native")),
]
# These have tests of their own below. All commands with `--runs` share one function that prunes it.
OTHER_WRITERS = {
    "examples directory",
    *(f"{name} --runs" for name in ("demo", "drill", "incidents", "matrix", "meta", "pair", "run", "talk")),
}
READERS = {
    *(
        f"{name} {option}"
        for name in ("debug", "demo", "drill", "live", "own", "replay", "talk")
        for option in ("--share-cert", "--share-key")
    ),
    *(f"{name} --script" for name in ("debug", "drill", "live", "own", "sim")),
    *(f"{name} --invariant" for name in ("debug", "own", "sim")),
    "app path",
    "bench app --file",
    "bench shrink --baseline",
    "check histories",
    "debug target",
    "demo --talk",
    "drill --servers",
    "drill slug",
    "drills files",
    "export file",
    "own --bin",
    "own --nodes-file",
    "own program",
    "recover directory",
    "replay file",
    "sim --known",
    "sim --repro",
    "sim program",
    "talk name",
    "validate path",
    "verify --incident",
    "verify run_dir",
}
SERVER = """
workload = "none"
[server.payments]
command = ["sh", "-c", "echo started; sleep 100"]
ready.command = ["true"]
"""
EXITS = f"""{SERVER}
[server.buyer]
driver = true
command = ["sh", "-c", "echo fatal: broken; exit 1"]
"""


def list_path_options(command: click.Command, name: str) -> Iterator[str]:
    if isinstance(command, click.Group):
        context = click.Context(command)
        for child in command.list_commands(context):
            yield from list_path_options(command.get_command(context, child), f"{name} {child}")
    for param in command.params:
        flag = param.opts[-1]
        has_path_type = isinstance(param.type, click.Path | click.File)
        has_path_name = re.search(r"FILE|DIR|PATH|REPRO|--(save|out|export|write)", f"{param.metavar} {flag}")
        if has_path_type or has_path_name:
            yield f"{name} {flag}"


def find_unclassified() -> set[str]:
    """Return the path options that no list has, and the entries that are no longer options."""
    commands = {name: import_module(module).command for name, module in COMMAND_MODULES.items()}
    options = {option for name, command in commands.items() for option in list_path_options(command, name)}
    return options ^ {*NAMED_FILES, *(case.values[0] for case in DEFAULT_NAMES), *OTHER_WRITERS, *READERS}


def read_files(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def plant(name: str | Path) -> Path:
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(FOREIGN)
    return path


def faultline(command: str) -> int:
    return run(shlex.split(command))


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    directory = tmp_path / "project"
    directory.mkdir()
    monkeypatch.chdir(directory)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    for name in ("shop.py", "shop.toml", "node.py"):
        shutil.copy(EXAMPLES / name, name)
    echo = (EXAMPLES / "echo.py").read_text()
    Path("wrong.py").write_text(echo.replace('echo=request["body"]["echo"]', 'echo="wrong"'))
    Path("server.toml").write_text(SERVER)
    Path("exits.toml").write_text(EXITS)
    Path("script.txt").write_text("at 1 ack\n")
    Path("missed.txt").write_text("at 0 crash n1\nat 0 crash n2\nat 0.1 expect leader within 0.1s\n")


def assert_refused(command: str, file: str, capsys) -> None:
    path = plant(file)
    before = read_files(Path())
    capsys.readouterr()
    code = faultline(command)
    assert read_files(Path()) == before, "a file has changed"
    (error,) = capsys.readouterr().err.splitlines()
    assert code == USAGE
    assert path.parts[0] in error


def test_every_path_option_is_classified():
    assert find_unclassified() == set()


@pytest.mark.parametrize("option", NAMED_FILES)
def test_named_foreign_file_is_refused(option, capsys, monkeypatch):
    if option == "matrix --save":
        faultline("new packs/mine")
        monkeypatch.setenv("FAULTLINE_PACKS", str(Path("packs").absolute()))
    if option == "recover --to":
        with tarfile.open(RELEASED / "39103c26" / "data-wal2.tar.gz") as archive:
            archive.extractall("unpacked", filter="data")
        next(Path("unpacked").rglob("n1")).parent.rename("data")
    assert_refused(*NAMED_FILES[option], capsys)


@pytest.mark.parametrize("verb", DEBUGGER_VERBS)
def test_debugger_replaces_only_its_own_file(verb, capsys):
    command = f"{DEBUG} --do '{verb}'"
    assert faultline(command) == 0
    assert faultline(command) == 0
    if verb.startswith("export"):
        edited = Path("mine").read_bytes().replace(b"n1", b"db")
        Path("mine").write_bytes(edited)
        assert faultline(command) == 2
        assert "mine has been edited" in capsys.readouterr().err
        assert Path("mine").read_bytes() == edited
    assert_refused(command, "mine", capsys)


def assert_default_names_move_on(command: str, capsys) -> None:
    faultline(command)
    own = read_files(Path("out"))
    assert own
    assert {stat.S_IMODE(path.stat().st_mode) for path in own} == {0o600}
    faultline(command)
    assert read_files(Path("out")).keys() == own.keys(), "the same command has added a copy"
    for path in own:
        plant(path)
    capsys.readouterr()
    faultline(command)
    files = read_files(Path("out"))
    assert {files.pop(path) for path in own} == {FOREIGN}, "a file has changed"
    assert len(files) == len(own)
    printed = "".join(capsys.readouterr())
    # A report may name only the repro, whose page has the same stem.
    assert [path for path in files if str(path.with_suffix("")) not in printed] == []


@pytest.mark.parametrize(("option", "command"), DEFAULT_NAMES)
def test_taken_default_name_moves_on(option, command, capsys):
    assert_default_names_move_on(command, capsys)
    assert not Path("out/app-shop.html").exists()  # `--only` leaves that name to the whole table


def test_copy_of_the_logs_beside_a_recording_keeps_a_foreign_file(capsys):
    log = Path("db.log")
    log.write_text("started\n")
    foreign = plant("run.flt.logs/db.log")
    for _ in range(2):
        _copy_logs([log], foreign.parent)
    copy = seal_output(LOG_HEADER + b"started\n")
    assert read_files(foreign.parent) == {foreign: FOREIGN, foreign.with_name("db.2.log"): copy}
    assert "writing run.flt.logs/db.2.log" in capsys.readouterr().err


def test_examples_keep_a_foreign_file():
    path = plant("mine/shop.py")
    faultline("examples mine")
    assert Path("mine/shop.toml").exists()
    assert path.read_bytes() == FOREIGN


@pytest.mark.processes
def test_pruning_keeps_the_foreign_files_in_runs():
    for number in range(KEPT_MAX + 1):
        plant(f"mine/2001-{number}/notes.txt")
    before = read_files(Path("mine"))
    faultline("run stale-lock-holder --runs mine")
    after = read_files(Path("mine"))
    assert len(after) > len(before)
    assert before.items() <= after.items()


def test_planted_option_is_caught(monkeypatch):
    command = import_module(COMMAND_MODULES["check"]).command
    monkeypatch.setattr(command, "params", [*command.params, click.Option(["--report"], type=click.Path())])
    assert find_unclassified() == {"check --report"}


def test_planted_writer_that_replaces_any_file_is_caught(monkeypatch, capsys):
    monkeypatch.setattr("cluster.text.output_files.is_replaceable", lambda _path, _kind: True)
    with pytest.raises(AssertionError, match="a file has changed"):
        assert_refused(f"{DEBUG} --do 'export mermaid notes.md'", "notes.md", capsys)
