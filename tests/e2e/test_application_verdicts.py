"""One table of small applications, which get the same verdicts in real time and in simulation."""

import asyncio
import json
from pathlib import Path
from typing import NamedTuple

import pytest

import faultline
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.proxy.network import until
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e import cli_process
from tests.e2e.shop import check_table
from tests.e2e.test_servers import start_text
from tests.programs import needs
from tui.cli.work_report import work_rows
from tui.modes.own.panes import narrator

pytestmark = pytest.mark.exhaustive

API = """
mode = 'MODE'
is_restarted = os.path.exists('{data}/started')
open('{data}/started', 'w').close()
began_s = time.time()
listener = socket.create_server(('127.0.0.1', {client}))
hung = []
while True:
    connection, _ = listener.accept()
    request = connection.recv(99)
    status = 200
    if request.startswith(b'POST') and (is_restarted or mode == 'failing'):
        if mode == 'hung':
            hung.append(connection)
            continue
        if mode in ('failing', 'dead', 'deaf') or (mode == 'slow' and time.time() < began_s + 8):
            print('error: the pool is closed')
            status = 500
    with connection:
        if request:
            connection.send(b'HTTP/1.1 %d X\\r\\nContent-Length: 0\\r\\n\\r\\n' % status)
    if mode == 'deaf' and is_restarted and time.time() > began_s + 5:
        listener.close()
        time.sleep(1e6)
"""
DRIVER = """
mode = 'MODE'
def call(request):
    try:
        with socket.create_connection(('127.0.0.1', {api.client.proxy}), 3) as connection:
            connection.send(request + b' HTTP/1.1\\r\\n\\r\\n')
            connection.recv(99)
    except OSError:
        pass
def stop(*_):
    time.sleep(22)  # longer than ready_timeout
    os.remove('{data}/pending')
    os._exit(0)
if mode == 'slow to stop':
    signal.signal(signal.SIGTERM, stop)
    open('{data}/pending', 'w').close()
for _ in range(0 if mode == 'idle' else 12):
    call(b'GET /health')
    call(b'POST /orders')
open('{api.data}/warm', 'w').close()
if mode == 'killed':
    os.kill(os.getpid(), signal.SIGALRM)
if mode == 'failing':
    time.sleep(2)
    raise SystemExit('1 test failed')
while mode != 'early':
    time.sleep(0.25)
    if mode != 'idle':
        call(b'POST /orders')
"""
CRASH = "crash api for 200ms"


class Case(NamedTuple):
    """`evidence` is a part of the verdict's reason. A driver that ends early meets random pauses, and not `CRASH`."""

    api: str
    driver: str
    verdict: str
    evidence: str = ""

    @property
    def is_random(self):
        return self.driver == "early"

    def write(self, folder):
        path = folder / f"{self.api} {self.driver}.toml"
        on_exit = "restart" if self.driver == "failing" else "fail"
        path.write_text(
            "ready_timeout = '20s'\ntime_to_recover = '20s'\n"
            + python_table("server.api", API.replace("MODE", self.api), "ports = ['client']\nproxied = ['client']")
            + python_table("server.user", DRIVER.replace("MODE", self.driver), f"driver = true\non_exit = '{on_exit}'")
            + check_table("nothing-pending", "test ! -e {user.data}/pending")
        )
        return path


CASES = [
    Case("dead", "endless", "violation", "after the last fault: 500 X"),
    Case("hung", "endless", "violation", "after the last fault: no response"),
    Case("deaf", "endless", "violation", "after the last fault: no connection"),
    Case("correct", "slow to stop", "pass"),
    Case("slow", "endless", "pass"),
    Case("correct", "endless", "pass"),
    Case("correct", "idle", "vacuous", "no request from the drivers succeeded"),
    Case("failing", "endless", "vacuous", "times: 500 X"),
    Case("correct", "killed", "violation", "SIGALRM"),
    Case("correct", "failing", "vacuous", "even without a fault: 1 test failed"),
    Case("correct", "early", "vacuous", "every fault came after the last request"),
]
# These cover each verdict, and both ends of the wait for a recovery.
REAL_TIME_SAMPLE = {("dead", "endless"), ("slow", "endless"), ("correct", "idle")}


def simulate(case, folder, records):
    script = [] if case.is_random else [f"at 1 {CRASH}"]
    with open_sweep(case.write(folder), *script, for_s=4, faults="pause" if case.is_random else "none") as sweep:
        launcher, plan = sweep
        return run_program(launcher, choose_setup(plan, 0), records.add)


@needs("native")
@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.api}-{case.driver}")
def test_verdict_in_simulation(case, tmp_path):
    records = StoryRecords()
    outcome = simulate(case, tmp_path, records)
    assert outcome.verdict == case.verdict
    assert case.evidence in outcome.reason + "".join(each.evidence for each in outcome.findings)
    if case.verdict == "pass":  # the report's figures are those of the raw records
        sent_us = [each.sent_us - outcome.began_us for each in records.requests.values() if each.result == "200 X"]
        before = sum(at_us < 1_000_000 for at_us in sent_us)
        assert before < len(sent_us)
        row = f"user to api: POST /orders {before} 0 {len(sent_us) - before}"
        words = work_rows(outcome.work)[2][1].split()
        assert words[:5] + words[-3:] == row.split()
    if case.api == "dead":
        assert [line.text for line in build_failure_story(records).lines[-4:]] == [
            "api is killed",
            "api restarts",
            "api logs: error: the pool is closed",
            "user to api: POST /orders still fails, 20 s after the last fault: 500 X",
        ]


async def run_in_real_time(case, folder, runtime, starting):
    """Return the JSON report."""
    path = case.write(folder)
    await starting.acquire()
    if case.is_random:  # only the command has random faults
        arguments = ("own", str(path), "--headless", "--json", "--nemesis", "pause", "--for", "10s")
        done = await asyncio.to_thread(cli_process.faultline, runtime, *arguments)
        starting.release()
        return json.loads(done.stdout)
    async with faultline.Lab(servers=path) as lab:
        await until(Path(lab.endpoints["api"].data_dir, "warm").exists)
        starting.release()
        await lab.run(CRASH)
        return (await lab.finish()).details


@pytest.mark.processes
@pytest.mark.parametrize(
    "is_sample", [pytest.param(True, id="sample"), pytest.param(False, id="others", marks=pytest.mark.slow)]
)
async def test_verdicts_in_real_time(tmp_path, runtime, is_sample):
    """The labs overlap, because some of them wait long. They start one by one, to keep the load low."""
    cases = [case for case in CASES if ((case.api, case.driver) in REAL_TIME_SAMPLE) == is_sample]
    starting = asyncio.Lock()
    async with asyncio.TaskGroup() as tasks:
        runs = {case: tasks.create_task(run_in_real_time(case, tmp_path, runtime, starting)) for case in cases}
    reports = {case: run.result() for case, run in runs.items()}
    assert {case: report["verdict"] for case, report in reports.items()} == {case: case.verdict for case in cases}
    assert [report["reason"] for case, report in reports.items() if case.evidence not in report["reason"]] == []
    for case in cases:
        if case.is_random:
            assert reports[case]["unexpected_exits"] == []


@pytest.mark.processes
async def test_dashboard_says_what_the_end_of_the_run_waits_for(labs, tmp_path):
    lab = await start_text(labs, CASES[0].write(tmp_path).read_text())
    await lab.until(lambda view: view.traffic.counts.answered >= 12)
    await lab.order(CRASH)
    await lab.order("finish")
    view = await lab.until(lambda view: view.traffic.awaited)
    assert narrator.narrate(view).text.endswith("s for `POST /orders` from user to api to work again.")
