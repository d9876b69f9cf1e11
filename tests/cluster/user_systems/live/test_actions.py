"""The syntax of named actions, the nemeses for servers, and actions in real time."""

import random
from pathlib import Path

import psutil
import pytest

import faultline
from cluster.commands import Roster, parse
from cluster.commands.completion import complete
from cluster.core.errors import UsageError
from cluster.server_file.config import parse_server_file
from cluster.telemetry.event_types.servers import build_server_dialect
from cluster.user_systems.nemesis import Nemesis, check_kinds
from cluster.user_systems.targets import MESSAGE_NODES, Servers

FILE = """
[server.a]
count = 2
password = "hunter22"
command = ["sh", "-c", 'echo {name} $(ls {data}) $1 >> {param.log}; sleep 99 & echo $! > {data}/child; wait', "sh"]
ready.command = ["test", "-s", "{data}/child"]
action.stall = { command = ["sh", "-c", "echo {pid} > {param.log}.pid; kill -STOP $(cat {data}/child)"], undo = "wake" }
action.wake.command = ["sh", "-c", "kill -CONT $(cat {data}/child)"]
action.remove = { command = ["sh", "-c", "kill $(cat {data}/child)"], effect = "retire", undo = "add" }
action.add = { command = ["echo", "again"], effect = "rejoin", extra_args = ["{output}"] }
action.spoil = { command = ["mv", "{data}/child", "{data}/spoiled"], effect = "damage" }
action.fail.command = ["sh", "-c", "echo {password}; exit 3"]
action.hang = { command = ["sleep", "99"], timeout = "200ms" }
"""


def load(keys=""):
    return parse_server_file(f"param.log = ''{FILE}{keys}", "lab.toml", ["lin-kv"])


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ("x = {}", "x.command: a program is required"),
        ("crash.command = ['a']", "reserved"),
        ("x = {command = ['a'], effect = 'retir'}", "did you mean 'retire'"),
        ("x = {command = ['a'], undo = 'ad'}", "did you mean 'add'"),
        ("x = {command = ['a'], undo = 'x'}", "has an `undo` itself"),
        ("x = {command = ['a'], extra_args = ['b']}", "applies only with"),
        ("x = {command = ['a'], timeout = '0s'}", "x.timeout: expected a duration"),
        ("x = {command = ['{pid}'], effect = 'damage'}", "kills the server first"),
        ("x.command = ['{output}']", "unknown placeholder"),
    ],
)
def test_invalid_action_is_rejected(keys, error):
    with pytest.raises(UsageError, match=error):
        load(f"action.{keys}")


def test_action_names_are_completed_and_checked():
    dialect = build_server_dialect(load().servers)
    assert complete("action s", Roster(nodes=(), voters=()), dialect) == ["action stall", "action spoil"]
    with pytest.raises(UsageError, match="did you mean 'stall'"):
        parse("action stal a1", dialect)


def test_nemesis_uses_each_server_fault_but_no_undo_action():
    file = load("disk_faults = true")
    nemesis = Nemesis(("disk", "blackhole", "remove", "add"), file.nodes, random.Random(1), target=Servers(file))
    forms = ("disk {} slow 500ms", "disk {} hang", "disk {} fail", "blackhole {} | rest", "action remove {}")
    assert {nemesis.next_fault(None)[0] for _ in range(18)} == {
        form.format(node) for form in forms for node in file.nodes
    }
    with pytest.raises(UsageError, match="only to a server file"):
        check_kinds(["disk"], MESSAGE_NODES)


@pytest.mark.processes
def test_actions_run_in_real_time(tmp_path):
    log = tmp_path / "log"
    (tmp_path / "lab.toml").write_text(f"param.log = '{log}'{FILE}")
    with faultline.SyncLab(servers=tmp_path / "lab.toml") as lab:
        with pytest.raises(faultline.CommandError, match=r"fail on a1 exited with 3: \*\*\*"):
            lab.run("action fail a1")
        with pytest.raises(faultline.CommandError, match=r"timed out after 0\.2 s"):
            lab.run("action hang a1")
        with lab.fault("action stall a1"):
            [child] = psutil.Process(int(Path(f"{log}.pid").read_text())).children()
            assert child.status() == psutil.STATUS_STOPPED
        assert child.status() != psutil.STATUS_STOPPED
        lab.run("action remove a1 for 1min")
        lab.run("action spoil a2")
        assert lab.finish().verdict == "pass"
    assert sorted(log.read_text().splitlines()) == ["a1", "a1 again", "a2", "a2 spoiled"]
