"""A user's calls of the Python API. It prints the value or the exception of each, as one JSON object."""

import asyncio
import copy
import json
import os
import pickle
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import faultline

STEPS = [("invoke", "write", 1), ("ok", "write", 1), ("invoke", "read", None), ("ok", "read", 2)]
HISTORY = [{"type": kind, "process": 0, "f": f, "value": value} for kind, f, value in STEPS]
TEXT = "\n".join(map(json.dumps, HISTORY))
SERVER = """
[server.db]
ports = ["client"]
proxied = ["client"]
command = ["PYTHON", "-m", "http.server", "--bind", "127.0.0.1", "{client}"]
"""
results = {}


def observe(name, function, *arguments, **options):
    try:
        results[name] = repr(function(*arguments, **options))
    except Exception as error:  # noqa: BLE001 - the exception is the result
        results[name] = f"raises {type(error).__name__}"


def observe_types(name, value):
    for field, content in vars(value).items():
        results[f"type of {name}.{field}"] = type(content).__name__


def check(history, **options):
    report = faultline.check(history, **options)
    return report.verdict, report.operations, report.linearizable, report.anomalies, bool(report)


def check_pipe():
    with subprocess.Popen(["cat", "history.jsonl"], stdout=subprocess.PIPE) as cat:
        os.dup2(cat.stdout.fileno(), 63)
        return check("/dev/fd/63")


def check_stdin():
    with open("history.jsonl") as file:
        os.dup2(file.fileno(), 0)
    Path("link").symlink_to("/dev/stdin")
    return check("link")


def simulate(**options):
    return faultline.simulate(**{"seeds": range(1), "nodes": 3, "steps": 200, **options})


def is_same_simulation(first, second):
    return simulate(**first).trace_hash == simulate(**second).trace_hash


def call_functions():
    Path("history.jsonl").write_text(TEXT)
    observe("check an iterator", check, iter(HISTORY))
    observe("check a Path", check, Path("history.jsonl"), steps=1e6)
    observe("check a pipe", check_pipe)
    observe("check a link to stdin", check_stdin)
    observe("check a closed descriptor", check, "/dev/fd/99")
    observe("check a missing file", check, "missing")
    observe("check a number", check, 5)
    observe("check with text for a number", check, HISTORY, steps="5")
    observe_types("CheckReport", faultline.check(HISTORY))
    loose = {"calm": 1, "gossip": None, "steps": 2e2, "stop_after": True}
    observe("simulate with loose types", is_same_simulation, loose, {"calm": True})
    observe("simulate with a set", is_same_simulation, {"faults": {"crash"}}, {"faults": "crash"})
    observe("simulate a list of seeds", simulate, seeds=[1])
    observe("simulate an unknown bug", simulate, bugs="unknown")
    os.mkdir("elsewhere")
    os.chdir("elsewhere")
    report = simulate(script="at 0 expect no leader for 1s", nodes=1, calm=True, repro_dir="repros")
    (failure,) = report.failures
    observe("failed simulation", lambda: (report.verdict, failure.seed, failure.repro.parent, failure.repro.exists()))
    observe("pickle a report", lambda: pickle.loads(pickle.dumps(report)) == report)
    observe_types("SimulationReport", report)
    observe_types("SeedFailure", failure)


def create_labs():
    lab = faultline.Lab(nodes=1, record="run.flt")
    observe("recording", lambda: lab.recording == Path("run.flt").absolute())
    observe("nodes before the start", lambda: lab.nodes)
    observe("pickle a lab", lambda: pickle.loads(pickle.dumps(lab)))
    observe("copy a lab", copy.deepcopy, lab)
    observe("lab with a float seed", faultline.Lab, seed=1e3)
    observe("lab without nodes", faultline.Lab, nodes=0)
    observe("lab with an unknown argument", faultline.Lab, node=3)


async def run_labs():
    bugs = []
    lab = faultline.Lab(nodes=1, seed=7, bugs=bugs)
    bugs.append("added too late")
    async with lab:
        async with lab.fault("skew leader +1ms") as fault:
            observe("fault", lambda: fault)
        for command in ("restart  N1", "crsh n1"):
            (error,) = await asyncio.gather(lab.run(command), return_exceptions=True)
            results[command] = repr((type(error).__name__, getattr(error, "command", None)))
        observe_types("CommandResult", await lab.run("expect writes within 100s"))
        report = await lab.finish()
    observe("report", lambda: (report.verdict, report.seed, report.leaders[0], lab.nodes))
    observe_types("Report", report)
    observe_types("Operations", report.operations)
    async for event in lab.events():
        if isinstance(event, faultline.LeaderElected | faultline.FaultStarted | faultline.NodeChanged):
            observe_types(type(event).__name__, event)
    async with faultline.Lab(servers="db.toml") as lab:
        endpoint = lab.endpoints["db"]
    observe_types("Endpoint", endpoint)
    observe("endpoint as JSON", lambda: bool(json.dumps(asdict(endpoint))))
    observe("endpoint as JSON with default=str", lambda: bool(json.dumps(asdict(endpoint), default=str)))


def run_incident():
    report = asyncio.run(faultline.run_incident("retry-double-charge", seed=7, runs_dir="runs"))
    observe_types("IncidentReport", report)
    observe("metrics keep their types", lambda: repr(report.metrics) == repr(report.details["metrics"]))


if __name__ == "__main__":
    if "functions" in sys.argv:
        call_functions()
        create_labs()
    if "labs" in sys.argv:
        Path("db.toml").write_text(SERVER.replace("PYTHON", sys.executable))
        asyncio.run(run_labs())
    if "incident" in sys.argv:
        run_incident()
    print(json.dumps(results, indent=2))
