"""`faultline attach --do` controls a lab that another process started."""

import json
import re
import subprocess
import sys
from urllib.parse import urlsplit

import pytest

from tests.e2e.cli_process import environment, faultline
from tests.programs import needs
from tests.scenarios.backends.servers import redis_server

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]


def run_commands(runtime, lab, *commands):
    """Return the exit code, and the JSON entry of each command."""
    done = faultline(runtime, "attach", str(lab), "--json", *(f"--do={command}" for command in commands))
    return done.returncode, json.loads(done.stdout)["commands"] if done.stdout else []


def answers_ping(port):
    return subprocess.run(["redis-cli", "-p", port, "ping"], capture_output=True, check=False).stdout == b"PONG\n"


@needs("redis-cli")
def test_fault_in_front_of_a_running_redis_is_injected_and_healed(runtime, tmp_path):
    with redis_server(tmp_path) as url:
        argv = [sys.executable, "-m", "tui", "own", f"db={urlsplit(url).netloc}", "--headless", "--for", "5min"]
        pipe = subprocess.PIPE
        with subprocess.Popen(argv, env=environment(runtime), stdout=pipe, stderr=pipe, text=True) as own:
            try:
                port = re.search(r"proxy 127.0.0.1:(\d+)", own.stderr.readline())[1]
                lab = re.search(r"ready; .* attach (\S+)", own.stderr.readline())[1]
                assert run_commands(runtime, lab, "reject client | db", "hael") == (2, [])
                assert answers_ping(port)

                code, entries = run_commands(runtime, lab, "reject client | db", "pause db", "heal")
                assert (code, [entry["outcome"] for entry in entries]) == (3, ["done", "rejected", "not_run"])
                assert not answers_ping(port)

                assert run_commands(runtime, lab, f"heal {entries[0]['fault']}", "heal")[0] == 0
                assert answers_ping(port)
                assert run_commands(runtime, lab, "finish")[0] == 0
                assert "verdict    PASS" in own.stdout.read()
                assert own.wait() == 0
            finally:
                own.kill()


def test_commands_in_a_lab_of_built_in_nodes(runtime):
    lab = json.loads(faultline(runtime, "live", "--headless", "-n", "3", "--for", "1s", "--json", "--keep").stdout)[
        "kept"
    ]
    try:
        code, entries = run_commands(runtime, lab, "crash n2", "expect n2 down for 100ms", "expect n2 up within 100ms")
    finally:
        faultline(runtime, "attach", "--stop", lab)
    assert (code, [entry["outcome"] for entry in entries]) == (1, ["done", "met", "missed"])
