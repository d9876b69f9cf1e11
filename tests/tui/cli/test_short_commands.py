"""Talks, servers and help are reached by name, and a user's own file or program keeps that name."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios.packs.registry import REGISTRY
from scenarios.talks.loading import SHIPPED_TALKS, shipped_talk_path
from tui.cli import run
from tui.cli.own.examples import EXAMPLES_DIR, find_shipped_server

pytestmark = pytest.mark.exhaustive

Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def _empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    yield
    REGISTRY.reset()  # an incident that a test has named must not stay in the catalog


def write_program(path: str, output: str) -> None:
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).write_text(f"#!/bin/sh\nread -r line\necho '{output}'\n")
    Path(path).chmod(0o755)


@pytest.mark.parametrize(
    ("short", "long", "code"),
    [
        ("help", "--help", 0),
        ("help help", "--help", 0),
        ("help sim --out", "sim --help", 0),
        ("help smi", "smi", 2),
        ("talk phi --list", "demo --talk phi --list", 0),
        ("demo phi --list", "demo --talk phi --list", 0),
        ("demo mine.toml --list", "demo --talk mine.toml --list", 0),
        ("demo 2 --list", "demo --only 2 --list", 0),
        ("drill PostgreSQL --cause none", "drill --servers postgres --cause none", 2),
    ],
)
def test_short_command_does_what_the_long_one_does(short: str, long: str, code: int, capsys: Capture) -> None:
    Path("mine.toml").symlink_to(shipped_talk_path("phi"))
    Path("PostgreSQL").mkdir()  # not an incident
    assert run(long.split()) == code
    expected = capsys.readouterr()
    assert (run(short.split()), capsys.readouterr()) == (code, expected)


def test_talk_without_a_name_lists_the_talks(capsys: Capture) -> None:
    assert run(["talk"]) == 0
    rows = capsys.readouterr().out.split("\n\n")[0].splitlines()
    assert tuple(row.split()[0] for row in rows) == SHIPPED_TALKS


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("talk --rehearse", "no talk given"),
        ("demo raft --talk phi", "cannot be combined with --talk"),
        ("drill redis --lab", "a drill on redis cannot be combined with --lab"),
        ("drill redis --servers etcd", "--servers cannot be combined with SLUG"),
        ("own etcd -n 3", "does not apply to a server file"),
        ("own --bin etcd", "program not found"),
        ("own reddis", "did you mean the shipped server file 'redis'?"),
        ("sim ectd", "did you mean the shipped server file 'etcd'?"),
        ("sim raft", "raft is neither in the current directory nor on PATH"),
        ("own ./etcd.toml", "etcd.toml"),
    ],
)
def test_conflict_is_rejected(line: str, error: str, capsys: Capture) -> None:
    assert run(line.split()) == 2
    assert error in capsys.readouterr().err


@pytest.mark.parametrize("name", ["redis", "./redis"])
def test_own_incident_keeps_a_servers_name(name: str, capsys: Capture) -> None:
    assert run(["new", "redis"]) == 0
    assert run(["drill", name, "--cause", "none"]) == 2
    assert "retry_after_timeout" in capsys.readouterr().err


@pytest.mark.parametrize("word", ["consul", "consul.toml"])
def test_server_name_selects_the_shipped_file(word: str) -> None:
    write_program("bin/consul", "Consul v1.7.3")
    Path("consul").mkdir()
    assert find_shipped_server(word) == str(EXAMPLES_DIR / "consul.toml")


@pytest.mark.parametrize("path", ["etcd", "etcd.toml", "bin/etcd"])
def test_own_file_or_program_keeps_a_servers_name(path: str) -> None:
    write_program(path, "etcd 0.1.0")
    assert find_shipped_server(os.path.basename(path)) is None


@pytest.mark.parametrize(
    ("files", "is_node"),
    [
        ({"main.go": "package main"}, True),
        ({"node.go": "// A node.\npackage main", "go.mod": "module etcd"}, True),
        ({"db": "package main"}, False),
        ({"client.go": "package etcd"}, False),
        ({"main.go": "package main", "go.mod": "module go.etcd.io/etcd/v3"}, False),
    ],
)
def test_only_a_go_program_directory_keeps_a_servers_name(files: dict[str, str], is_node: bool) -> None:
    write_program("bin/etcd", "etcd Version: 3.4.23")
    Path("etcd").mkdir()
    for name, text in files.items():
        Path("etcd", name).write_text(text)
    assert (find_shipped_server("etcd", "sim") is None) == is_node
    assert find_shipped_server("etcd", "own") == str(EXAMPLES_DIR / "etcd.toml")
