"""The menu's entries follow the catalogs, the installed programs and the user's files."""

import os
import shlex
import sys
from pathlib import Path

import click
import pytest

from scenarios.catalog import load_specs
from scenarios.talks.loading import SHIPPED_TALKS
from tui.cli import faultline
from tui.cli.drill.choice import choose_incident
from tui.cli.menu import entries, recordings
from tui.cli.own.examples import SERVER_NAMES
from tui.shell.menu import filter_entries

pytestmark = pytest.mark.exhaustive


@pytest.mark.preflight
def test_every_catalog_item_has_an_entry_whose_command_parses() -> None:
    listed = list(entries.list_menu_entries())
    assert {*SHIPPED_TALKS, *SERVER_NAMES, *(spec.slug for spec in load_specs())} <= {entry.name for entry in listed}
    for entry in listed:
        assert entry.summary
        assert entry.duration
        _, name, *arguments = shlex.split(entry.command)
        command = faultline.get_command(click.Context(faultline), name)
        assert command is not None
        command.make_context(name, arguments).close()


def test_exact_name_or_command_comes_first() -> None:
    listed = list(entries.list_menu_entries())
    expected = {"demo": "demo", "etcd": "etcd", "own postgres": "postgres", "drill": "next drill", "Redis": "redis"}
    assert {query: filter_entries(listed, query)[0].name for query in expected} == expected


def test_missing_server_has_an_install_command(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    obstacles = {entry.name: entry.check() for entry in entries.list_menu_entries() if entry.check}
    assert "apt install etcd" in obstacles["etcd"]
    assert "apt install etcd" in obstacles["etcd drill"]
    assert not obstacles["stale-lock-holder"]


def test_recent_files_are_newest_first_even_if_damaged(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(entries, "drills_home", lambda: tmp_path)
    monkeypatch.setattr(entries, "runs_home", lambda: tmp_path)
    for at_s, name in enumerate([*(f"{letter}.flt" for letter in "edcba"), "-it's new.flt", "damaged.json"]):
        Path(name).touch()
        os.utime(name, (at_s, at_s))
    Path("dangling.flt").symlink_to("nowhere")
    Path("drill-batch-broken-changed").mkdir()
    Path("drill-batch-broken-changed/verdict.json").touch()
    damaged, *recorded = (entry for entry in entries.list_menu_entries() if entry.group.startswith("History"))
    assert "damaged.json" in damaged.obstacle
    files = [shlex.split(entry.command)[2] for entry in recorded]
    assert files == ["./-it's new.flt", "a.flt", "b.flt", "c.flt", "d.flt"]


def test_missing_packages_are_flagged_and_the_next_drill_avoids_them(monkeypatch: pytest.MonkeyPatch) -> None:
    for package in ("psycopg", "redis"):
        monkeypatch.setitem(sys.modules, package, None)
    obstacles = {entry.name: entry.check() for entry in entries.list_menu_entries() if entry.check}
    assert "needs psycopg" in obstacles["postgres"]
    assert "needs psycopg" in obstacles["patroni"]
    assert "needs redis" in obstacles["demo"]
    for seed in range(5):
        assert not obstacles[choose_incident("", "", None, seed, any_incident=True, lab=False).slug]


def test_server_recordings_are_listed_and_bounded(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(recordings, "state_home", lambda: tmp_path)
    (tmp_path / "menu").mkdir()
    for number in range(7):
        (tmp_path / f"menu/0{number}-redis.flt").touch()
    os.truncate(tmp_path / "menu/04-redis.flt", recordings.EARLIER_BYTES_MAX + 1)
    for name in ("00-redis.flt.html", "mine.flt"):  # the oldest run failed
        (tmp_path / "menu" / name).touch()
    Path(recordings.prepare_recording("etcd")).touch()
    assert [path.stem[:2] for path in recordings.list_recordings()[1:]] == ["06", "05", "03", "02", "00"]
    assert (tmp_path / "menu/mine.flt").exists()
    assert "etcd run" in [entry.name for entry in entries.list_menu_entries()]
