"""The examples and API names in docs/tutorials/new-incident.md and docs/reference/incident-kit.md are real."""

import inspect
import json
import os
import re
from pathlib import Path

import pytest

from scenarios.kit import rpc
from scenarios.kit.history import History
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.packs.scaffold import TEMPLATE
from scenarios.records import Records
from tests.architecture.test_guides import append_to_named_file
from tests.scenarios.packs.samples import ROOT, faultline
from tui.cli import run

TUTORIAL = (ROOT / "docs/tutorials/new-incident.md").read_text(encoding="utf-8")
KIT = (ROOT / "docs/reference/incident-kit.md").read_text(encoding="utf-8")


def code_blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)


def write_tutorial() -> str:
    for block in code_blocks(TUTORIAL, "(?:toml|python)"):
        append_to_named_file(block, Path())
    return "./oversell"


def test_examples_are_valid_or_from_the_template():
    assert run(["validate", write_tutorial()]) == 0
    (case,) = code_blocks(KIT, "python")
    assert case in (TEMPLATE / "workload.py").read_text()


@pytest.mark.processes
@pytest.mark.exhaustive
def test_incident_without_served_runs_but_has_no_drill():
    path = write_tutorial()
    spec = Path(path, "incident.toml")
    spec.write_text(re.sub(r"served = .*", "", spec.read_text()))
    assert json.loads(faultline("pair", path, "--json").stdout)["good"]
    for words in (("validate", path), ("matrix", path), ("drill", path, "--script", os.devnull)):
        done = faultline(*words)
        assert (done.returncode, "drill.served: required" in done.stdout + done.stderr) == (2, True)


@pytest.mark.processes
@pytest.mark.exhaustive
def test_tutorial_gives_the_documented_verdicts():
    path = write_tutorial()
    pair = json.loads(faultline("pair", path, "--json").stdout)
    assert (pair["good"], len(pair["broken"]["alerts"]), pair["canonical"]["alerts"]) == (True, 1, [])
    healthy = json.loads(faultline("run", path, "--without", "faults", "--json").stdout)
    assert (healthy["verdict"], healthy["violations"]["count"]) == ("VACUOUS", 0)


@pytest.mark.parametrize(
    ("prefix", "owner"),
    [
        ("process", Process),
        ("process.history", History),
        ("ledger", Ledger),
        ("records", Records),
        ("rpc", rpc),
        ("client", rpc.RpcClient),
    ],
)
def test_documented_members_exist(prefix, owner):
    members = re.findall(rf"`(?:await )?{re.escape(prefix)}\.(\w+)(?:\(([\w, *]*)\))?`", KIT)
    assert members
    for name, parameters in members:
        assert hasattr(owner, name) or f"self.{name} = " in inspect.getsource(owner)
        if parameters:
            actual = [name for name in inspect.signature(getattr(owner, name)).parameters if name != "self"]
            assert len(parameters.split(",")) <= len(actual)
