"""An invalid incident spec affects only its own incident."""

import codecs
import gzip
import json
import os
import re
import shutil
import sys
from collections.abc import Callable
from itertools import groupby
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios import catalog
from tui.cli import run
from tui.cli.exits import GOOD, USAGE

pytestmark = pytest.mark.exhaustive

SPOILT = "incidents/election/stale_lock_holder/incident.toml"
HERE = Path(catalog.__file__).parents[1]


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Copy all incident specs to a directory in which the test can modify them."""
    for file in HERE.glob("incidents/*/*/incident.toml"):
        copy = tmp_path / "scenarios" / file.relative_to(HERE)
        copy.parent.mkdir(parents=True)
        shutil.copyfile(file, copy)
    monkeypatch.setattr("scenarios.catalog.files._SCENARIOS_DIR", tmp_path / "scenarios")
    return tmp_path / "scenarios"


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: codecs.BOM_UTF8 + text.encode(),
        lambda text: text.encode("utf-16"),
        lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
        lambda text: text.encode("utf-16-le"),
        lambda text: text.encode("utf-32"),
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: text.replace("\n", "\r").encode(),
        lambda text: ("\n\n" + text.replace("\n", "  \n")).encode(),
        lambda text: gzip.compress(text.encode()),
    ],
)
def test_spec_is_the_same_in_any_file_encoding(saved: Callable[[str], bytes], folder: Path) -> None:
    clean = catalog.load_incident("double-refund").spec
    file = folder / "incidents/transactions/double_refund/incident.toml"
    text = file.read_text()
    file.write_bytes(saved(text))
    assert file.read_bytes() != text.encode()
    assert catalog.load_incident("double-refund").spec.processes == clean.processes
    assert catalog.load_incident("double-refund").spec.settings == clean.settings


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (b"[scenario\n", f"scenarios/{SPOILT}:1: Expected ']' at the end of a table declaration (column 10)"),
        (b"", f"scenarios/{SPOILT}:1: "),
        (b"\xff", f"scenarios/{SPOILT}:1: not UTF-8 text (byte 0xff): save the file as UTF-8"),
    ],
)
def test_list_shows_the_other_incidents_and_one_error_line(
    text: bytes, said: str, folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    built = len(catalog.load_specs())
    (folder / SPOILT).write_bytes(text)
    assert run(["incidents", "--runs", str(tmp_path / "runs")]) == USAGE
    out, err = capsys.readouterr()
    assert f" ! {said}" in " ".join(out.split())  # independent of the terminal width
    assert "02 stale-lock-holder          selection    invalid spec" in out
    assert out.count("broken –  fixed –") == built - 1
    assert err == ""
    assert run(["incidents", "--json", "--runs", str(tmp_path / "runs")]) == USAGE
    listed = {entry["slug"]: entry for entry in json.loads(capsys.readouterr().out)}
    assert len(listed) == 24
    assert listed["stale-lock-holder"]["wrong"].startswith(said)
    assert (
        listed["stale-lock-holder"]["built"],
        listed["double-refund"]["built"],
        listed["double-refund"]["wrong"],
    ) == (False, True, None)


def test_spec_of_an_unknown_incident_is_reported_with_the_list(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / "incidents/election" / "unheard_of").mkdir()
    (folder / "incidents/election" / "unheard_of" / "incident.toml").write_text("oops")
    assert run(["incidents", "--runs", str(tmp_path / "runs")]) == USAGE
    out, err = capsys.readouterr()
    assert "invalid spec" not in out
    assert len(err.splitlines()) == 1
    assert "scenarios/incidents/election/unheard_of/incident.toml:1: " in err


def test_only_the_invalid_incident_is_unavailable(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / SPOILT).write_text("oops")
    for command in ("show", "run"):
        assert run([command, "stale-lock-holder"]) == USAGE
        assert capsys.readouterr().err.startswith(f"faultline: scenarios/{SPOILT}:1: ")
    assert catalog.load_incident("double-refund").spec.slug == "double-refund"
    assert run(["show", "double-refund"]) == GOOD


def test_many_spec_errors_take_one_line_of_the_list(folder: Path) -> None:
    text = (folder / SPOILT).read_text()
    (folder / SPOILT).write_text(text.replace("duration_s = ", "duration_s = 99").replace("nth = 10", "nth = 0"))
    (entry,) = [one for one in catalog.list_entries() if one.row.slug == "stale-lock-holder"]
    assert entry.spec is None
    line = text.count("\n", 0, text.index("duration_s = ")) + 1
    assert re.fullmatch(rf"scenarios/{SPOILT}:{line}: scenario.duration_s: [^\n]+ \(and \d more\)", entry.error)
    with pytest.raises(UsageError, match="duration_s"):
        catalog.load_specs()


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        (r"\A", "a = " + "[" * 600 + "]" * 600 + "\n", "nested"),
        (r"\A", "a = " + "9" * 5_000 + "\n", "digits"),
        (r"\A", "a." * 30_000 + "a = 1\n", "nested"),
        (r"\A", "#\n" * 600_000, "1 MiB"),
        (r"\[drill\]", "[drill]\ntarget_ack_s = nan", "drill.target_ack_s"),
        (r"\[drill\]", "[drill]\ntarget_ack_s = inf", "drill.target_ack_s"),
        (r"count = \d+", "count = 1000000000000", "count"),
        (r"\[\[process\]\]", "[[process]]\ncount = 1000000000000", "process[0].count"),
    ],
    ids=lambda text: text[:20],
)
def test_spec_over_a_limit_exits_2_with_one_line(folder, capsys, old, new, cause):
    text, replaced = re.subn(old, new, (folder / SPOILT).read_text(), count=1)
    assert replaced
    (folder / SPOILT).write_text(text)
    assert run(["run", "stale-lock-holder"]) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert SPOILT in line
    assert cause in line


@pytest.mark.parametrize(
    ("part", "source", "expected"),
    [
        ("play", "\nimport no_such_module", "play.py:2: import failed: ModuleNotFoundError"),
        ("play", "def broken(:", "play.py:1: import failed: SyntaxError"),
        ("play", "raise SystemExit(1)", "play.py:1: import failed: SystemExit"),
        ("play", "METAMORPHIC = ()", "play.py: does not define `workload`"),
        ("oracle", "raise ValueError('two\\nlines')", "oracle.py:1: import failed: ValueError: two lines"),
        ("oracle", None, "oracle.py: import failed: ModuleNotFoundError"),
    ],
)
def test_incident_whose_import_fails_exits_2_with_one_line(folder, monkeypatch, capsys, part, source, expected):
    package = "scenarios.incidents.election.stale_lock_holder"
    catalog.load_incident("stale-lock-holder")
    monkeypatch.delitem(sys.modules, f"{package}.{part}")
    monkeypatch.setattr(sys.modules[package], part, getattr(sys.modules[package], part))
    monkeypatch.setattr(sys.modules[package], "__path__", [str((folder / SPOILT).parent)])
    if source is not None:
        (folder / SPOILT).with_name(f"{part}.py").write_text(source)
    assert run(["run", "stale-lock-holder"]) == USAGE
    (line,) = capsys.readouterr().err.splitlines()
    assert f"scenarios/incidents/election/stale_lock_holder/{expected}" in line


def test_lookup_of_one_incident_does_not_list_the_others(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    listed = []
    scandir = os.scandir

    def record_scandir(path):
        listed.append(Path(path))
        return scandir(path)

    with monkeypatch.context() as patch:
        patch.setattr(os, "scandir", record_scandir)
        entry = catalog.find_entry("double-refund")
        file = catalog.incident_file("double-refund", "oracle.py")
    assert entry.spec.slug == "double-refund"
    assert file == folder / "incidents/transactions/double_refund/oracle.py"
    assert set(listed) == {folder / "incidents"}


@pytest.mark.parametrize("slug", ["", "..", "../transactions/double_refund", "double_refund/", "Double-Refund", "a\0"])
def test_path_or_misspelling_selects_no_builtin_incident(slug: str) -> None:
    with pytest.raises(UsageError, match="unknown incident"):
        catalog.incident_file(slug, "oracle.py")


def test_incident_outside_the_incidents_package_is_unknown(folder):
    file = folder / "election/my_lock/incident.toml"
    file.parent.mkdir(parents=True)
    file.write_text((folder / SPOILT).read_text().replace('slug = "stale-lock-holder"', 'slug = "my-lock"'))
    with pytest.raises(UsageError, match="unknown incident 'my-lock'"):
        catalog.find_entry("my-lock")


@pytest.mark.parametrize(("number", "slug_of_number"), [(25, "my-lock"), (1, "split-brain-scheduler")])
def test_copied_incident_needs_no_report_row(number, slug_of_number, folder):
    file = folder / "incidents/election/my_lock/incident.toml"
    file.parent.mkdir(parents=True)
    text = (folder / SPOILT).read_text().replace('slug = "stale-lock-holder"', 'slug = "my-lock"')
    file.write_text(re.sub(r"(?m)^(n|number) = 2$", rf"\1 = {number}", text))
    assert catalog.find_entry("my-lock").spec.scenario.number == number
    assert catalog.resolve_incident(str(number)) == slug_of_number
    assert catalog.resolve_incident(str(file.parent)) == "my-lock"
    families = [entry.row.family for entry in catalog.list_entries()]
    assert (len(families), len(list(groupby(families)))) == (25, 7)

    file.write_text("oops")
    with pytest.raises(UsageError, match=r"my_lock/incident\.toml:1: "):
        catalog.find_entry("my-lock")
