"""A worker that stays silent, a response that stays changed and a check that is late, with real programs."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search.candidates import CandidateRunner
from cluster.user_systems.sim.search.shrink import shrink
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e.shop import check_table
from tests.e2e.test_servers import finish, start_text
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

QUEUE = """
listener = socket.create_server(('127.0.0.1', {client}))
jobs, sold, is_restarted = [], 0, os.path.exists('{data}/started')
open('{data}/started', 'w').close()
while True:
    connection, _ = listener.accept()
    with connection:
        request = connection.recv(999)
        status, body = 200, b''
        if request.startswith(b'POST /take'):
            status, body = (200, jobs.pop(0)) if jobs else (204, b'')
        elif request.startswith(b'POST /orders') and REFUSES:
            status = 409
        elif request.startswith(b'POST /orders'):
            jobs.append(request.split()[-1])
        if request:
            connection.send(b'HTTP/1.1 %d X\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (status, len(body), body))
"""
CALL = """
def call(path, body=b''):
    with socket.create_connection(('127.0.0.1', {queue.client.proxy}), 3) as connection:
        connection.send(b'POST %s HTTP/1.1\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (path, len(body), body))
        return connection.recv(999).partition(b'\\r\\n\\r\\n')[2]
"""
WORKER = """
while True:
    try:
        if job := call(b'/take'):
            call(b'/done', job)
    except OSError:
        time.sleep(BACKOFF)
    time.sleep(0.1)
"""
BUYER = """
for order in range(100, 10**6):
    try:
        call(b'/orders', b'A%d' % order)
    except OSError:
        pass
    time.sleep(0.25)
"""
CRASH = "crash queue for 500ms"


def write_shop(folder, backoff_s=0, refuses="False", checks="", recovery="20s"):
    ports = "ports = ['client']\nproxied = ['client']"
    path = folder / "shop.toml"
    path.write_text(
        f"time_to_recover = '{recovery}'\n"
        + python_table("server.queue", QUEUE.replace("REFUSES", refuses), ports)
        + python_table("server.worker", CALL + WORKER.replace("BACKOFF", str(backoff_s)), "depends_on = ['queue']")
        + python_table("server.buyer", CALL + BUYER, "driver = true")
        + checks
    )
    return path


def simulate(path):
    with open_sweep(path, f"at 3 {CRASH}", for_s=5, faults="none") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    return outcome.verdict, " ".join([*(each.evidence for each in outcome.findings), *outcome.notes.values()])


@needs("native")
@pytest.mark.parametrize(
    ("options", "verdict", "text"),
    [
        ({"backoff_s": 10**6}, "violation", "worker was stuck"),
        ({"backoff_s": 15}, "pass", "the application needed 1"),
        ({"refuses": "is_restarted"}, "violation", "it gets 409, instead of 200"),
        ({"refuses": "int(request.split(b'A')[-1]) > 112"}, "pass", ""),
    ],
    ids=["stuck worker", "worker that backs off", "refusal after the fault", "sold out without it too"],
)
def test_lasting_difference_is_tested_by_a_control_run_and_a_restart(tmp_path, options, verdict, text):
    result, evidence = simulate(write_shop(tmp_path, **options))
    assert (result, text in evidence) == (verdict, True), evidence


# It fails twice, and then passes.
LATE = "echo >> {worker.data}/tries; test $(wc -l < {worker.data}/tries) -gt 2"


@needs("native")
@pytest.mark.parametrize(("within", "verdict"), [("", "pass"), ("0s", "violation")])
def test_failing_check_is_repeated_unless_the_file_forbids_it(tmp_path, within, verdict):
    check = check_table("late", LATE, f"precheck = false\nwithin = '{within}'")
    result, evidence = simulate(write_shop(tmp_path, checks=check))
    assert (result, "the check late was late" in evidence) == (verdict, verdict == "pass")


@needs("native")
def test_check_that_passed_before_a_wait_sees_what_happened_during_it(tmp_path):
    keys = "precheck = false\nwithin = ''"
    checks = check_table("early", "test ! -e {worker.data}/tries", keys) + check_table("late", LATE, keys)
    result, evidence = simulate(write_shop(tmp_path, checks=checks))
    assert (result, evidence.partition(" the check late")[0]) == ("violation", "sh exited with 1")


@needs("native")
@pytest.mark.parametrize(
    ("stderr", "verdict"),
    [("x.py:3: DeprecationWarning: old\\n  call()", "pass"), ("NOTICE:  skipping\\ncat: no such file", "violation")],
)
def test_check_may_print_only_warnings_on_stderr(tmp_path, stderr, verdict):
    check = check_table("noisy", f'printf "{stderr}" >&2', "precheck = false")
    assert simulate(write_shop(tmp_path, checks=check))[0] == verdict


@pytest.mark.processes
async def test_restart_proves_in_real_time_that_a_worker_was_stuck(labs, tmp_path):
    lab = await start_text(labs, write_shop(tmp_path, backoff_s=10**6, recovery="5s").read_text())
    await lab.until(lambda view: view.traffic.counts.answered >= 12)
    await lab.order(CRASH)
    await lab.until(lambda view: not view.faults and view.nodes["n1"].epoch == 2)
    view = await finish(lab)
    assert (view.checks["recovery"].state, view.checks["recovery"].evidence[:16]) == ("violated", "worker was stuck")


@needs("native")
def test_failure_that_waits_in_vain_is_shrunk_with_short_waits_and_confirmed_with_the_whole(tmp_path):
    restarts = python_table("server.archive", "open('{data}/starts', 'a').write('x')\ntime.sleep(1e6)")
    check = check_table("once", 'test "$(cat {archive.data}/starts)" = x', "precheck = false\nwithin = ''")
    (tmp_path / "app.toml").write_text(restarts + check)
    with open_sweep(tmp_path / "app.toml", for_s=3, faults="none") as (launcher, plan):
        faults = ("at 0.5 pause n1 for 200ms", "at 1 crash n1 for 200ms")
        failing = run_program(launcher, replace(choose_setup(plan, 0), faults=faults))
        runner = CandidateRunner(launcher)
        best = shrink(launcher, failing, ("once", ""), lambda _: None, runner=runner).best
    assert [line.command.verb for line in best.injected] == ["crash"]
    assert best.setup.options == failing.setup.options
    assert [outcome for _, outcome in runner.known if outcome and outcome.virtual_us > 60 * SECOND] in ([], [best])
