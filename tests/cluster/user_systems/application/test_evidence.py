"""What counts as work, and when a run is vacuous."""

import pytest

from cluster.telemetry.applications.work import KINDS_MAX
from cluster.telemetry.events import UnexpectedExit
from cluster.user_systems.application.faults import NEMESIS
from tests.cluster.user_systems.application.stage import API, USER, WORKER, Stage
from tests.cluster.user_systems.decoding.conversations import (
    READY,
    SSL_REQUEST,
    STARTUP,
    SYNC,
    parse,
    pg,
    pg_error,
    resp,
)

LOGIN = (SSL_REQUEST, b"N", STARTUP, READY)
DELETE = (pg("Q", "DELETE FROM t"), pg("C", "DELETE 1") + READY)
BAD_DELETE = (pg("Q", "DELETE FROM t"), pg_error("no table") + READY)
BEGIN = (pg("Q", "BEGIN"), pg("C", "BEGIN") + READY)
ROLLBACK = (pg("Q", "ROLLBACK"), pg("C", "ROLLBACK") + READY)
RESET = (pg("Q", "SELECT pg_advisory_unlock_all(); RESET ALL"), pg("C", "SELECT 1") + pg("C", "RESET") + READY)


def weigh(conversation, count, **facts):
    stage = Stage()
    for _ in range(count):
        stage.talk(*conversation)
    return stage.weigh(**facts)


@pytest.mark.parametrize(
    ("conversation", "error"),
    [
        ((*LOGIN, *BAD_DELETE), "ERROR: no table"),
        ((*LOGIN, *BEGIN, *BAD_DELETE, *ROLLBACK), "ERROR: no table"),
        ((*LOGIN, *BAD_DELETE, *RESET), "ERROR: no table"),
        ((*LOGIN, parse("s", "DELETE FROM t") + SYNC, pg_error("no table") + READY), "ERROR: no table"),
        ((*LOGIN[:3], pg_error("no such role", "FATAL")), "FATAL: no such role"),
        ((resp("MULTI") + resp("INCR", "n") + resp("EXEC"), b"+OK\r\n+QUEUED\r\n*-1\r\n"), "nil"),
        ((resp("PING") + resp("INCR", "n"), b"+PONG\r\n-WRONGTYPE\r\n"), "WRONGTYPE"),
    ],
)
def test_routine_successes_cannot_outweigh_failing_work(conversation, error):
    assert weigh(conversation, 20).find_vacuity().reason.endswith(f"failed 20 times: {error}")
    assert weigh(conversation, 20, has_checks=False).find_vacuity().reason.endswith(error)


@pytest.mark.parametrize(
    ("conversation", "enough"),
    [
        ((resp("INCR", "n") * 5, b":1\r\n" * 5), 2),
        ((resp("PING"), b"+PONG\r\n"), 10),
        ((*LOGIN, *DELETE), 4),
        ((b"\x16\x03tls", b"\x16\x03tls"), 10),
        ((b"GET /stream HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\n\r\nendless"), 10),
    ],
)
def test_ten_successes_are_enough(conversation, enough):
    assert weigh(conversation, enough - 1).find_vacuity()
    assert weigh(conversation, enough).find_vacuity() is None


def test_request_whose_response_a_fault_lost_has_done_its_work():
    stage = Stage()
    stage.arm("lose-response", "POST")
    stage.http("POST /orders", 201, count=10)
    [kind] = stage.work.kinds
    assert (kind.succeeded, kind.failed, kind.struck, stage.weigh().find_vacuity()) == (9, 1, 1, None)


def test_requests_of_workers_and_of_the_setup_are_not_the_drivers_work():
    stage = Stage()
    stage.http("POST /orders", 201, count=10, source=WORKER)
    stage.tally.is_counting = False
    stage.http("POST /orders", 201, count=10)
    assert stage.weigh().find_vacuity().reason == "no request from the drivers succeeded, and at least 10 must"


@pytest.mark.parametrize(
    ("status", "declared", "is_untested"),
    [
        (500, {}, True),
        (401, {}, True),
        (404, {}, False),
        (500, {"optional_requests": ("POST /orders",)}, False),
        (401, {"expected_statuses": ("401",)}, False),
    ],
)
def test_kind_that_only_gets_errors_beside_working_ones_is_untested(status, declared, is_untested):
    stage = Stage(declared={"api": declared})
    stage.http("GET /orders", 200, count=10)
    stage.http("POST /orders", status, count=10)
    vacuity = stage.weigh().find_vacuity()
    expected = f"`POST /orders` from user to api only ever got {status}, so it was not tested"
    assert (vacuity and vacuity.reason) == (expected if is_untested else None)
    assert stage.weigh().list_notes()[0].endswith(f"`POST /orders` from user to api failed 10 times: {status} X")


@pytest.mark.parametrize(
    ("request_line", "location", "other_work", "is_untested"),
    [
        ("POST /orders", "/accounts/login/?next=/orders", "", True),
        ("POST /orders", "/users/sign_in", "GET /products", True),
        ("POST /orders", "/users/sign_in", "POST /login", True),
        ("POST /orders", "/error", "POST /cart", True),
        ("GET /orders", "https://sso.example.com/oauth2/authorize", "", True),
        ("GET /orders", "/login", "POST /cart", False),  # the first step of each visit
        ("POST /logout", "/login", "POST /cart", False),
        ("POST /register", "/login", "", False),
        ("POST /orders", "/thanks", "", False),
        ("POST /orders", "/authors/7", "", False),
    ],
)
def test_redirects_to_a_login_or_an_error_page_are_no_work(request_line, location, other_work, is_untested):
    def find_vacuity(**declared):
        stage = Stage(declared={"api": declared})
        stage.http(request_line, 302, count=10, header=f"Location: {location}")
        stage.http("GET /login", 200, count=10 if is_untested else 0)  # the driver follows the redirect
        if other_work:
            stage.http(other_work, 200, count=10)
        return stage.weigh().find_vacuity()

    vacuity = find_vacuity()
    assert bool(vacuity) == is_untested
    if vacuity:
        assert vacuity.reason.startswith(f"`{request_line}` from user to api only ever got 302 to ")
        assert 'add `expect_status = ["302 to ' in vacuity.hint
        assert find_vacuity(expected_statuses=("302",)) is None


def test_redirect_to_a_login_page_beside_a_working_write_is_only_named():
    stage = Stage()
    stage.http("POST /orders", 302, count=10, header="Location: /thanks")
    stage.http("POST /account", 302, count=10, header="Location: /login")
    evidence = stage.weigh()
    assert evidence.find_vacuity() is None
    (note,) = evidence.list_notes()
    assert note == "`POST /account` from user to api only ever got 302 to /login, so it was not tested"


def test_kinds_are_bounded_and_every_request_still_counts():
    stage = Stage()
    for number in range(2 * KINDS_MAX):
        stage.http("GET /" + "".join("ghijklmnop"[int(digit)] for digit in str(number)), 200)
    twice = stage.work.merge(stage.work)
    assert (len(twice.kinds), sum(kind.succeeded for kind in twice.kinds)) == (KINDS_MAX + 1, 4 * KINDS_MAX)


@pytest.mark.parametrize(
    ("verb", "by", "later", "is_vacuous"),
    [
        ("cut", NEMESIS, "GET /health", True),
        ("cut", NEMESIS, "GET /jobs/ready", False),
        ("cut", "script", "GET /health", False),
        ("power", NEMESIS, "GET /health", False),
    ],
)
def test_random_faults_after_the_last_real_request_test_nothing(verb, by, later, is_vacuous):
    stage = Stage()
    stage.http("POST /orders", 201, count=10)
    stage.fault(verb, by=by)
    stage.http(later, 200)
    assert bool(stage.weigh().find_vacuity()) == is_vacuous


def test_random_fault_after_the_last_request_still_tests_a_workload():
    stage = Stage()
    stage.http("POST /orders", 201, count=10)
    stage.fault("cut", by=NEMESIS)
    assert stage.weigh(has_workload=True).find_vacuity() is None
    assert stage.weigh(has_workload=False).find_vacuity().reason.startswith("every fault came after the last request")


@pytest.mark.parametrize(("later_status", "is_broken"), [(1, True), (0, False), (124, False), (None, False)])
def test_driver_is_broken_only_if_it_also_fails_without_a_fault(later_status, is_broken):
    stage = Stage(on_exit="restart")
    stage.start()
    stage.fault()

    def drive():
        status = 1 if stage.since_fault_s < 5 else later_status
        if status is not None:
            stage.sleep(3)
            stage.exit(status)
            stage.start()

    stage.end(drive)
    assert stage.ending.broken_driver.endswith("even without a fault: 1 failed") == is_broken


def test_driver_that_lost_a_race_at_its_first_start_is_not_broken():
    stage = Stage(on_exit="restart")
    stage.start()
    stage.exit(1)
    stage.start()
    stage.sleep(100)
    stage.fault()
    stage.exit(1)
    stage.start()
    stage.end()
    assert stage.ending.broken_driver == ""


@pytest.mark.parametrize(
    ("node", "verb", "is_fault"), [(API, "pause", True), (USER, "pause", False), (USER, "action", True)]
)
def test_signal_from_outside_fails_a_driver_unless_an_action_may_have_sent_it(node, verb, is_fault):
    stage = Stage()
    stage.fault(verb, target=node)
    assert stage.exits.is_outside_fault(UnexpectedExit(1, node, 0, "", "SIGKILL", None, (), crashed=False)) == is_fault
