"""The `cwd` key of a server file, in `own` and `sim`."""

import subprocess
import sys
from pathlib import Path

import pytest

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.programs import needs
from tui.cli import run

WRITER = """
    assert os.getcwd() == '{data}/work'
    if os.path.exists('vote'):
        assert open('vote').read() == 'cast', 'the vote is lost'
    else:
        time.sleep(0.5)
        file = os.open('vote', os.O_WRONLY | os.O_CREAT)
        os.fsync(os.open('.', os.O_RDONLY))
        os.write(file, b'cast')
        SYNC
    time.sleep(99)
"""


@needs("native")
@pytest.mark.exhaustive
@pytest.mark.parametrize(("sync", "is_lost"), [("os.fsync(file)", False), ("", True)])
def test_power_loss_reaches_relative_paths(tmp_path, sync, is_lost):
    table = python_table("server.db", WRITER.replace("SYNC", sync), "cwd = '{data}/work'")
    (tmp_path / "lab.toml").write_text(table)
    with open_sweep(tmp_path / "lab.toml", "at 1 power db for 100ms", for_s=2) as (launcher, plan):
        findings = [each for seed in range(4) for each in run_program(launcher, choose_setup(plan, seed)).findings]
    assert bool(findings) == is_lost
    assert all("the vote is lost" in each.evidence for each in findings)


@pytest.mark.processes
def test_init_and_command_run_in_cwd_in_real_time(tmp_path):
    (tmp_path / "lab.toml").write_text("""
        [server.db]
        cwd = "{data}/work"
        init = ["touch", "prepared"]
        command = ["sh", "-c", "mv prepared started && exec sleep 99"]
        ready.command = ["test", "-f", "{data}/work/started"]
    """)
    command = [sys.executable, "-m", "tui", "own", tmp_path / "lab.toml", "--headless", "--for", "1s"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("cwd", "error"),
    [("work", "expected an absolute path"), ("{dir}/work", "is not a directory"), ("{data}", "./db is not in `cwd`")],
)
def test_unusable_cwd_is_explained(tmp_path, monkeypatch, capsys, cwd, error):
    monkeypatch.chdir(tmp_path)
    Path("db").touch(0o755)
    Path("lab.toml").write_text(f"[server.db]\ncommand = ['./db']\ncwd = '{cwd}'")
    assert run(["own", "lab.toml", "--headless", "--for", "1s"]) != 0
    assert error in capsys.readouterr().err
