"""The menu's entries follow the catalogs, the installed programs and the user's files."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

import click
import pytest

from cluster.talks.loading import SHIPPED_TALKS
from scenarios.catalog import load_specs
from tui.cli import faultline
from tui.cli.menu import entries
from tui.cli.own.examples import SERVER_NAMES

pytestmark = pytest.mark.exhaustive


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
    damaged, *recordings = (entry for entry in entries.list_menu_entries() if entry.group.startswith("Recent"))
    assert "damaged.json" in damaged.obstacle
    files = [shlex.split(entry.command)[2] for entry in recordings]
    assert files == ["./-it's new.flt", "a.flt", "b.flt", "c.flt", "d.flt"]
