"""One table of scripts, which must have the same outcomes, fault IDs, notes and warnings in every runtime.

A busy machine delays commands, but keeps their order. The scripts therefore inspect the lab with further commands
instead of `expect`, and only "expiry" needs time to pass. A verdict depends on the throughput, so it is not compared.
"""

import json
import re
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

import cluster
from tests.e2e.cli_process import faultline
from tests.programs import needs
from tui.cli import run


class Case(NamedTuple):
    """`rows` has each line, its outcome, and the fault IDs in its response. `cut_short` and `idle` list commands."""

    rows: list[tuple[str, str, list[int]]]
    length: str | None = "1s"
    cut_short: tuple[str, ...] = ()
    idle: tuple[str, ...] = ()


TABLE = {
    "overlaps": Case(
        [
            ("at 0 undo", "rejected", []),
            ("at 0 heal", "needless", []),
            ("at 0 heal n1", "rejected", []),
            ("at 0 restart all", "needless", []),
            ("at 0 resume all", "needless", []),
            ("at 0.1 pause n1,n2 for 1min", "done", [1]),
            ("at 0.1 pause n2 for 1min", "done", [2]),
            ("at 0.1 restart n2", "rejected", []),
            ("at 0.2 heal 1", "done", [1]),
            ("at 0.2 heal 1", "rejected", [1, 2]),  # the error lists the active faults
            ("at 0.2 resume n1", "rejected", []),
            ("at 0.2 resume n2", "done", []),
            ("at 0.3 pause n2 for 1min", "done", [3]),
            ("at 0.3 crash n1,n2", "done", [4]),
            ("at 0.3 heal 3", "rejected", [3, 4]),  # the crash has ended the pause
            ("at 0.3 crash n2", "rejected", []),
            ("at 0.3 pause n2", "rejected", []),
            ("at 0.4 restart n1", "done", []),
            ("at 0.4 heal n1", "rejected", []),
            ("at 0.4 restart n1", "rejected", []),
            ("at 0.4 pause n1 for 1min", "done", [5]),
            ("at 0.4 resume n1", "done", []),
            ("at 0.5 pause n1 for 1min", "done", [6]),
            ("at 0.6 undo", "done", [6]),
            ("at 0.6 heal n2", "done", [4]),
            ("at 0.7 crash n2", "done", [7]),
            ("at 0.7 restart n2", "done", []),
            ("at 0.7 crash n2", "done", [8]),
            ("at 0.7 undo", "done", [8]),
            ("at 0.7 undo", "rejected", []),
        ]
    ),
    "repetitions": Case(
        [
            ("at 0.1 every 1min pause n1 for 1min", "done", [2]),
            ("at 0.1 pause n2 for 1min", "done", [3]),
            ("at 0.2 undo", "done", [3]),
            ("at 0.2 undo", "done", [1]),
            ("at 0.2 undo", "rejected", []),  # fault 2 belongs to the repetition
            ("at 0.3 every 1min heal", "done", [2]),
            ("at 0.3 heal 4", "done", [4]),
            ("at 0.4 every 1min pause n1 for 1min", "done", [6]),
            ("at 0.4 heal n1", "done", [6]),
            ("at 0.5 every 100ms restart all", "needless", []),
            ("at 0.5 heal", "done", [5, 7]),
            ("at 0.6 crash n2", "done", [8]),
            ("at 0.9 heal", "done", [8]),  # nothing has restarted n2
        ]
    ),
    "remarks": Case(
        [
            ("at 0.1 crash n2", "done", [1]),
            ("at 0.2 latency n1 > n2 100ms", "done", [2]),
            ("at 0.2 latency n1 > n2 200ms", "done", [3]),
            ("at 0.8 heal 2 3", "done", [2, 3]),
            ("at 0.9 pause n1 for 300s", "done", [4]),
        ],
        cut_short=("pause n1 for 300s",),
        idle=("latency n1 > n2 100ms", "latency n1 > n2 200ms"),
    ),
    "expiry": Case(
        [
            ("at 0 crash n1 for 100ms", "done", [1]),
            ("at 0 every 100ms for 100ms pause n2 for 100ms", "done", [3]),
            ("at 0 pause n2 for 1min", "done", [4]),
            ("at 7 restart n1", "rejected", []),
            ("at 7 heal", "done", [4]),
            ("at 7.1 pause n2 for 3200ms", "done", [5]),  # the run would otherwise end 3 s after this line
        ],
        length=None,
    ),
}
SERVERS = """
workload = "none"

[server.store]
count = 3
ports = ["peer"]
proxied = ["peer"]
ready = { command = ["true"] }
command = ["sleep", "1000"]
"""
FORGETFUL_ECHO = """
import json, sys
for count, line in enumerate(sys.stdin):
    request = json.loads(line)
    body = request["body"]
    body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if count != 2:
        print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"""
ECHO = (str(Path(cluster.__file__).parent / "examples" / "echo.py"), "-w", "echo", "-n", "3")
SIM = ("sim", "--seeds", "0..0")
BUILT_IN_SIM = (*SIM, "-n", "3", "--calm", "--steps", "1")
RUNTIMES = {
    "live": ("live", "--headless", "-n", "3"),
    "own-nodes": ("own", "--headless", *ECHO),
    "own-servers": ("own", "--headless", "servers.toml"),
    "sim": BUILT_IN_SIM,
    "sim-nodes": (*SIM, *ECHO),
    "sim-servers": (*SIM, "servers.toml"),
}
# CI runs every script in each simulator, and these in real time.
REAL_TIME_IN_CI = {
    "live": ("overlaps", "expiry"),
    "own-nodes": ("overlaps", "repetitions"),
    "own-servers": ("overlaps", "remarks"),
}


def list_runs():
    for script, case in TABLE.items():
        for name, command in RUNTIMES.items():
            marks = []
            if name == "sim-servers":
                marks.append(needs("native"))
            if name in REAL_TIME_IN_CI:
                marks.append(pytest.mark.processes)
                if script not in REAL_TIME_IN_CI[name]:
                    marks.append(pytest.mark.slow)
            yield pytest.param(case, command, id=f"{script}-{name}", marks=marks)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("case", "command"), list(list_runs()))
def test_script_has_the_same_results_in_every_runtime(case, command, runtime, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("servers.toml").write_text(SERVERS)
    Path("script.txt").write_text("\n".join(line for line, _, _ in case.rows))
    arguments = [*command, "--json", "--script", "script.txt"]
    if case.length and command != BUILT_IN_SIM:  # which has no --for
        arguments += ["--for", case.length]
    if command[0] == "sim":
        run(arguments)
        out, err = capsys.readouterr()
    else:
        done = faultline(runtime, *arguments, within_s=90)
        out, err = done.stdout, done.stderr
    assert out, err
    report = json.loads(out)

    rows = [
        (line, entry["outcome"], [int(number) for number in re.findall(r"#(\d+)", entry["detail"])])
        for (line, _, _), entry in zip(case.rows, report["script"], strict=True)
    ]
    assert rows == case.rows
    notes = "\n".join(report["notes"])
    assert tuple(re.findall(r"at \S+ (.*): the fault was cut short", notes)) == case.cut_short
    warnings = "\n".join(warning["text"] for warning in report["warnings"])
    assert tuple(re.findall(r"(\w[^(\n]*?)(?: had no effect|\) affected no traffic)", warnings)) == case.idle


@pytest.mark.processes
def test_repetition_does_not_excuse_a_missing_response_in_real_time(runtime, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    node = tmp_path / "node.py"
    node.write_text(FORGETFUL_ECHO)
    options = ("-w", "echo", "-n", "1", "--for", "4s", "--headless", "--json", "--script", "-")
    done = faultline(
        runtime, "own", *options, "--", sys.executable, str(node), stdin=b"every 1s restart all", within_s=90
    )
    assert json.loads(done.stdout)["checks"]["echo"]["state"] == "unknown"  # after a fault, it is "ok"
