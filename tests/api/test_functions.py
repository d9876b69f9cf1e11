"""`check`, `simulate` and `run_incident` agree with their commands, and find planted bugs."""

import asyncio
import json
import sys

import pytest

import faultline
from faultline._connection import Call, close_idle_engines
from tests.api.projects import EXAMPLES, assert_nothing_left, processes_of
from tui.cli import run

pytestmark = pytest.mark.exhaustive


def operation(process, f, value, result=None):
    record = {"process": process, "f": f, "value": value}
    return [{**record, "type": "invoke"}, {**record, "type": "ok", "value": value if result is None else result}]


def write_then_read(value):
    return [*operation(0, "write", 1), *operation(1, "read", None, value)]


def test_check_accepts_records_and_files_like_the_command(tmp_path, capsys):
    assert faultline.check([]).verdict == "unknown"
    assert faultline.check(iter(write_then_read(1))).linearizable is True
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(map(json.dumps, write_then_read(2))))
    reports = [faultline.check(path), faultline.check(write_then_read(2))]
    assert run(["check", "--json", str(path)]) == 1
    document = json.loads(capsys.readouterr().out)
    for report in reports:
        assert (report.verdict, report.linearizable, report.operations) == ("violation", False, 2)
        assert {**report.details, "ms": 0} == {**document, "ms": 0}
        assert report.reason.count("\n") > 3


@pytest.mark.parametrize(
    ("options", "verdict"),
    [({}, "unknown"), ({"initial": "a"}, "pass"), ({"initial": 0}, "violation"), ({"initial": None}, "violation")],
)
def test_check_uses_the_initial_value(options, verdict):
    history = [*operation(0, "read", None, "a"), *operation(0, "write", "b")]
    assert faultline.check(history, **options).verdict == verdict


@pytest.mark.parametrize(
    ("history", "linearizable"),
    [
        (
            [
                *write_then_read(1),
                {"process": 5, "f": "write", "value": 1, "type": "invoke"},
                {"process": 0, "f": "cas", "value": [1, 2], "type": "invoke"},
                {"process": 0, "f": "cas", "value": [1, 2], "type": "fail", "error": "precondition-failed"},
                {"process": 5, "f": "write", "value": 1, "type": "ok"},
                *operation(0, "cas", [1, 2]),
            ],
            True,
        ),
        ([*operation(0, "add", 1), *operation(0, "read", None, [1, 1])], None),
    ],
    ids=["no cas succeeded", "duplicate element"],
)
def test_warning_fails_only_a_strict_check(history, linearizable):
    lenient, strict = (faultline.check(history, strict=strict) for strict in (False, True))
    assert (lenient.verdict, strict.verdict) == ("pass", "violation")
    assert lenient.warnings == strict.warnings != ()
    assert lenient.linearizable is strict.linearizable is linearizable


def test_check_detects_a_transaction_workload():
    history = [
        *operation(0, "txn", [["append", "x", 1]]),
        *operation(1, "txn", [["r", "x", None]], [["r", "x", []]]),
        *operation(1, "txn", [["r", "x", None]], [["r", "x", [1]]]),
    ]
    report = faultline.check(history)
    assert (report.verdict, report.workload, report.linearizable) == ("violation", "txn-list-append", None)
    assert report.anomalies
    assert faultline.check(history, consistency="serializable").passed


@pytest.mark.parametrize(
    ("history", "options"),
    [
        ("no-such-file", {}),
        ("-", {}),
        ([{"type": "done"}], {}),
        (["text"], {}),
        ([{"value": object()}], {}),
        (write_then_read(1), {"workload": "lin"}),
        (write_then_read(1), {"consistency": "serializable"}),
        (write_then_read(1), {"steps": 0}),
    ],
)
def test_check_rejects_invalid_input(history, options):
    with pytest.raises(faultline.UsageError):
        faultline.check(history, **options)


def test_simulate_runs_the_same_traces_as_the_command(capsys):
    report = faultline.simulate(seeds=range(3, 5), nodes=3, steps=1500, faults=["crash", "partition"])
    run(["sim", "--seeds", "3..4", "-n", "3", "--steps", "1500", "--faults", "crash,partition", "--json"])
    document = json.loads(capsys.readouterr().out)
    assert (report.verdict, report.seeds, report.trace_hash) == ("pass", 2, document["trace_hash"])
    assert report.details.keys() == document.keys()
    assert report.latency == {}


def test_simulate_reports_the_latency_of_each_zone():
    """The leader commits within us, so a request takes only its client's round trip."""
    zones = "us=n1,n2,n3 eu=n4 ap=n5 rtt=40ms clients=us,eu"
    script = "at 0 transfer us\nat 5 expect writes within 1s"
    latency = faultline.simulate(script, seeds=range(2), steps=100, zones=zones, calm=True).latency
    assert latency["us"].write < 0.005
    assert 0.040 <= latency["eu"].read < latency["eu"].write < 0.045
    assert latency["ap"] == faultline.Latency(write=None, read=None)


def test_simulate_saves_a_failure_that_the_command_reproduces(tmp_path):
    report = faultline.simulate(
        "at 0 expect no leader for 1s", seeds=range(4, 9), nodes=1, calm=True, repro_dir=tmp_path
    )
    (failure,) = report.failures
    assert (report.verdict, report.seeds, failure.seed) == ("violation", 1, 4)
    assert run(["sim", "--repro", str(failure.repro), "--out", str(tmp_path)]) == 1


def test_simulate_runs_a_program_like_the_command(tmp_path, capsys):
    program = [sys.executable, str(EXAMPLES / "gossip.py")]
    report = faultline.simulate(program=program, workload="broadcast", nodes=3, seeds=range(2), rate=10, duration=8)
    run(
        [
            "sim",
            "-w",
            "broadcast",
            "-n",
            "3",
            "--seeds",
            "0..1",
            "--rate",
            "10",
            "--for",
            "8s",
            "--json",
            "--out",
            str(tmp_path),
            "--",
            *program,
        ]
    )
    document = json.loads(capsys.readouterr().out)
    assert (report.verdict, report.seeds, report.trace_hash) == ("pass", 2, document["trace_hash"])
    assert report.details.keys() == document.keys()


def test_simulate_saves_a_programs_failure(tmp_path, runtime):
    (tmp_path / "node.py").write_text("""if True:
        import json, sys
        for line in sys.stdin:
            message = json.loads(line)
            body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"], "echo": "wrong"}
            print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
    """)
    report = faultline.simulate(
        program=[sys.executable, tmp_path / "node.py"], workload="echo", nodes=1, repro_dir=tmp_path
    )
    (failure,) = report.failures
    assert (report.verdict, failure.seed, failure.repro.parent) == ("violation", 0, tmp_path)
    assert failure.repro.is_file()
    assert len(processes_of(runtime)) == 1
    close_idle_engines()
    assert_nothing_left(runtime)


def test_interrupted_simulation_stops(runtime, monkeypatch):
    def interrupt(call):
        raise KeyboardInterrupt

    monkeypatch.setattr(Call, "wait", interrupt)
    with pytest.raises(KeyboardInterrupt):
        faultline.simulate(seeds=range(10**6))
    assert processes_of(runtime) == []


def test_check_reuses_its_process_in_another_directory(runtime, tmp_path, monkeypatch):
    faultline.check([])
    engines = processes_of(runtime)
    (tmp_path / "history.jsonl").write_text("\n".join(map(json.dumps, write_then_read(1))))
    monkeypatch.chdir(tmp_path)
    assert faultline.check("history.jsonl").passed
    assert processes_of(runtime) == engines != []


@pytest.mark.parametrize(
    "options",
    [
        {"seeds": range(0)},
        {"seeds": range(0, 9, 2)},
        {"seeds": 5},
        {"faults": "flood"},
        {"bugs": "no_such_bug"},
        {"script": "at 1 crsh leader"},
        {"stop_after": -1},
        {"workload": "echo"},
        {"program": "node.py", "steps": 0},
    ],
)
def test_simulate_rejects_invalid_options(options):
    with pytest.raises(faultline.UsageError):
        faultline.simulate(**options)


@pytest.mark.processes
async def test_broken_incident_has_violations(tmp_path, runtime):
    report = await faultline.run_incident("retry-double-charge", seed=7, runs_dir=tmp_path)
    assert (report.verdict, report.seed, report.run_dir.parent) == ("violation", 7, tmp_path)
    assert report.violations
    assert repr(report.metrics) == repr(report.details["metrics"])  # integers stay integers
    assert report.details == json.loads((report.run_dir / "verdict.json").read_text())["outcome"]
    assert_nothing_left(runtime)


@pytest.mark.processes
async def test_cancelled_incident_stops(tmp_path, runtime):
    task = asyncio.create_task(faultline.run_incident("retry-double-charge", scale=20, runs_dir=tmp_path))
    while len(processes_of(runtime)) < 5 and not task.done():
        await asyncio.wait({task}, timeout=0.2)
    task.cancel()
    await asyncio.wait({task})
    assert task.cancelled()
    assert_nothing_left(runtime)


@pytest.mark.parametrize(
    "options",
    [
        {"incident": "no-such-incident"},
        {"variant": "best"},
        {"scale": 0},
        {"seed": -1},
        {"settings": {"no": "such"}},
    ],
)
async def test_run_incident_rejects_invalid_options(options, tmp_path):
    with pytest.raises(faultline.UsageError):
        await faultline.run_incident(**{"incident": "retry-double-charge", "runs_dir": tmp_path, **options})


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists the descriptors of a thread")
def test_check_reads_a_descriptor_of_the_calling_thread(tmp_path):
    records = [{"process": 1, "type": kind, "f": "write", "key": "a", "value": 1} for kind in ("invoke", "ok")]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
    with path.open() as file:
        assert faultline.check(f"/proc/thread-self/fd/{file.fileno()}").operations == 1


def test_errors_and_reasons_have_no_control_characters(tmp_path):
    with pytest.raises(faultline.UsageError, match=r"\\u001b]0;T\\u0007"):
        faultline.check(tmp_path / "\x1b]0;T\x07")
    node = tmp_path / "node.py"
    node.write_text(
        "import json, sys\n"
        "for request in map(json.loads, sys.stdin):\n"
        "    body = request['body']\n"
        "    body = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'], echo='\\x9b2J')\n"
        "    print(json.dumps(dict(src=request['dest'], dest=request['src'], body=body)), flush=True)\n"
    )
    report = faultline.simulate(program=[sys.executable, str(node)], workload="echo", nodes=1, seeds=range(1))
    assert r"\u009b2J" in report.reason
