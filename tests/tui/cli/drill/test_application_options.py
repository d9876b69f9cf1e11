"""A drill on an application reports mistakes in its options before it starts the application."""

import re
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from scenarios.drill.servers.definition import write_causes
from scenarios.drill.servers.loading.model import Setup
from scenarios.drill.servers.own import generator
from tests.programs import needs
from tests.scenarios.drill.servers.own.applications import STORE
from tui.cli import run
from tui.cli.drill.server_choice import _assume_baseline
from tui.cli.exits import ENVIRONMENT, USAGE
from tui.cli.own.examples import copy_examples

STARTED = "the application was started"


@pytest.fixture(autouse=True)
def _shop(tmp_path, monkeypatch):
    async def start(*_, **__):
        raise EnvironmentFailed(STARTED)

    monkeypatch.setattr("tui.cli.drill.server_choice.prepare_drill", start)
    monkeypatch.chdir(tmp_path)
    copy_examples(tmp_path)


def drill(options, script):
    if script:
        Path("script.txt").write_text(script)
        options += " --script script.txt"
    return run(["drill", "shop.toml", *options.split()])


@pytest.mark.parametrize(
    ("options", "script", "error"),
    [
        ("--script missing.txt", "", "missing.txt"),
        ("", "at 1 diagnose a\nat 2 akc", "script.txt:2:6: unknown action 'akc'"),
        ("", "at 1 restart paymnts", "did you mean 'payments'?"),
        ("--cause droped", "", "unknown cause 'droped'"),
        ("--family redis", "", "choose from network, programs"),
        ("--family programs --cause dropped_route", "", "is not in the family programs"),
    ],
)
def test_mistake_is_reported_before_the_baseline(options, script, error, capsys):
    assert drill(options, script) == USAGE
    assert error in capsys.readouterr().err


@pytest.mark.parametrize(
    ("options", "script"),
    [
        ("--cause dropped_route --family network", "at 1 restart payments\nat 2 shell true"),
        ("--cause 3-abcdef --seed 1", ""),
        ("", "at 1 diagnose a text that only the baseline decides\nDiagnose another"),
    ],
)
def test_option_that_may_suit_the_baseline_is_accepted(options, script, capsys):
    assert drill(options, script) == ENVIRONMENT
    assert STARTED in capsys.readouterr().err


def test_saved_causes_decide_the_diagnoses_before_the_baseline(capsys):
    Path("shop.causes.toml").write_text(write_causes("shop.toml", 0, _assume_baseline("shop.toml", Setup())))
    assert drill("--cause dropped_route", "at 1 diagnose dropped_route") == ENVIRONMENT
    assert drill("--cause dropped_route", "at 1 diagnose sunspots") == USAGE
    assert "'sunspots' matches no root cause" in capsys.readouterr().err


@needs("postgres", "redis-server", "redis-cli")
def test_assumed_baseline_yields_every_generated_cause():
    def list_causes(text):
        return set(re.findall(r"^\[cause\.(\w+)\]$", text, re.MULTILINE))

    Path("store.toml").write_text(STORE)
    templates = "\n".join(path.read_text() for path in Path(generator.__file__).with_name("causes").iterdir())
    assert list_causes(write_causes("store.toml", 0, _assume_baseline("store.toml", Setup()))) == list_causes(templates)
