"""The command line of `faultline own`."""

import os
import shlex

import pytest

from cluster.core.types import MS, SECOND
from tui.cli import run
from tui.cli.exits import GOOD, VIOLATION
from tui.cli.own import options as own_options


@pytest.fixture
def started(tmp_path, monkeypatch):
    """Provide an executable `node` in the working directory, and collect the runs instead of starting them."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "node").touch(0o700)
    (tmp_path / "plain.py").touch(0o600)
    (tmp_path / "windows.py").touch(0o700)
    (tmp_path / "windows.py").write_bytes(b"#!/bin/sh\r\n")
    runs = []
    monkeypatch.setattr("tui.cli.own.own.run_own_headless", lambda *arguments: runs.append(arguments) or 0)
    return runs


def test_maelstrom_command_line_is_accepted(started):
    line = (
        "-w txn-rw-register --bin node --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --latency 100 "
        "--consistency-models read-committed --availability total --nemesis partition --headless extra"
    )
    assert run(["own", *line.split()]) == 0
    ((spec, _, for_us, _, _),) = started
    assert (spec.node_names, spec.clients, spec.workload_rate, for_us) == (("n0", "n1"), 4, 1000, 20 * SECOND)
    options = spec.user_nodes
    assert (options.command, options.latency_us, options.availability) == ((b"./node", b"extra"), 100 * MS, 1)
    assert (options.consistency, options.nemesis) == (("read-committed",), ("partition",))
    assert options.first_fault_max_us == 10 * SECOND


def test_options_follow_the_program_and_its_own_follow_the_separator(started):
    assert run(["own", "sh", "run", "--nodes", "n3,n1", "--headless", "--", "--verbose", "-n", "9"]) == 0
    spec = started[0][0]
    assert (spec.user_nodes.command, spec.node_names) == ((b"sh", b"run", b"--verbose", b"-n", b"9"), ("n3", "n1"))


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("-n 2", ("n0", "n1")),
        ("--node n3", ("n3",)),
        ("-n n1 -n n2", ("n1", "n2")),
        ("--nodes-file hosts --nodes n3 --node n4", ("n7", "n8", "n3", "n4")),
        ("--nodes n1,n2 --node-count 2", ("n1", "n2")),
        ("--nodes n1 --node-count 2", ("n0", "n1")),
    ],
)
def test_nodes_are_selected_as_in_maelstrom(started, tmp_path, line, names):
    (tmp_path / "hosts").write_bytes(b"n7\r\nn8\r\n")
    assert run(["own", "node", "--headless", *line.split()]) == 0
    assert started[0][0].node_names == names


def test_extreme_values_that_maelstrom_accepts_work(started, capsys):
    line = "node -w txn-list-append --headless --availability 0 --max-writes-per-key 10000000 --strict"
    assert run(["own", *line.split()]) == 0
    options = started[0][0].user_nodes
    assert (options.availability, options.max_writes_per_key, options.is_strict) == (0, 10_000_000, True)
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    "option",
    [
        *("--topology=line", "--consistency-models=serializable", "--nemesis-interval=2", "--nodes 3 -n 4"),
        *("--nemesis partition --nemesis-interval 3 -n 1", "--leave-db-running", "--logging-json", "--no-ssh"),
        *("--strict-host-key-checking", "--username root", "--password root", "--ssh-private-key key"),
    ],
)
def test_unused_option_is_accepted_with_a_warning(started, capsys, option):
    assert run(["own", "--bin", "node", "-w", "lin-kv", "--headless", *option.split()]) == 0
    (warning,) = capsys.readouterr().err.splitlines()
    assert "ignoring" in warning


@pytest.mark.parametrize("words", [["my node"], ["--bin", "./my node"], ["--bin=my node"]])
def test_program_path_may_contain_spaces(started, tmp_path, words):
    (tmp_path / "my node").touch(0o700)
    assert run(["own", *words, "--headless", "a b"]) == 0
    assert started[0][0].user_nodes.command == (b"./my node", b"a b")


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("", "no program given"),
        ("missing", "not found"),
        ("./missing", "does not exist"),
        ("plain.py", "chmod +x"),
        ("windows.py", "line endings"),
        ("./", "directory"),
        ("node --verbose", "after --"),
        ("node --nodes a,b", "invalid node ID 'a'"),
        ("node --nodes n1,n1", "listed twice"),
        ("node --nodes 0", "1 to 100"),
        ("node -n 0", "'-n': 0 is not in the range"),
        ("node --nodes-file missing", "missing"),
        ("node --clients 0", "1 to 1000 clients"),
        ("node --clients many", "--clients"),
        ("node --availability 2", "--availability"),
        ("node --nemesis partitoin", "did you mean"),
        ("node --nemesis kill --nemesis-interval 1ms", "from 100ms"),
        ("'sh node'", "separately"),
        ("node --latency -1", "--latency"),
        ("node --leader a.b.c", "TYPE.FIELD"),
        ("node --test-count 2 --record out.flt", "cannot be combined"),
    ],
)
def test_invalid_command_line_is_a_one_line_usage_error(started, capsys, line, cause):
    assert run(["own", "--headless", *shlex.split(line)]) == 2
    (error,) = capsys.readouterr().err.splitlines()
    assert cause in error
    assert not started


def test_passing_runs_displace_only_the_log_directories_of_passing_runs(tmp_path, monkeypatch):
    monkeypatch.setattr(own_options, "state_home", lambda: tmp_path)
    failed = tmp_path / "own" / "19990101-000000-0000"
    failed.mkdir(parents=True)
    own_options.mark_unless_failed(str(failed), VIOLATION)
    for number in range(own_options.LOG_DIRS_KEPT + 1):
        passed = tmp_path / "own" / f"20000101-000000-{number:04x}"
        passed.mkdir()
        own_options.mark_unless_failed(str(passed), GOOD)
    (tmp_path / "own" / "0-notes").mkdir()
    newest = own_options.create_log_dir()
    names = os.listdir(tmp_path / "own")
    assert len(names) == own_options.LOG_DIRS_KEPT + 3
    assert {os.path.basename(newest), failed.name, "0-notes"} <= set(names)
    assert "20000101-000000-0000" not in names
