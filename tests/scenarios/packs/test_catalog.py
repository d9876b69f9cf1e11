"""Packs in the catalog: paths, configured directories, clashes, imports, and when their code runs."""

import json
import os
import shutil
import sys
import time
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios import catalog
from scenarios.drill.launch.selection import pick_incident
from scenarios.drill.report.history import save
from scenarios.drill.saved.resumable import DAY_S, ClaimedCheckpoint, ResumeState
from scenarios.packs.code import import_pack_module
from tests.scenarios.drill.report.test_history import drill
from tests.scenarios.packs.samples import ROOT, edit, write_minimal, write_template
from tui.cli import run
from tui.cli.incident.options import complete_incident
from tui.cli.user_paths import drills_home
from tui.modes.incidents.runs import IncidentRuns, RunDefaults

pytestmark = pytest.mark.exhaustive


def listed(capsys, code=0):
    assert run(["incidents", "--json"]) == code
    out, err = capsys.readouterr()
    return {entry["slug"]: entry for entry in json.loads(out)}, err


@pytest.mark.parametrize(
    "spelling",
    ["mön pack", "./mön pack/", "mön pack/incident.toml", "{cwd}/mön pack", "mön pack/../mön pack", "~/link"],
)
def test_any_spelling_of_a_path_names_the_incident(spelling, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("HOME", str(tmp_path))
    Path("link").symlink_to(write_minimal("mön pack"))
    assert run(["show", spelling.format(cwd=tmp_path), "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["scenario"]["slug"] == "tiny"
    assert catalog.command_argument("tiny") == "'./mön pack'"


@pytest.mark.parametrize(
    ("path", "cause"),
    [("./missing", "no such directory"), ("packs", "such as packs/a"), ("packs/a/app.py", "expected an incident")],
)
def test_path_of_no_incident_is_a_usage_error(path, cause, capsys):
    write_minimal("packs/a")
    assert run(["show", path]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert cause in line


def test_builtin_name_wins_over_a_directory_and_builtin_path_resolves():
    write_minimal("double-refund")
    write_minimal("2")
    assert catalog.resolve_incident("double-refund") == "double-refund"
    assert catalog.resolve_incident("2") == "stale-lock-holder"
    assert catalog.resolve_incident(str(ROOT / "scenarios/incidents/election/stale_lock_holder")) == "stale-lock-holder"
    assert catalog.load_pack_specs() == []


@pytest.mark.parametrize("slug", ["double-refund", "lab", "07"])
def test_pack_cannot_take_a_builtin_slug(slug, monkeypatch, capsys):
    write_minimal("a", slug)
    assert run(["show", "./a"]) == 2
    assert "choose another" in capsys.readouterr().err
    monkeypatch.setenv("FAULTLINE_PACKS", "a")
    entries, err = listed(capsys, 2)
    assert [entry["path"] for entry in entries.values()] == [None] * 24
    assert "a/incident.toml" in err


def test_config_file_adds_packs_relative_to_itself_and_the_variable_overrides_it(tmp_path, monkeypatch, capsys):
    write_minimal("config/faultline/team/db/one", "one")
    write_minimal("team/decoy", "decoy")
    write_minimal("two", "two")
    Path("config/faultline/config.toml").write_text(f'packs = ["team", "{tmp_path}/two"]')
    assert list(listed(capsys)[0])[24:] == ["one", "two"]
    assert [item.value for item in complete_incident(None, None, "tw")] == ["two"]
    monkeypatch.setenv("FAULTLINE_PACKS", f"{os.pathsep}two{os.pathsep}")
    assert list(listed(capsys)[0])[24:] == ["two"]


def test_pack_changes_neither_numbers_nor_seeded_selection(monkeypatch, capsys):
    before = [pick_incident(catalog.load_specs(), seed).slug for seed in range(20)]
    edit(write_minimal("packs/a", "aaa") / "incident.toml", "[scenario]", "[scenario]\nn = 2")
    monkeypatch.setenv("FAULTLINE_PACKS", "packs")
    assert [entry["n"] for entry in listed(capsys)[0].values()] == [*range(1, 25), 0]
    assert catalog.resolve_incident("2") == "stale-lock-holder"
    assert [pick_incident(catalog.load_specs(), seed).slug for seed in range(20)] == before


def test_broken_and_clashing_packs_leave_the_others_usable(monkeypatch, capsys):
    write_minimal("packs/a", "good")
    write_minimal("packs/b", "good")
    (write_minimal("packs/c") / "incident.toml").write_text("oops")
    (write_minimal("packs/d", "unloadable") / "app.py").write_text("raise SystemExit(1)")
    monkeypatch.setenv("FAULTLINE_PACKS", f"packs{os.pathsep}missing")
    entries, err = listed(capsys, 2)
    assert entries["good"]["path"].endswith("packs/a")
    assert entries["c"]["wrong"].startswith("packs/c/incident.toml:1: ")
    assert "packs/b/incident.toml: scenario.slug: 'good' is already used by packs/a" in err
    assert "missing" in err
    assert run(["demo", "--list"]) == 0
    out, err = capsys.readouterr()
    assert " good " in out
    assert "unloadable" not in out
    assert "packs/d/app.py:1" in err


def test_named_path_takes_precedence_over_a_configured_pack(monkeypatch, tmp_path):
    write_minimal("installed")
    write_minimal("draft")
    monkeypatch.setenv("FAULTLINE_PACKS", "installed")
    assert run(["show", "./draft"]) == 0
    assert catalog.pack_directory("tiny") == tmp_path / "draft"
    assert not catalog.scan_specs().has_errors


def test_packs_with_equal_module_names_import_their_own_siblings(tmp_path):
    apps = [import_pack_module(write_minimal(tmp_path / slug, slug), "app") for slug in ("one", "two")]
    assert [app.names.EVENT for app in apps] == ["one.ran", "two.ran"]
    assert "names" not in sys.modules
    assert not list(tmp_path.rglob("__pycache__"))


@pytest.mark.parametrize("keyword", ["", "lazy "])
def test_sibling_packages_and_standard_library_names(tmp_path, keyword):
    pack = write_minimal(tmp_path / "a")
    (pack / "lib").mkdir()
    (pack / "lib/pool.py").write_text(f"{keyword}from names import EVENT")
    (pack / "queue.py").write_text("OURS = True")
    imports = ["import lib.pool, queue, json", "from lib import pool", "from . import names"]
    (pack / "app.py").write_text("\n".join(keyword + line for line in imports))
    app = import_pack_module(pack, "app")
    assert app.lib.pool is app.pool
    assert (app.pool.EVENT, app.names.EVENT, app.queue.OURS, app.json) == ("tiny.ran", "tiny.ran", True, json)
    assert not hasattr(__import__("queue"), "OURS")


def test_listing_and_the_current_directory_run_no_pack_code(tmp_path, monkeypatch, capsys):
    marker = tmp_path / "marker"
    pack = write_minimal("tiny")
    (pack / "names.py").write_text(f"open({str(marker)!r}, 'w').close()\nEVENT = ''")
    shutil.copytree(pack, tmp_path, dirs_exist_ok=True)
    assert "tiny" not in listed(capsys)[0]
    assert run(["demo", "--list"]) == 0
    monkeypatch.setenv("FAULTLINE_PACKS", "tiny")
    assert run(["incidents"]) == run(["show", "tiny"]) == 0
    assert not marker.exists()
    catalog.load_incident("tiny")
    assert marker.exists()


@pytest.mark.parametrize("slug", ["shop", "./shop", "{cwd}/shop"])
def test_drill_results_run_no_pack_code(slug, tmp_path, monkeypatch):
    marker = tmp_path / "marker"
    edit(write_template("shop") / "oracle.py", "def check", f"open({str(marker)!r}, 'w').close()\ndef check")
    saved = drill(time.time() / DAY_S, "stale-lock-holder")
    log = replace(saved.log, plan=replace(saved.log.plan, slug=slug.format(cwd=tmp_path)))
    result = str(save(tmp_path / "results", replace(saved, log=log)))
    home = drills_home()
    home.mkdir()
    shutil.copy(result, home)
    for arguments in ([], [result], ["--score", result], ["--json", result], ["--postmortem", result], ["--due"]):
        assert run(["drills", *arguments]) in (0, 2)
    assert not marker.exists()
    assert run(["validate", "./shop"]) == 0
    assert marker.exists()


def test_checkpoint_resumes_only_if_its_pack_is_named(tmp_path, monkeypatch):
    marker = tmp_path / "marker"
    edit(
        write_template("shop") / "oracle.py",
        "def check",
        f"open({str(marker)!r}, 'w').close()\nraise OSError\ndef check",
    )
    log = drill(0).log
    log = replace(log, plan=replace(log.plan, slug="shop"))
    checkpoint = ClaimedCheckpoint(tmp_path / "checkpoint", log, ResumeState(1.0, {}), False)
    monkeypatch.setattr("tui.cli.drill.drill.find_drill_for_trainee", lambda seed, interactive: checkpoint)
    assert run(["drill", "--join"]) == 2
    assert not marker.exists()
    assert run(["drill", "./shop", "--join"]) == 2  # the planted exception stops the drill
    assert marker.exists()


def test_dashboard_lists_a_pack_before_the_catalog_has_loaded(tmp_path):
    slug = catalog.resolve_incident(str(write_minimal("a")))
    runs = IncidentRuns(tmp_path, lambda view: None, lambda text, is_error: None, RunDefaults())
    runs.publish_preliminary_catalog()
    runs.select(slug)
    assert runs.view.catalog[-1].slug == runs.view.incident.short_name == "tiny"
    assert [answer.text for answer in runs.view.incident.questions.fixes] == ["Set bug=false"]
