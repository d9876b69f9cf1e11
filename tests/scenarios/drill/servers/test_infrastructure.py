"""The shell's commands for networks and volumes, and drills on a machine without namespaces, on real servers."""

import json
import os
import subprocess
import sys
from contextlib import asynccontextmanager

import pytest

from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.plan import Batch
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.driver import ServerDriver
from scenarios.drill.servers.loading.causes_file import CausesFile, ServerCause, ShellTable
from scenarios.drill.servers.shell.shells import IMPORT_ROOT
from scenarios.drill.servers.shell.workspace import create_workspace, keep_used_firewalls
from tests.namespaces import WITHOUT_NAMESPACES, needs_namespaces
from tests.programs import needs
from tests.scenarios.drill.servers import files

SERVERS = f"""
network = "private"
{files.SERVERS.replace("redis://127.0.0.1:{client}", "redis://127.0.0.1:{client.proxy}")}
proxied = ["client"]
disk_size = "8MiB"

[server.copy]
ports = ["client"]
command = ["redis-server", "--port", "{{client}}", "--bind", "127.0.0.1", "--dir", "{{data}}"]
"""
CAUSES = f"""{files.CAUSES}
[cause.firewall]
diagnosis = "A firewall blocks the application"
requires = ["private_network"]
inject = "fault blackhole copy '|' cache.client; fault reject client '|' cache"
check = "on copy connect cache"
repair = ["firewall delete 1", "firewall delete 2"]

[cause.full]
diagnosis = "The volume is full"
requires = ["disk_size"]
inject = '''
head -c 9000000 /dev/zero >data/cache/dump || redis-cli set large $(printf %09000d 0)
fault disk cache slow 1ms
'''
check = "false"
repair = ["volume grow cache 16M"]
"""


def on_real_servers(test):
    return pytest.mark.processes(pytest.mark.exhaustive(needs("redis-server", "redis-cli")(test)))


@asynccontextmanager
async def start_incident(folder, cause):
    """Yield the driver once it has paged, and a function that returns a command's exit code and output."""
    driver = ServerDriver(load_server_drill(files.write_drill(folder, CAUSES, SERVERS), 1, cause), 0, Journal(print))

    async def run(command):
        exit_code, lines = await driver.run_command(command)
        return exit_code, "; ".join(" ".join(line.split()) for line in lines)

    async with driver.start():
        await driver.run_batch(Batch(1, 0, True))
        yield driver, run


@on_real_servers
@needs_namespaces
async def test_one_way_rule_is_found_from_the_servers_and_deleted(tmp_path):
    async with start_incident(tmp_path, "firewall") as (driver, run):
        assert (await run("connect cache && on cache connect copy"))[0] == 0
        exit_code, text = await run("on copy connect cache")
        assert (exit_code, text.partition(": ")[2]) == (1, "connection timed out after 3 s")
        rules = "RULE ACTION FROM TO; 1 DROP copy cache.client; 2 REJECT client cache; 2 REJECT cache client"
        assert await run("firewall") == (0, rules)
        assert all(active.fault.until_us - active.fault.at_us > 3e9 for active in driver._lab.view.faults.values())
        assert await run("firewall delete 3") == (1, "firewall: there is no rule '3'; the rules are: 1, 2")
        assert await run("firewall delete 1 && firewall delete 2 && firewall") == (
            0,
            "deleted rule 1; deleted rule 2; no rules: all traffic is allowed",
        )
        assert await run("on copy redis-cli ping") == (0, "PONG")
        assert (await driver._incident.run_script("fault latency copy '>' cache 5ms")).exit_code == 0
        assert await run("firewall") == (0, "RULE ACTION FROM TO; 3 DELAY copy cache")


@on_real_servers
@needs_namespaces
async def test_full_volume_is_seen_grown_and_replaced(tmp_path):
    async with start_incident(tmp_path, "full") as (driver, run):
        assert await run("df -Pk | awk '$2 == 8192 && $5 == \"100%\" { print $4 }' | uniq") == (0, "0")
        assert await run("volume grow cache 4M") == (1, "volume: a volume cannot shrink, and that of cache has 8M")
        assert await run("volume grow copy 1G") == (1, "volume: copy has no volume of a fixed size")
        assert await run("volume grow cache 16M") == (0, "NAME SIZE USED AVAILABLE; cache 16M 8M 8M")
        assert (await run("until redis-cli set a b | grep OK; do sleep 0.1; done"))[0] == 0
        assert await run("volume replace cache") == (1, "volume: cache is running; stop it first")
        assert (await run("stop cache && volume replace cache && start cache"))[0] == 0
        assert not driver._lab.view.faults
        assert await run("redis-cli get a") == (0, "b")


@on_real_servers
@needs_namespaces
async def test_disk_fault_reaches_the_synced_writes_of_dd_on_that_disk_only(tmp_path):
    async with start_incident(tmp_path, "no_replicas") as (driver, run):
        await driver._lab.execute_with_names("disk cache fail for 5m")
        options = ("cache/x conv=fdatasync", "cache/x oflag=dsync", "cache/x", "copy/x conv=fdatasync")
        results = [await run(f"dd if=/dev/zero count=1 of=data/{each}") for each in options]
        assert [(code, "Input/output error" in text) for code, text in results] == [(1, True)] * 2 + [(0, False)] * 2
        assert (await run("on cache sync data/cache/x"))[0] == 1


@on_real_servers
def test_causes_that_need_namespaces_are_skipped_or_refused_without_them(tmp_path):
    def faultline(*arguments, script=""):
        command = [*WITHOUT_NAMESPACES, sys.executable, "-m", "tui", *arguments]
        options = {"cwd": IMPORT_ROOT, "env": os.environ | {"XDG_STATE_HOME": str(tmp_path)}}
        return subprocess.run(command, input=script, capture_output=True, text=True, check=False, **options)

    path = files.write_drill(tmp_path, CAUSES, SERVERS)
    skipped = json.loads(faultline("validate", path, "--wrong-repairs", "--json").stdout)["skipped"]
    assert list(skipped) == ["firewall", "full"]
    refused = faultline("drill", "--servers", path, "--cause", "full")
    assert (refused.returncode, refused.stderr) == (
        4,
        f"faultline: the cause full cannot run here: {skipped['full']}\n",
    )
    options = ("--script", "-", "--json", "--scale", "0.1", "--batches", "5")
    drill = faultline("drill", "--servers", path, *options, script="at 0 ack")
    assert json.loads(drill.stdout)["log"]["plan"]["cause"] == "no_replicas"
    assert "PAGE" in drill.stderr


@pytest.mark.parametrize("command", ["iptables --version", "sudo /sbin/nft --version", "fault heal"])
def test_commands_of_the_host_and_of_causes_point_to_the_firewall(tmp_path, command):
    folder = create_workspace(tmp_path, ShellTable(), [], "")
    program, *arguments = command.split()
    # Without a PATH, a broken wrapper cannot reach the real program.
    done = subprocess.run(
        ["/bin/bash", folder / "bin" / program, *arguments],
        env={"PATH": "/nonexistent", "SYSTEM_PATH": "/nonexistent"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 127
    assert "`firewall" in done.stderr


def test_causes_file_that_uses_a_firewall_of_the_host_keeps_it(tmp_path):
    cause = ServerCause(diagnosis="", inject="sudo tc qdisc show", check="true", repair=("true",))
    folder = create_workspace(tmp_path, keep_used_firewalls(CausesFile(cause={"slow": cause})), [], "")
    assert [(folder / "bin" / name).exists() for name in ("tc", "sudo", "iptables")] == [False, False, True]


def test_causes_file_keeps_its_own_commands_of_the_same_names(tmp_path):
    table = ShellTable(command={"volume": "echo mine"}, programs={"connect": "", "tc": ""})
    folder = create_workspace(tmp_path, table, [], "", ["connect", "volume"])
    assert (folder / "bin/volume").read_text().endswith("echo mine\n")
    assert not {"connect", "tc"} & {path.name for path in (folder / "bin").iterdir()}
    assert "volume" not in (folder / "help").read_text()


def test_installed_program_is_hidden_only_by_a_command_that_the_drill_offers(tmp_path):
    for name in ("connect", "volume"):
        (tmp_path / name).touch(0o700)
    folder = create_workspace(tmp_path, ShellTable(), [], str(tmp_path), ["volume"])
    assert {"connect", "on", "volume"} & {path.name for path in (folder / "bin").iterdir()} == {"on", "volume"}
