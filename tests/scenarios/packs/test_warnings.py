"""Warnings and errors that help the author of a pack to find a mistake."""

from pathlib import Path

import pytest

from scenarios import catalog
from scenarios.packs.code import OracleFailed
from scenarios.records import Records, RunParams
from tests.scenarios.packs.samples import edit, faultline, write_minimal
from tui.cli import run

DRILL = """
[drill]
right = "The bug"
wrong = ["A retry", "A partition", "A crash"]
served = { expression = "count trace/app:tiny.ran", fixed = 2 }

[[drill.alert]]
name = "Ran"
expression = "count trace:tiny.ran"
when = "> 0"

[[drill.evidence]]
source = "trace/app:tiny.rna"
shows = "the bug"

[[view.picture.step]]
source = "trace/app:tiny.rna"
text = "runs"
"""


def write_with_mistaken_drill() -> None:
    with (write_minimal("a") / "incident.toml").open("a") as spec:
        spec.write(DRILL)


@pytest.mark.exhaustive
@pytest.mark.processes
def test_pair_warns_about_an_unmatched_source_and_too_little_served_work():
    write_with_mistaken_drill()
    result = faultline("pair", "./a", "--scale", "1")
    assert result.returncode == 0, result.stderr
    picture, source, served = (line for line in result.stderr.splitlines() if "warning" in line)
    assert "view.picture: no step matches a record" in picture
    assert "drill.evidence[0]" in source
    assert "did you mean 'trace/app:tiny.ran'" in source
    assert "measured 1, less than 90% of `fixed` (2)" in served


@pytest.mark.processes
@pytest.mark.exhaustive
def test_matrix_explains_why_a_passing_run_is_not_a_fix():
    write_with_mistaken_drill()
    result = faultline("matrix", "./a", "--save", "--scale", "1")
    assert "none found" in result.stdout
    assert "measured 1, less than 90% of `fixed` (2)" in result.stderr


@pytest.mark.processes
def test_crash_of_a_process_is_reported_once():
    edit(write_minimal("a") / "app.py", "names.EVENT", "1 / 0")
    result = faultline("run", "./a", "--scale", "1")
    assert "ZeroDivisionError" in result.stdout
    assert result.stdout.count("  ! ") == 1


@pytest.mark.parametrize("arguments", [["config"], ["show", "pool-leak"]])
def test_missing_pack_directory_is_reported(arguments, monkeypatch, capsys, tmp_path):
    monkeypatch.setenv("FAULTLINE_PACKS", str(tmp_path / "gone"))
    run(arguments)
    assert f"{tmp_path / 'gone'}: the configured pack directory does not exist" in capsys.readouterr().err


def test_invalid_oracle_result_is_described_in_python_terms():
    pack = write_minimal("a")
    edit(pack / "oracle.py", "return OracleResult(found", 'return OracleResult([Violation("bug", "here", "text")]')
    edit(pack / "oracle.py", 'records.trace("app", EVENT)', "[]")
    oracle = catalog.load_incident(catalog.resolve_incident("./a")).oracle
    with pytest.raises(OracleFailed, match=r"violations\[0\]\.records: expected a tuple, not str"):
        oracle.judge(Records(Path()), RunParams(slug="tiny", variant="broken", settings={}, seed=0))


def test_show_starts_with_the_slug_of_a_pack(capsys):
    write_minimal("a")
    edit(Path("a/incident.toml"), "\n", '\ntitle = "A bug"\n')
    assert run(["show", "./a"]) == 0
    assert capsys.readouterr().out.startswith("tiny: A bug\n")
