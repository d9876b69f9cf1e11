"""Standard names for options and values parse to the same values as the released names."""

import importlib
import json
import re
from pathlib import Path
from typing import Any

import click
import pytest

from cluster.core.errors import UsageError
from cluster.sim.sweep.options import parse_fault_kinds
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.server_spec import build_server_spec
from cluster.user_systems.sim.plan import build_plan
from tui.cli import COMMAND_MODULES, HELP_SECTIONS, LazyCommandGroup, run
from tui.cli.launcher_name import LAUNCHER_PATH_VARIABLE
from tui.cli.own.options import parse_nemesis


def parse(command: str, *arguments: str) -> dict[str, Any]:
    return dict(importlib.import_module(COMMAND_MODULES[command]).command.make_context(command, list(arguments)).params)


@pytest.mark.parametrize(
    ("given", "stored"),
    [("fixed", "canonical"), ("FIXED", "canonical"), ("canonical", "canonical"), ("broken", "broken")],
)
def test_variant_is_converted_to_its_stored_name(given: str, stored: str) -> None:
    assert parse("run", "stale-lock-holder", "--variant", given)["variant"] == stored


def test_unknown_variant_error_lists_the_standard_names(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run", "stale-lock-holder", "--variant", "repaired"]) == 2
    error = capsys.readouterr().err
    assert all(name in error for name in ("'repaired'", "'broken'", "'fixed'"))


@pytest.mark.parametrize(
    ("command", "alias", "released", "values"),
    [
        ("live", "--bug", "--break", ["ack_before_fsync"]),
        ("sim", "--bug", "--break", ["ack_before_fsync"]),
        ("attach", "--stop", "--end", []),
        ("attach", "--read-only", "--observe", []),
    ],
)
def test_option_alias_matches_released_option(command: str, alias: str, released: str, values: list[str]) -> None:
    assert parse(command, alias, *values) == parse(command, released, *values) != parse(command)


def test_fault_aliases_map_to_stored_names() -> None:
    assert (
        parse_fault_kinds("partition,latency,membership")
        == parse_fault_kinds("cut,slow,group")
        == ("cut", "slow", "group")
    )
    assert parse_fault_kinds("partition,cut") == ("cut",)


def test_faults_accepts_kill_and_all_within_a_list() -> None:
    def list_kinds(faults: str) -> tuple[str, ...]:
        return build_plan(UserNodeOptions(command=()), ("n0", "n1"), 2, faults=faults).fault_kinds

    assert list_kinds("kill,crash") == parse_fault_kinds("kill") == ("crash",)
    assert list_kinds("all,power") == ("partition", "latency", "loss", "pause", "dup", "reorder", "crash", "power")
    assert parse_fault_kinds("all,crash") == parse_fault_kinds("all")


def test_nemesis_accepts_the_words_of_faults() -> None:
    assert parse_nemesis("crash,cut,kill", has_servers=False) == ("kill", "partition")
    assert parse_nemesis("all", has_servers=False) == ("partition", "pause", "kill")
    with pytest.raises(UsageError, match="sim --faults loss"):
        parse_nemesis("loss", has_servers=False)


@pytest.mark.parametrize(("word", "kinds"), [("crash", ("kill",)), ("all", ("pause", "kill"))])
def test_nemesis_of_a_single_server_has_only_possible_faults(word: str, kinds: tuple[str, ...], tmp_path: Path) -> None:
    path = tmp_path / "lab.toml"
    path.write_text('workload = "none"\nserver.a.command = ["sleep", "9"]\nserver.a.ready.command = ["true"]')
    spec = build_server_spec(str(path), options=UserNodeOptions(command=(), nemesis=(word,)))
    assert spec.user_nodes is not None
    assert spec.user_nodes.nemesis == kinds


def test_fault_alias_produces_the_same_trace(capsys: pytest.CaptureFixture[str]) -> None:
    hashes = set()
    for name in ("partition", "cut"):
        assert run(["sim", "--seeds", "1", "--steps", "3000", "--faults", name, "--json"]) == 0
        hashes.add(json.loads(capsys.readouterr().out)["trace_hash"])
    assert len(hashes) == 1


@pytest.mark.parametrize("launcher", ["faultline", "./faultline"])
def test_help_fits_one_screen_with_a_first_step_and_accounts_for_every_command(launcher, monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv(LAUNCHER_PATH_VARIABLE, launcher)
    assert run(["--help"]) == 0
    text = capsys.readouterr().out
    assert len(text.splitlines()) < 24  # the prompt needs a row
    assert f"First step: run `{launcher}`" in text
    assert text.endswith("Manual: docs/README.md\n")
    described = set(re.findall(r"^  (\w+)  +[A-Z].*\.$", text, re.MULTILINE))
    assert {"live", "menu", "drill", "examples", "app", "own", "sim"} <= described <= COMMAND_MODULES.keys()
    assert re.search(rf"\n{len(COMMAND_MODULES) - len(described)} more commands.* {launcher} --help-all\n", text)


@pytest.mark.parametrize(("name", "use"), [("export", "script"), ("validate", "server drill"), ("examples", "servers")])
def test_summary_names_a_command_s_other_uses(name: str, use: str) -> None:
    assert use in LazyCommandGroup.HELP[name]


def test_benchmark_summaries_are_whole(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["bench", "--help"]) == 0
    assert "..." not in capsys.readouterr().out.partition("Commands:")[2]


@pytest.mark.parametrize("line", ["--help-all", "help test"])
def test_full_help_lists_each_command_under_its_heading(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(line.split()) == 0
    paragraphs = [paragraph.splitlines() for paragraph in capsys.readouterr().out.split("\n\n")]
    listed = {heading: [row.split()[0] for row in rows] for heading, *rows in paragraphs}
    for heading, commands in HELP_SECTIONS.items():
        assert listed[f"{heading}:"] == list(commands)


@pytest.mark.parametrize("name", ["own", "sim", "drill", "demo"])
def test_help_lists_each_option_once_in_a_short_group(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run([name, "--help"]) == 0
    paragraphs = capsys.readouterr().out.split("\n\n")
    groups = [re.findall(r"^  (-[\w-]+)", text, re.MULTILINE) for text in paragraphs if not text.startswith(" ")]
    params = importlib.import_module(COMMAND_MODULES[name]).command.params
    flags = [param.opts[0] for param in params if isinstance(param, click.Option) and not param.hidden]
    assert sorted(flag for group in groups for flag in group if flag not in ("-h", "--help")) == sorted(flags)
    assert max(map(len, groups)) <= 10
