"""Real runs of incidents from packs."""

import json
from pathlib import Path

import pytest

from scenarios import catalog
from scenarios.watch.client import RunSession
from scenarios.watch.messages import RunFinished
from scenarios.watch.request import RunOptions, RunRequest
from tests.released.json_keys import assert_keeps_keys
from tests.scenarios.packs.samples import edit, faultline, write_minimal, write_template
from tui.cli import run

pytestmark = pytest.mark.processes


@pytest.mark.smoke
async def test_runner_process_loads_a_named_pack(tmp_path):
    slug = catalog.resolve_incident(str(write_minimal("mön pack")))
    session = await RunSession.open(RunRequest(slug, RunOptions(), str(tmp_path / "runs")))
    try:
        updates = [update async for batch in session.updates() for update in batch]
    finally:
        await session.close()
    assert [update.outcome.verdict for update in updates if isinstance(update, RunFinished)] == ["FAIL"]


def test_meta_reports_the_cases_of_a_pack():
    pack = write_minimal("a")
    (pack / "workload.py").write_text(
        "from scenarios.metamorphic import MetamorphicCase\n"
        'METAMORPHIC = [MetamorphicCase(name="n", overrides={}, expect="FAIL", why="w", min_violations=1)]\n'
        "def workload(rng): return []\n"
    )
    result = faultline("meta", "./a", "--json", "--scale", "1")
    assert result.returncode == 0, result.stdout + result.stderr
    (case,) = json.loads(result.stdout)["cases"]
    assert_keeps_keys("meta", json.loads(result.stdout))
    assert (case["min_v"], case["outcome"]["violations"]["evidence"][0]["subjects"]) == (1, ["app"])


def test_fault_that_was_never_injected_is_reported_by_run_and_verify(capsys):
    pack = write_minimal("a")
    with (pack / "incident.toml").open("a") as spec:
        spec.write('[[fault]]\ntype = "kill"\ntarget = "app"\ntrigger = "trace:typo@app"\n')
    outcome = json.loads(faultline("run", "./a", "--variant", "fixed", "--json", "--scale", "1").stdout)
    (warning,) = outcome["warnings"]
    assert warning["code"] == "fault_without_effect"
    assert "trace:typo@app" in warning["text"]
    assert run(["verify", outcome["run_dir"], "--incident", "./a"]) == 0
    assert warning["text"] in " ".join(capsys.readouterr().out.split())


@pytest.mark.exhaustive
def test_partition_without_traffic_makes_the_run_vacuous():
    pack = write_minimal("a")
    (pack / "peer.py").write_text("async def main(process):\n    await process.serve_forever()\n")
    with (pack / "incident.toml").open("a") as spec:
        spec.write('[[process]]\nname = "peer"\nmodule = "peer"\n[[link]]\nsrc = "app"\ndst = "peer"\n')
        spec.write('[[fault]]\ntype = "partition"\ntarget = "app | peer"\nat_ms = 0\n')
    outcome = json.loads(faultline("run", "./a", "--variant", "fixed", "--json", "--scale", "1").stdout)
    assert outcome["verdict"] == "VACUOUS"
    assert outcome["coverage"]["the fault `partition app | peer` met traffic"] is False
    assert run(["verify", outcome["run_dir"], "--incident", "./a"]) == 3


@pytest.mark.exhaustive
def test_run_directory_never_loads_the_pack_that_it_refers_to(tmp_path, monkeypatch, capsys):
    pack = write_minimal("tiny")
    pair = faultline("pair", "./tiny", "--json", "--scale", "1")
    assert pair.returncode == 0, pair.stderr
    assert_keeps_keys("pair", json.loads(pair.stdout))
    run_dir = Path(json.loads(pair.stdout)["canonical"]["run_dir"])
    marker = tmp_path / "marker"
    edit(pack / "names.py", "EVENT", f"open({str(marker)!r}, 'w').close()\nEVENT")
    verdict = (run_dir / "verdict.json").read_text()
    for slug in (str(tmp_path / "tiny"), "./tiny", "tiny"):
        (run_dir / "verdict.json").write_text(verdict.replace('"slug": "tiny"', f'"slug": "{slug}"'))
        assert run(["verify", str(run_dir)]) == 2
        assert "--incident DIR" in capsys.readouterr().err
    assert run(["verify", str(run_dir), "--incident", "double-refund"]) == 2
    assert not marker.exists()
    assert run(["verify", str(run_dir), "--incident", "./tiny"]) == 0
    assert marker.exists()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("file", "old", "new", "has_line"),
    [
        ("app.py", "names.EVENT", "1 / 0", True),
        ("oracle.py", 'records.trace("app", EVENT)', "exit(1)", True),
        ("oracle.py", 'line["bug"]', 'line["typo"]', True),
        ("oracle.py", "return ", "", False),
        ("app.py", "await process.wait_for_start()", "", False),
    ],
)
def test_crash_in_pack_code_is_an_error_with_its_location(file, old, new, has_line):
    line = edit(write_minimal("a") / file, old, new)
    result = faultline("run", "./a", "--json", "--scale", "1")
    assert result.returncode == 4
    assert (f"a/{file}:{line}: " if has_line else f"a/{file}:") in json.loads(result.stdout)["why"]


@pytest.mark.exhaustive
def test_rehearsal_of_a_crashing_pack_does_not_exit_1():
    edit(write_minimal("a") / "app.py", "names.EVENT", "1 / 0")
    result = faultline("demo", "--rehearse", "--only", "./a")
    assert result.returncode == 4
    assert "a/app.py:5" in result.stdout


@pytest.mark.exhaustive
def test_matrix_saves_its_results_in_the_pack():
    pack = write_minimal("a")
    assert faultline("matrix", "./a", "--save", "--scale", "1").returncode == 0
    assert json.loads((pack / "effects.json").read_text())["cure"] == ["bug=false"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", ["pair", "meta"])
def test_scaffold_has_the_expected_verdicts(command):
    result = faultline(command, str(write_template("shop")), "--seed", "7")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.exhaustive
def test_drill_of_a_crashing_pack_stops_with_the_location():
    line = edit(write_template("shop") / "orders.py", "ledger.count + 1", "1 / 0")
    Path("script").write_text("at 1 ack\n")
    result = faultline("drill", "./shop", "--script", "script")
    assert result.returncode == 4
    assert f"shop/orders.py:{line}: ZeroDivisionError" in result.stderr


def test_invitation_to_a_drill_of_a_pack_is_rejected():
    assert run(["drill", str(write_template("shop")), "--join", "instructor"]) == 2
