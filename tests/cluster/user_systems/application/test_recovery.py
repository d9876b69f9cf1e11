"""When an application is dead after its faults, and how long a run waits to find out."""

import itertools

import pytest

from cluster.core.types import SECOND
from tests.cluster.user_systems.application.stage import STANDBY, USER, WORKER, Stage
from tests.cluster.user_systems.decoding.conversations import READY, STARTUP, pg, pg_error, resp

pytestmark = pytest.mark.exhaustive

ORDER = "POST /orders"


def work_until_fault(request=ORDER, after_s=0, **fault):
    stage = Stage()
    stage.http(request, 200, count=12, after_s=after_s)
    stage.fault(**fault)
    return stage


def test_application_that_works_again_is_not_kept_waiting():
    stage = work_until_fault()
    assert stage.end(lambda: stage.http(ORDER, 200)) == ""
    assert (round(stage.since_fault_s), stage.ending.notes, stage.doubt) == (2, [], "")


@pytest.mark.parametrize(
    ("fail", "error"),
    [
        (lambda stage: stage.http(ORDER, 500), "500 X"),
        (lambda stage: stage.http(ORDER, None, after_s=10), "no response"),
        (lambda stage: stage.talk(b"POST /orders HTTP/1.1\r\n\r\n", b""), "no response"),
        (lambda stage: stage.talk(b"POST /orders HTTP/1.1\r\n\r\n").fail(stage.now_us), "no response"),
        (lambda stage: stage.connect().fail_to_connect(stage.now_us), "no connection"),
    ],
)
def test_kind_that_fails_throughout_the_wait_is_dead(fail, error):
    stage = work_until_fault()
    text = stage.end(lambda: fail(stage))
    assert text.startswith("`POST /orders` from user to api only failed in the 9")
    assert text.endswith(error)


def test_refused_logins_count_against_the_query_that_they_prevent():
    stage = Stage()
    stage.talk(STARTUP, READY, pg("Q", "DELETE FROM t"), pg("C", "DELETE 1") + READY)
    stage.fault()
    text = stage.end(lambda: stage.talk(STARTUP, pg_error("too many clients", "FATAL")))
    assert text.startswith("`DELETE FROM t`")
    assert text.endswith("FATAL: too many clients")


def test_working_reads_and_health_checks_do_not_hide_dead_writes():
    stage = work_until_fault()

    def drive():
        stage.http("GET /health", 200)
        stage.http("GET /orders", 200)
        stage.http(ORDER, 200, source=WORKER)
        stage.http(ORDER, 500)

    assert stage.end(drive).startswith("`POST /orders` from user")


def test_success_between_two_faults_is_no_recovery():
    stage = work_until_fault()
    stage.http(ORDER, 200)
    stage.fault()
    assert stage.end(lambda: stage.http(ORDER, 500))


@pytest.mark.parametrize(("fault_s", "recovery_s", "is_dead"), [(1, 89, False), (1, 100, True), (40, 100, False)])
def test_wait_grows_with_the_longest_fault(fault_s, recovery_s, is_dead):
    stage = work_until_fault(for_s=fault_s)
    assert bool(stage.end(lambda: stage.http(ORDER, 200 if stage.since_fault_s > recovery_s else 503))) == is_dead


@pytest.mark.parametrize("times_s", [[1, 3, 7, 15, 31, 63, 127], list(range(1, 200, 5))])
def test_wait_outlasts_a_callers_backoff(times_s):
    stage = work_until_fault()
    due_s = list(times_s)

    def drive():
        if stage.since_fault_s >= due_s[0]:
            del due_s[0]
            stage.http(ORDER, 500)

    assert stage.end(drive)


@pytest.mark.parametrize(("recovery_s", "is_dead"), [(500, False), (700, True)])
def test_wait_is_as_long_as_a_checks_within(recovery_s, is_dead):
    stage = Stage(recovery_min_us=600 * SECOND)
    stage.http(ORDER, 200, count=12)
    stage.fault()
    assert bool(stage.end(lambda: stage.http(ORDER, 200 if stage.since_fault_s > recovery_s else 503))) == is_dead


@pytest.mark.parametrize(
    ("grants", "is_holder_working", "is_dead"),
    [
        pytest.param(1, True, False, id="standby"),
        pytest.param(1, False, True, id="idle holder"),
        pytest.param(2, True, True, id="ordinary request that hangs"),
    ],
)
def test_timeouts_on_a_lock_are_no_failures_while_its_holder_works(grants, is_holder_working, is_dead):
    stage = Stage()
    stage.http("POST /lock", 200, count=grants, source=WORKER)
    stage.http("POST /jobs", 200, count=12, source=WORKER)
    stage.fault()

    def drive():
        stage.http(ORDER, 200)
        stage.http("POST /jobs", 200, count=is_holder_working, source=WORKER)
        stage.http("POST /lock", None, after_s=2, source=WORKER)

    assert stage.end(drive).startswith("`POST /lock` from worker") == is_dead


def test_former_holder_may_wait_for_a_lock_that_another_table_has_taken():
    stage = Stage()
    stage.http("POST /lock", 200, source=WORKER)
    stage.fault()
    stage.http("POST /lock", 200, source=STANDBY)

    def drive():
        stage.http("POST /jobs", 200, source=STANDBY)
        stage.http("POST /lock", None, after_s=2, source=WORKER)

    assert stage.end(drive) == ""


def test_lock_may_pass_through_all_requests_that_have_waited_during_the_fault():
    stage = Stage()
    waiters = [stage.talk(b"POST /lock HTTP/1.1\r\n\r\n", source=WORKER) for _ in range(2)]
    stage.fault()
    for waiter in waiters:
        waiter.read_received(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", stage.now_us)

    def drive():
        stage.http("POST /jobs", 200, source=WORKER)
        stage.http("POST /lock", None, after_s=2, source=WORKER)

    assert stage.end(drive) == ""


def test_standby_may_time_out_without_faults():
    stage = Stage()
    stage.http("POST /lock", 200)
    for _ in range(12):
        stage.http("POST /lock", None, after_s=2)
        stage.http(ORDER, 200)
    assert (stage.end(), stage.ending.notes, stage.doubt) == ("", [], "")


def test_lasting_refusal_is_unexplained_without_a_control_run():
    stage = work_until_fault()
    assert stage.end(lambda: stage.http(ORDER, 409)) == ""
    assert stage.doubt.startswith("90 s after the last fault, `POST /orders` from user to api still gets 409")
    assert stage.doubt.endswith("add `expect_status = [409]` to [server.api]")


def test_caller_that_gives_up_proves_nothing():
    stage = work_until_fault()
    stage.http(ORDER, 500, count=5)
    stage.exit(0)
    assert stage.end() == ""
    assert stage.since_fault_s < 10
    assert stage.doubt.startswith("user ended before recovery was seen")


@pytest.mark.parametrize(("tried_s", "is_dead"), [(50, False), (100, True)])
def test_long_run_is_judged_by_how_long_the_caller_tried(tried_s, is_dead):
    stage = work_until_fault()
    stage.http(ORDER, 500, count=tried_s, after_s=1)
    stage.sleep(600)
    assert bool(stage.end()) == is_dead


def test_driver_may_end_during_a_fault():
    stage = work_until_fault()
    stage.exit(0)
    assert (stage.end(), stage.doubt, round(stage.since_fault_s)) == ("", "", 2)


def test_request_that_hangs_without_a_timeout_is_unexplained():
    stage = work_until_fault()
    stage.talk(b"POST /orders HTTP/1.1\r\n\r\n")
    assert stage.end() == ""
    assert stage.doubt.endswith("give user a timeout of up to 30 s, so that a hang fails the run")


def test_blocking_read_neither_fails_nor_delays_the_run():
    stage = Stage()
    for _ in range(12):
        stage.talk(resp("BLPOP", "jobs", "0"), resp("jobs", "1"))
    stage.fault()
    stage.talk(resp("BLPOP", "jobs", "0"))
    assert (stage.end(), stage.ending.notes, round(stage.since_fault_s)) == ("", [], 2)


@pytest.mark.parametrize(
    ("usual_s", "has_producer", "is_dead"), [(0, False, True), (1, False, False), (0, True, False)]
)
def test_timeouts_of_a_get_are_failures_unless_it_looks_like_a_long_poll(usual_s, has_producer, is_dead):
    stage = Stage()
    stage.http(ORDER, 200, count=12 if has_producer else 0)
    stage.http("GET /events", 200, count=12, after_s=usual_s)
    stage.fault()
    assert bool(stage.end(lambda: stage.http("GET /events", None, after_s=5))) == is_dead


@pytest.mark.parametrize("was_held", [True, False])
def test_long_poll_that_began_with_a_backlog_is_no_violation(was_held):
    stage = Stage()
    stage.http("GET /events", 200, count=3)
    if was_held:
        stage.talk(b"GET /events HTTP/1.1\r\n\r\n")
        stage.sleep(1)
    stage.fault()

    def drive():
        stage.http(ORDER, 200)
        stage.http("GET /events", None, after_s=5)

    assert stage.end(drive) == ""
    assert (stage.doubt == "") == was_held


@pytest.mark.parametrize(("before", "status"), [(12, 500), (400, 500), (12, 200), (400, 200)])
def test_names_in_a_path_do_not_hide_an_outage(before, status):
    stage = Stage()
    requests = ("GET /users/" + "".join(name) for name in itertools.product("ghijklmnop", repeat=4))
    for request in itertools.islice(requests, before):
        stage.http(request, 200)
    stage.fault()

    def drive():
        for request in itertools.islice(requests, 3):
            stage.http(request, status)

    assert stage.end(drive).startswith("`GET …` from user to api") == (status == 500)
    assert stage.ending.notes == []


@pytest.mark.parametrize(("broken_s", "is_doubted"), [(3, False), (40, False), (1_000, True)])
def test_failures_between_successes_must_end(broken_s, is_doubted):
    stage = work_until_fault()

    def drive():
        stage.http(ORDER, 200, after_s=1)
        stage.http(ORDER, 500 if stage.since_fault_s < broken_s else 200)

    for _ in range(20):
        drive()
    assert (stage.end(drive), "still gets 500, " in stage.doubt) == ("", is_doubted)


def test_former_leader_may_fail_what_another_server_handles():
    stage = work_until_fault()

    def drive():
        stage.http(ORDER, 503)
        stage.http(ORDER, 200, target=STANDBY)

    assert stage.end(drive) == ""


def test_failed_connection_before_a_successful_one_is_no_failure():
    stage = work_until_fault()

    def drive():
        stage.connect().fail_to_connect(stage.now_us)
        stage.http("GET /health", 200)

    assert stage.end(drive) == ""
    assert stage.since_fault_s < 10


@pytest.mark.parametrize("history", ["no fault", "broke before the fault", "recovered briefly"])
@pytest.mark.parametrize("error", ["500", "no connection", "no response"])
def test_work_that_fails_for_good_never_passes_whenever_it_began(history, error):
    stage = Stage()

    def fail():
        if error == "no connection":
            stage.connect().fail_to_connect(stage.now_us)
        else:
            stage.http(ORDER, 500 if error == "500" else None, after_s=1)

    stage.http(ORDER, 200, count=12)
    for _ in range(0 if history == "recovered briefly" else 3):
        fail()
    if history != "no fault":
        stage.fault()
    if history == "recovered briefly":
        stage.http(ORDER, 200)
    text = stage.end(fail)
    assert bool(text) == (history == "broke before the fault")  # otherwise it may be a quota, for all that is known
    assert "`POST /orders` from user to api " in text + stage.doubt
    assert error in text + stage.doubt


def test_shop_may_sell_out_without_faults():
    stage = Stage()
    stage.http(ORDER, 200, count=12)
    assert (stage.end(lambda: stage.http(ORDER, 409)), stage.doubt) == ("", "")
    assert stage.now_us < 10 * SECOND


def test_failures_during_a_fault_are_forgotten_after_a_failover():
    stage = Stage()
    stage.http(ORDER, 200, count=12)
    readers = [stage.talk(b"POST /orders HTTP/1.1\r\n\r\n") for _ in range(5)]
    stage.fault()
    for reader in readers:
        reader.fail(stage.now_us)
    assert stage.end(lambda: stage.http(ORDER, 200, target=STANDBY)) == ""
    assert (stage.ending.notes, stage.doubt) == ([], "")


@pytest.mark.parametrize(
    ("verb", "down", "excuse"),
    [
        ("action", (), "an action"),
        ("wipe", (), "a wipe"),
        ("disk", (), "a disk fault"),
        ("crash", (WORKER,), "the exit of worker"),
    ],
)
def test_outage_after_lasting_damage_is_only_unexplained(verb, down, excuse):
    stage = work_until_fault(verb=verb)
    stage.down.update(down)
    assert stage.end(lambda: stage.http(ORDER, 500)) == ""
    assert f"may need an operator after {excuse}" in stage.doubt


@pytest.mark.parametrize(("target", "is_dead"), [(USER, False), (STANDBY, True)])
def test_finished_driver_excuses_an_outage_only_if_it_is_called(target, is_dead):
    stage = Stage(driver_ports=("client",))
    stage.http("POST /hook", 200, count=12, source=WORKER, target=target)
    stage.exit(0)
    stage.down.add(USER)
    stage.fault()
    assert bool(stage.end(lambda: stage.connect(WORKER, target).fail_to_connect(stage.now_us))) == is_dead


@pytest.mark.parametrize(
    "declared", [{"is_optional": True}, {"optional_requests": ("POST /orders",)}, {"expected_statuses": ("503",)}]
)
def test_declared_failure_is_not_waited_for(declared):
    stage = Stage(declared={"api": declared})
    stage.http(ORDER, 200, count=12)
    stage.fault()

    def drive():
        stage.http(ORDER, 503)
        stage.http("GET /stock", 200, target=STANDBY)

    assert (stage.end(drive), stage.doubt, round(stage.since_fault_s)) == ("", "", 2)


@pytest.mark.parametrize(("recovery_s", "is_dead"), [(15, False), (25, True)])
def test_file_may_set_the_time_to_recover(recovery_s, is_dead):
    stage = Stage(time_to_recover_us=20 * SECOND, recovery_min_us=600 * SECOND)
    stage.http(ORDER, 200, count=12)
    stage.fault()
    assert bool(stage.end(lambda: stage.http(ORDER, 200 if stage.since_fault_s > recovery_s else 503))) == is_dead


def test_waiting_does_not_turn_a_workers_restarts_into_failures():
    stage = work_until_fault()
    actions = set()

    def drive():
        stage.http(ORDER, 200 if stage.since_fault_s > 30 else 503)
        actions.add(stage.exit(1, WORKER))

    assert (stage.end(drive), actions) == ("", {"restart"})
