"""Drivers and checks in the simulator."""

import json
import re
import shutil

import pytest

import faultline
from cluster.commands import model
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.server_file.passwords import MASK
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e.shop import API, DRIVER, check_table, describe_shop
from tests.programs import needs
from tui.cli.own.examples import EXAMPLES_DIR

pytestmark = [pytest.mark.exhaustive, needs("native")]

HAS_ALL_ORDERS = "test $(sort -u {api.data}/charges | wc -l) = {param.orders} || echo some orders are missing"


@pytest.fixture
def run(tmp_path):
    def run_file(text, *script, seed=0, for_s=2, faults="none", **params):
        (tmp_path / "shop.toml").write_text(text)
        with open_sweep(tmp_path / "shop.toml", *script, for_s=for_s, faults=faults, params=params) as (launcher, plan):
            return run_program(launcher, choose_setup(plan, seed))

    return run_file


def test_sweep_finds_and_shrinks_a_double_charge_and_passes_its_fix(tmp_path):
    path = tmp_path / "shop.toml"
    path.write_text(describe_shop())
    options = {"seeds": range(3), "duration": 5, "faults": "crash"}
    report = faultline.simulate(servers=path, repro_dir=tmp_path, **options)
    [failure] = report.failures
    assert failure.violation.check == "charged-once"
    [details] = report.details["violations"]
    assert details["story"]["headline"].startswith("order ")
    assert [line["text"] for line in details["story"]["lines"] if line["rerun"]] == ["api is killed"]
    assert len(json.loads(failure.repro.read_text())["setup"]["faults"]) == 1
    fixed = faultline.simulate(servers=path, params={"idempotent": 1}, **options)
    assert fixed.verdict == "pass"
    assert not [note for note in fixed.details["notes"] if "leader" in note or "workload" in note]


def test_short_sweep_does_not_warn_of_a_default_fault_that_no_seed_has_picked(tmp_path):
    path = tmp_path / "shop.toml"
    path.write_text(describe_shop())
    report = faultline.simulate(servers=path, params={"idempotent": 1}, seeds=range(1), duration=5)
    assert "latency" not in report.details["faults"]
    assert (report.verdict, report.details["warnings"]) == ("pass", [])


def test_random_faults_never_stop_a_driver(run):
    outcomes = [
        run(describe_shop(), seed=seed, for_s=12, faults="pause,crash,power", idempotent=1) for seed in range(3)
    ]
    commands = [line.command for outcome in outcomes for line in outcome.injected]
    assert {type(command) for command in commands} == {model.Pause, model.Crash, model.Power}
    assert {command.targets for command in commands} == {("n1",)}


def test_check_that_fails_before_the_work_is_an_error_in_the_file(run):
    with pytest.raises(
        UsageError, match=r"check\.typo failed before the work began: .*/charge: No such .*exited with 1"
    ):
        run(describe_shop(check_table("typo", "cat {api.data}/charge")))


@pytest.mark.parametrize(
    ("script", "keys", "verdict", "evidence"),
    [
        ("printf ' \\n\\t\\n'", "", "pass", ""),
        ("test ! -s {api.data}/charges", "", "violation", "sh exited with 1"),
        ("head -3 {api.data}/charges", "", "violation", "1 (and 2 more lines)"),
        ("test ! -s {api.data}/charges || sleep 99", "", "unknown", ""),
        ("test -s charges", "cwd = '{api.data}'\nprecheck = false", "pass", ""),
    ],
)
def test_output_and_status_of_a_check_decide_the_verdict(run, script, keys, verdict, evidence):
    outcome = run(describe_shop(check_table("mine", script, keys)))
    assert (outcome.verdict, "".join(each.evidence for each in outcome.findings)) == (verdict, evidence)


@pytest.mark.parametrize(("within", "verdict"), [("5s", "violation"), ("20s", "pass")])
def test_check_has_time_to_become_true(run, within, verdict):
    worker = python_table("server.worker", "time.sleep(15); os.mkdir('{data}/done'); time.sleep(1e6)")
    check = check_table("done", "test -d {worker.data}/done", f"within = '{within}'\nprecheck = false")
    assert run(describe_shop(worker + check)).verdict == verdict


@pytest.mark.parametrize(("keys", "verdict"), [("", "violation"), ("on_exit = 'finish'", "pass")])
def test_checks_wait_only_for_a_driver_that_must_finish(run, keys, verdict):
    text = describe_shop(check_table("complete", HAS_ALL_ORDERS, "precheck = false"), driver_keys=keys)
    assert run(text, orders=80).verdict == verdict


def test_run_is_vacuous_if_only_the_workers_get_responses(run):
    poller = python_table("server.poller", DRIVER, "depends_on = ['api']")
    outcome = run(describe_shop(poller + check_table("true", "true"), driver="pass"))
    assert (outcome.verdict, outcome.reason) == (
        "vacuous",
        "no request from the drivers succeeded, and at least 10 must",
    )


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ("depends_on = ['api']", ""),
        ("driver = true", "must handle the errors"),
        ("driver = true\non_exit = 'restart'", ""),
    ],
)
def test_only_a_driver_fails_by_exiting_during_a_fault(run, keys, error):
    fragile = python_table("server.fragile", DRIVER.replace("OSError", "KeyError"), keys)
    outcome = run(describe_shop(fragile + check_table("true", "true")), "at 1 crash api for 500ms")
    assert [error in each.evidence for each in outcome.findings] == ([True] if error else [])
    assert error or any(note.startswith("fragile exited") for note in outcome.notes.values())


# The lease ends 30 s after it was taken. A worker that is paused for longer overwrites the other's update.
LOCKING_WORKER = """
import urllib.request as web
def call(path):
    return web.urlopen('http://127.0.0.1:{store.client}/' + path, None if path == 'read' else b'').read().decode()
while True:
    if call('lock/{index}') == 'yes':
        call('write/%d' % (int(call('read')) + 1))
    time.sleep(0.7)
"""
LOCK_STORE = """
listener = socket.create_server(('127.0.0.1', {client}))
value = expiry = 0
while True:
    with listener.accept()[0] as connection:
        request = connection.recv(999).decode()
        if not request:
            continue
        _, verb, *argument = request.split()[1].split('/')
        body = str(value)
        if verb == 'lock' and time.time() > expiry:
            body, expiry = 'yes', time.time() + 30
        elif verb == 'write':
            if int(argument[0]) < value:
                print('an update was lost', file=open('{data}/lost', 'w'), flush=True)
            value, expiry = int(argument[0]), 0
        connection.send(b'HTTP/1.0 200 OK\\r\\n\\r\\n' + body.encode())
"""
LOCK_FILE = (
    python_table("server.store", LOCK_STORE, "ports = ['client']\nfile.lost = ''")
    + python_table("server.worker", LOCKING_WORKER, "count = 2\ndepends_on = ['store']")
    + check_table("no-lost-update", "cat {store.data}/lost")
)


def test_long_pause_at_a_request_outlasts_a_lease_and_replays_exactly(tmp_path):
    path = tmp_path / "lock.toml"
    path.write_text(LOCK_FILE)
    with open_sweep(path, for_s=0, faults="pause") as (launcher, plan):
        for seed in range(20):
            records = StoryRecords()
            outcome = run_program(launcher, choose_setup(plan, seed), records.add)
            if outcome.findings:
                break
        assert run_program(launcher, outcome.setup).trace_hash == outcome.trace_hash
    story = build_failure_story(records)
    assert story.headline == "an update was lost"
    assert max(line.command.for_us for line in outcome.injected if line.command.after) > 30 * SECOND


def test_story_of_an_expired_lease_shows_both_holders(tmp_path):
    path = tmp_path / "lock.toml"
    path.write_text(LOCK_FILE)
    story = run_story(path, 'at 2 pause worker1 for 35s after "get /read"', for_s=38)
    texts = [re.sub(r"/write/\d+", "/write/N", line.text).partition(" → ")[0] for line in story.lines]
    assert texts == [
        "worker1 to store: POST /lock/1",
        "worker1 to store: GET /read",
        "worker1 is paused for 35.0 s before it reads the response",
        "worker2 to store: POST /lock/2",
        "worker2 to store: POST /write/N",
        "worker1 resumes",
        "worker1 to store: POST /write/N",
        "the check no-lost-update fails",
    ]


def run_story(path, *script, for_s=2):
    records = StoryRecords()
    with open_sweep(path, *script, for_s=for_s, faults="none") as (launcher, plan):
        run_program(launcher, choose_setup(plan, 0), records.add)
    return build_failure_story(records)


@pytest.mark.parametrize("keeps_values", [True, False])
def test_lost_response_has_taken_effect_and_its_values_are_stored_only_if_allowed(tmp_path, keeps_values):
    shutil.copy(EXAMPLES_DIR / "shop.py", tmp_path)
    path = tmp_path / "shop.toml"
    path.write_text(f"request_values = {str(keeps_values).lower()}\n" + (EXAMPLES_DIR / "shop.toml").read_text())
    story = run_story(path, "at 1 lose-response checkout after POST")
    order = re.fullmatch(r"order (A\d+) was charged 2 times", story.headline)[1]
    request = f'POST /charges {{"order": "{order}"}} → 201 Created' if keeps_values else "POST /charges → 201"
    request = f"checkout to payments: {request}"
    loss = "the response to checkout is lost, and that connection is reset"
    assert [line.text for line in story.lines[:-1]] == [request, loss, request]
    assert [line.request.loss for line in story.lines if line.request] == ["response", ""]


def test_late_response_is_listed_before_its_delay_and_the_retry():
    story = run_story(EXAMPLES_DIR / "shop.toml", "at 0.5 delay-response checkout after POST /charges", for_s=3)
    order = re.fullmatch(r"order (A\d+) was charged 2 times", story.headline)[1]
    request = f'checkout to payments: POST /charges {{"order": "{order}"}} → 201 Created'
    delay = "the response to checkout is held back for 2.0 s"
    assert [line.text for line in story.lines[:-1]] == [f"{request} after 2.0 s, never read", delay, request]


def test_scripted_fault_whose_request_never_comes_makes_the_run_vacuous(run):
    text = (EXAMPLES_DIR / "shop.toml").read_text().replace("{dir}", str(EXAMPLES_DIR))
    outcome = run(text, "at 0.5 crash checkout after COMMIT")
    assert (outcome.verdict, outcome.reason) == (
        "vacuous",
        "'crash n2 after \"COMMIT\"' never struck: no later request matched `COMMIT`; "
        "without their values, its target sent `POST /charges`",
    )


def test_password_of_the_file_is_masked_in_a_request_and_its_result(tmp_path):
    driver = "import urllib.request as web\nweb.urlopen('http://127.0.0.1:{store.client}/a/{store.password}').read()"
    store = LOCK_STORE.replace("body = str(value)", "body = argument[0]")
    (tmp_path / "echo.toml").write_text(
        python_table("server.store", store, "ports = ['client']\npassword = 'opensesame'")
        + python_table("server.user", driver, "driver = true")
    )
    records = StoryRecords()
    with open_sweep(tmp_path / "echo.toml", for_s=1, faults="none") as (launcher, plan):
        run_program(launcher, choose_setup(plan, 0), records.add)
    [request] = records.requests.values()
    assert (request.text, request.shape, request.result) == (f"GET /a/{MASK}", f"GET /a/{MASK}", f"200 {MASK}")


def test_application_that_rejects_every_request_is_vacuous(run, tmp_path):
    (tmp_path / "shop.py").write_text((EXAMPLES_DIR / "shop.py").read_text().replace("(201)", "(500)"))
    outcome = run((EXAMPLES_DIR / "shop.toml").read_text())
    assert (outcome.verdict, outcome.answered) == ("vacuous", 0)


POLLED_QUEUE = """
listener = socket.create_server(('127.0.0.1', {client}))
due = 0
while True:
    with listener.accept()[0] as connection:
        if connection.recv(999):
            has_job = time.time() > due
            due = time.time() + 0.5 if has_job else due
            connection.send(b'HTTP/1.1 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\n' + (b'J7' if has_job else b'[]'))
"""
POLLER = """
while True:
    try:
        with socket.create_connection(('127.0.0.1', {queue.client})) as connection:
            connection.send(b'GET /jobs HTTP/1.1\\r\\n\\r\\n')
            connection.recv(999)
    except OSError:
        pass
    time.sleep(0.03)
"""


def test_random_faults_prefer_the_polls_that_find_work_and_replay_exactly(tmp_path):
    path = tmp_path / "poll.toml"
    path.write_text(
        python_table("server.queue", POLLED_QUEUE, "ports = ['client']")
        + python_table("server.poller", POLLER, "driver = true")
    )
    lost = []
    with open_sweep(path, for_s=10, faults="partition") as (launcher, plan):
        for seed in range(3):
            records = StoryRecords()
            outcome = run_program(launcher, choose_setup(plan, seed), records.add)
            assert run_program(launcher, outcome.setup).trace_hash == outcome.trace_hash
            lost += [each.result for each in records.requests.values() if each.loss == "response"]
    assert lost.count("200 J7") > lost.count("200 []")  # although only one poll in about 15 finds a job


@pytest.mark.parametrize("keys", ["", "optional = true"])
def test_server_that_the_application_never_reaches_is_not_tested(run, keys):
    idle = python_table("server.db", API, f"ports = ['client']\nproxied = ['client']\n{keys}")
    outcome = run(describe_shop(idle + check_table("true", "true")), "at 1 pause api for 100ms")
    unused = [text.partition(";")[0] for text in outcome.idle_faults.values() if text]
    assert unused == ([] if keys else ["db was given no work"])


def test_requests_that_a_restart_repeats_are_no_work_for_a_database(run):
    db = python_table("server.db", API, "ports = ['client']\nproxied = ['client']")
    startup = "db = socket.create_connection(('127.0.0.1', {db.client.proxy})); db.send(b'schema'); db.recv(9)"
    api = python_table("server.api", startup + API, "ports = ['client']\nproxied = ['client']\ndepends_on = ['db']")
    user = python_table("server.user", DRIVER, "driver = true")
    parameters = describe_shop().partition("[server.")[0]
    outcome = run(parameters + db + api + user + check_table("true", "true"), "at 1 crash api for 100ms")
    assert [kind.succeeded for kind in outcome.work.kinds if kind.target == "db" and kind.is_work] == [1]
    assert [text.partition(";")[0] for text in outcome.idle_faults.values() if text] == ["db was given no work"]


@pytest.mark.parametrize("gap_s", [0.02, 5])
def test_server_receives_no_part_of_a_lost_request(run, gap_s):
    sink = (
        "listener = socket.create_server(('127.0.0.1', {http})); listener.listen()\n"
        "while True:\n"
        "    connection = listener.accept()[0]\n"
        "    try: open('{data}/received', 'ab').write(connection.recv(99))\n"
        "    except OSError: pass"
    )
    sender = (
        "time.sleep(0.5); connection = socket.create_connection(('127.0.0.1', {sink.http.proxy}))\n"
        "connection.sendall(b'POST /ship HTTP/1.1' + bytes([10]) + b'Content-Length: 1' + bytes([10, 10]))\n"
        f"time.sleep({gap_s})\n"
        "try: connection.sendall(b'!')\n"
        "except OSError: pass\n"
        "time.sleep(1e6)"
    )
    tables = [
        python_table("server.sink", f"import socket\n{sink}", "ports = ['http']\nproxied = ['http']"),
        python_table("server.sender", f"import socket\n{sender}", "depends_on = ['sink']"),
        check_table("nothing", "test ! -s {sink.data}/received", "within = '0s'"),
    ]
    outcome = run(describe_shop("".join(tables)), 'at 0 lose-request sender after "POST /ship"')
    assert (outcome.verdict, outcome.findings) == ("pass", ())


# It stays up after its first error, but does no more work.
FRAGILE_WORKER = """
try:
    while True:
        with socket.create_connection(('127.0.0.1', {api.client.proxy})) as connection:
            connection.send(b'job')
            assert connection.recv(9)
        time.sleep(0.1)
except (OSError, AssertionError):
    time.sleep(1e6)
"""


def test_random_crash_spares_a_worker_that_an_earlier_fault_has_left_stuck(run):
    worker = python_table("server.worker", FRAGILE_WORKER, "depends_on = ['api']")
    text = describe_shop(worker + check_table("true", "true"), top="time_to_recover = '15s'")
    outcomes = [run(text, "at 2 crash api for 500ms", seed=seed, for_s=10, faults="crash") for seed in range(2)]
    assert [line for outcome in outcomes for line in outcome.injected if "n3" in line.command.targets] == []
    assert "pass" not in [outcome.verdict for outcome in outcomes]
