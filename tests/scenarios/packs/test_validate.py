"""`faultline new` and `faultline validate`."""

import json
import re
import tracemalloc
from pathlib import Path

import pytest

from scenarios.catalog import load_specs
from scenarios.packs.scaffold import FILES, TEMPLATE
from scenarios.spec.parser import check_spec
from tests.scenarios.packs.samples import ROOT, edit, write_minimal, write_template
from tui.cli import run

pytestmark = pytest.mark.exhaustive


def errors_of(path, capsys):
    code = run(["validate", str(path), "--json"])
    result = json.loads(capsys.readouterr().out)
    assert (code, result["valid"]) == ((2, False) if result["errors"] else (0, True))
    return result["errors"]


@pytest.mark.parametrize(
    ("name", "slug"), [("Café Orders/", "cafe-orders"), ("a/b/注文", "my-incident"), ("lab", "my-lab")]
)
def test_new_incident_is_valid(name, slug, capsys):
    assert run(["new", name, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["slug"] == slug
    assert errors_of(name, capsys) == []


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("a." * 10_000 + "a = 1", "nested deeper than the limit"),
        ('"' + "a." * 10_000 + '" = 1', "exceeds the limit of 512 characters"),
        (f"[{'a' * 50_000}]\n" + "".join(f"k{i} = 1\n" for i in range(2_000)), "exceeds the limit of 512 characters"),
        ("x = '''\"\"\"\n" + "a." * 10_000 + "a = 1\n'''", "unknown key"),
    ],
    ids=["dotted key", "quoted key", "long table name", "key inside a string"],
)
def test_spec_with_a_long_key_is_rejected_in_little_memory(text, reason, capsys):
    errors_of(write_minimal("a"), capsys)  # imports the modules
    Path("a/incident.toml").write_text(text)
    tracemalloc.start()
    try:
        errors = errors_of("a", capsys)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert any(reason in error["message"] for error in errors)
    assert peak < 20_000_000


@pytest.mark.preflight
def test_scaffold_has_every_file_of_the_template():
    assert set(FILES) == {file.name for file in TEMPLATE.iterdir() if file.is_file()}


@pytest.mark.parametrize("target", ["a", "a/oracle.py", "a/oracle.py/b"])
def test_new_never_overwrites(target):
    Path("a").mkdir()
    Path("a/oracle.py").write_text("mine")
    assert run(["new", target]) == 2
    assert {file.name: file.read_text() for file in Path("a").iterdir()} == {"oracle.py": "mine"}


def test_minimal_and_builtin_incidents_are_valid(capsys):
    assert errors_of(write_minimal("a"), capsys) == []
    assert errors_of("stale-lock-holder", capsys) == []


def test_misspelled_timing_rule_is_reported(capsys):
    spec = write_minimal("a") / "incident.toml"
    line = edit(spec, "[scenario]", 'verdict.timing_rules = ["bug", "bugg"]\n[scenario]')
    (error,) = errors_of("a", capsys)
    assert (error["line"], error["key"]) == (line, "verdict.timing_rules")
    assert "'bugg' (did you mean 'bug'?)" in error["message"]
    assert run(["show", "./a"]) == 0


def test_misspelled_rule_in_a_picture_is_reported(capsys):
    with (write_minimal("a") / "incident.toml").open("a") as spec:
        spec.write('[[view.picture.step]]\nsource = "verdict:bugg"\nto = "app"\ntext = "fails"\n')
    (error,) = errors_of("a", capsys)
    assert error["key"] == "view.picture.step[0].source"
    assert "'bugg' (did you mean 'bug'?)" in error["message"]


def test_computed_timing_rule_is_valid_with_a_label(capsys):
    pack = write_minimal("a")
    edit(pack / "oracle.py", 'Violation("bug"', 'Violation("slow_" + "read"')
    keys = 'verdict.timing_rules = ["slow_read"]\nview.rules.slow_read = "slow read"'
    edit(pack / "incident.toml", "[scenario]", f"{keys}\n[scenario]")
    assert errors_of(pack, capsys) == []


def test_builtin_timing_rules_are_valid(capsys):
    slugs = [spec.slug for spec in load_specs() if spec.verdict.timing_rules]
    assert slugs
    assert [error for slug in slugs for error in errors_of(slug, capsys)] == []


def test_all_kinds_of_errors_are_reported_at_once_without_side_effects(capsys):
    pack = write_template("a")
    spec = pack / "incident.toml"
    planted = [
        ("duration_s = 15", 'duration_s = "long"', "scenario.duration_s", "expected a number"),
        ('module = "orders"', 'module = "order"', "process[0].module", "valid values: checkout, orders"),
        ("client = true", "cleint = true", "process[1].cleint", "did you mean 'client'"),
        ('"$workers"', '"$threads"', "process[1].args.workers", "$timeout_ms, $workers"),
        ("interval_ms = 100", 'interval_ms = "soon"', "process[1].args.interval_ms", "expected milliseconds"),
        ('broken = "500"', "broken = 500", "setting[0].broken", "put it in quotes"),
        ('fixed = "on"', 'fixed = "yes"', "setting[1].fixed", "off, on"),
        ('type = "pause"', 'type = "puase"', "fault[0].type", "latency, loss, partition, pause"),
        ('target = "orders"', 'target = "db"', "fault[0].target", "valid values: checkout, orders"),
        ("nth = 12", "nth = 0", "fault[0].nth", "1 or more"),
        ("duration_ms = 1400", "duration_ms = nan", "fault[0].duration_ms", "finite"),
        ("ledger/orders:created", "ledger/db:created", "view.column[1].source", "checkout, orders"),
        ("severity = 2", "severity = 9", "drill.severity", "1, 2, 3"),
    ]
    expected = [(str(spec), edit(spec, old, new), key, text) for old, new, key, text in planted]
    expected += [
        (str(spec), edit(spec, 'name = "DuplicateOrders"', "") - 1, "drill.alert[0].name", "missing required key"),
        ("a/checkout.py", edit(pack / "checkout.py", "import asyncio", "import nothing"), "", "ModuleNotFoundError"),
        ("a/workload.py", edit(pack / "workload.py", "rng.randint", "rng.nothing"), "", "AttributeError"),
        ("a/oracle.py", 0, "", "def check(records, params)"),
    ]
    edit(pack / "oracle.py", "def check", "def verify")
    errors = errors_of(pack, capsys)
    assert [(error["file"], error["line"], error["key"]) for error in errors] == [entry[:3] for entry in expected]
    for error, (*_, text) in zip(errors, expected, strict=True):
        assert text in error["message"]


@pytest.mark.parametrize(
    ("file", "content", "line", "text"),
    [
        ("app.py", b"\ndef main(process): pass", 2, "async def main(process)"),
        ("app.py", b"\nimport sys; sys.exit(1)", 2, "SystemExit"),
        ("names.py", b"\n\ndef broken(:", 3, "SyntaxError"),
        ("oracle.py", b"def check(records): pass", 1, "def check(records, params)"),
        ("oracle.py", None, 0, "no such file"),
        ("workload.py", b"print('hi')\ndef workload(rng): return [object()]", 2, "JSON"),
        ("play.py", b"\nMETAMORPHIC = 5", 2, "MetamorphicCase"),
        ("incident.toml", b"\n[scenario", 2, "Expected ']'"),
        ("incident.toml", b"\n\xff", 2, "UTF-8"),
    ],
)
def test_error_names_the_file_and_line(file, content, line, text, capsys):
    path = write_minimal("a") / file
    if content is None:
        path.unlink()
    else:
        path.write_bytes(content)
    (error,) = errors_of("a", capsys)
    assert (error["file"], error["line"]) == (str(path), line)
    assert text in error["message"]


def test_directory_of_incidents_is_checked_for_duplicate_slugs(capsys):
    write_minimal("packs/a")
    write_minimal("packs/b")
    assert [(error["file"], error["line"]) for error in errors_of("packs", capsys)] == [("packs/b/incident.toml", 2)]


@pytest.mark.parametrize(
    "spec", ["template", pytest.param("incidents/election/stale_lock_holder", marks=pytest.mark.slow)]
)
def test_no_value_of_any_key_crashes_validation(spec):
    lines = (ROOT / "scenarios" / spec / "incident.toml").read_text().split("\n")
    for index, line in enumerate(lines):
        if match := re.match(r"[\w.]+ = (?!\[$|\"\"\")", line):
            for value in ('""', "-1", "[]", '[[], "$"]', '{ "a." = 1 }', "1979-05-27", None):
                changed = "" if value is None else match[0] + value
                checked = check_spec("\n".join([*lines[:index], changed, *lines[index + 1 :]]), "f")
                assert all(0 < problem.line <= len(lines) for problem in checked.problems)
