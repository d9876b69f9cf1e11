"""When a run has ended as it does without faults, and how long it waits to find out."""

import itertools
import re

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.user_systems.application.habits import learn_habits
from tests.cluster.user_systems.application.stage import API, STANDBY, USER, WORKER, Stage

pytestmark = pytest.mark.exhaustive

ORDER = "POST /orders"
BASELINE_ROUNDS = 24  # of half a second
JOBS = (f"A{number}" for number in itertools.count(100))


def order(stage, status=201, **response):
    if USER not in stage.down:
        stage.http(ORDER, status, **response)


def poll(stage, status=200, source=WORKER):
    stage.http("POST /take", status, source=source)


def do_job(stage):
    job = next(JOBS)
    stage.http("POST /take", 200, body=job, source=WORKER)
    stage.http("POST /charges", 200, sent=job, source=WORKER, target=STANDBY)


def work(stage):
    order(stage)
    poll(stage)


def play(stage, act, rounds):
    for _ in range(rounds):
        act(stage)
        stage.sleep(0.5)


def learn(act, then=None, finished=()):
    """With `then`, that is what the programs do in the second half."""
    stage = Stage()
    play(stage, act, BASELINE_ROUNDS // 2)
    play(stage, then or act, BASELINE_ROUNDS // 2)
    return replace(learn_habits(stage.servers, stage.work, stage.now_us, finished), trial_us=12 * SECOND)


def strike(act, baseline=None, **options):
    """Begin a cell of `faultline app`."""
    return run_until_fault(act, 3, baseline=baseline or learn(act), is_cell=True, **options)


def run_until_fault(act, rounds=12, **options):
    stage = Stage(**options)
    play(stage, act, rounds)
    stage.fault(for_s=0.5)
    return stage


def end(stage, act, control=None):
    """Return the violation or the doubt, and the seconds since the fault. `control` acts in the control runs."""
    stage.control_count = 0

    def run_control(goal):
        stage.control_count += 1
        other = Stage(declared=stage.declared)
        while other.now_us < stage.now_us:
            play(other, control, 1)
        return other.end_control(lambda: control(other), goal)

    violation = stage.end(lambda: act(stage), run_control if control else None)
    return (f"violation: {violation}" if violation else stage.doubt), round(stage.since_fault_s)


# ---- a run that works as before --------------------------------------------------------------------------------------


def test_cell_outlasts_its_fault_by_the_length_of_the_baseline():
    assert end(strike(work), work) in [("", 12), ("", 13)]


def test_run_without_a_difference_ends_after_its_trial_and_needs_no_control():
    stage = run_until_fault(work)
    assert (end(stage, work, control=work), stage.control_count, stage.ending.notes) == (("", 13), 0, [])


def test_many_rare_kinds_need_not_be_seen_at_once():
    paths = itertools.cycle("abcdefgh")

    def browse(stage):
        stage.http(f"GET /{next(paths)}", 200)

    stage = run_until_fault(browse, rounds=40)
    result, waited_s = end(stage, browse, control=browse)
    assert (result, stage.control_count) == ("", 0)
    assert waited_s <= 17  # the trial, and one round of all kinds


# ---- workers ---------------------------------------------------------------------------------------------------------


def die_until_restarted(stage):
    order(stage)
    if WORKER in stage.restarted:
        do_job(stage)


def order_and_charge(stage):
    order(stage)
    do_job(stage)


@pytest.mark.parametrize("reference", ["baseline", "control run", "none"])
def test_worker_that_works_again_only_after_a_restart_was_stuck(reference):
    stage = strike(order_and_charge) if reference == "baseline" else run_until_fault(order_and_charge)
    result, waited_s = end(stage, die_until_restarted, order_and_charge if reference == "control run" else None)
    assert result.startswith("violation: worker was stuck")
    assert waited_s >= 90


def test_worker_that_a_restart_does_not_help_is_unexplained():
    result, _ = end(strike(work), order)
    assert result.startswith("90 s after the last fault, worker is still silent")
    assert result.endswith("add `optional = true` to [server.worker]")


def test_worker_that_dies_soon_after_it_has_recovered_is_found():
    result, _ = end(strike(work), lambda stage: work(stage) if stage.since_fault_s < 9 else order(stage))
    assert "worker is still silent" in result


def test_worker_may_back_off_for_a_minute():
    stage = strike(work)
    result, waited_s = end(stage, lambda stage: work(stage) if stage.since_fault_s > 60 else order(stage))
    assert (result, 60 < waited_s < 80) == ("", True)  # it must also be seen at its usual rate
    assert stage.ending.notes == ["the application needed 60 s after the last fault to work as before"]
    assert not stage.restarted


def test_worker_that_only_finds_nothing_while_orders_arrive_is_unexplained():
    result, _ = end(strike(work), lambda stage: (order(stage), poll(stage, 204)))
    assert "worker only fails or finds nothing to do" in result


def test_worker_of_another_table_may_take_over():
    assert end(strike(work), lambda stage: (order(stage), poll(stage, source=STANDBY)))[0] == ""


def test_worker_may_be_optional():
    assert end(strike(work, declared={"worker": {"is_optional": True}}), order)[0] == ""


@pytest.mark.parametrize(("still_polls", "is_changed"), [(True, False), (False, True)])
def test_worker_must_poll_on_after_the_driver_has_finished(still_polls, is_changed):
    stage = strike(work, learn(work, then=lambda stage: poll(stage, 204)))
    play(stage, work, 9)
    stage.exit(0)
    result, _ = end(stage, lambda stage: still_polls and poll(stage, 204))
    assert ("worker is still silent" in result, bool(result)) == (is_changed, is_changed)


def test_timeouts_of_a_standby_do_not_hide_a_worker_that_hangs():
    stage = strike(work, learn(work, then=lambda stage: poll(stage, 204)))
    play(stage, order, 9)
    stage.exit(0)
    result, _ = end(stage, lambda stage: stage.http("POST /lock", None, after_s=1, source=WORKER))
    assert "worker only fails" in result


@pytest.mark.parametrize(("jobs", "is_changed"), [(BASELINE_ROUNDS, False), (3, True)])
def test_worker_without_a_driver_may_finish_its_backlog(jobs, is_changed):
    no_driver = {"user": {"is_driver": False}}
    baseline = Stage(declared=no_driver)
    play(baseline, poll, BASELINE_ROUNDS)
    stage = strike(poll, learn_habits(baseline.servers, baseline.work, baseline.now_us), declared=no_driver)
    play(stage, poll, jobs)
    result, _ = end(stage, lambda stage: poll(stage, 204))
    assert bool(result) == is_changed


def load(stage, rows):
    """Send six rows after each start, and then stay up."""
    order(stage)
    has_restarted = WORKER in stage.restarted
    stage.loaded = getattr(stage, "loaded", {})
    count = stage.loaded[has_restarted] = stage.loaded.get(has_restarted, 0) + 1
    if count <= 6:
        stage.http("POST /rows", 200, sent=rows(count), source=WORKER)


@pytest.mark.parametrize("has_control", [False, True])
@pytest.mark.parametrize(("rows", "is_doubted"), [(lambda count: f"B{count}00", False), (lambda _: next(JOBS), True)])
def test_loader_that_stays_up_is_never_stuck(has_control, rows, is_doubted):
    def act(stage):
        load(stage, rows)

    result, _ = end(run_until_fault(act), act, act if has_control else None)
    assert (result.endswith("add `optional = true` to [server.worker]"), bool(result)) == (is_doubted, is_doubted)


def test_worker_that_dies_without_any_fault_was_stuck_too():
    def act(stage):
        (order_and_charge if stage.now_us < 4 * SECOND else die_until_restarted)(stage)

    stage = Stage()
    play(stage, act, BASELINE_ROUNDS)
    assert end(stage, act, control=act)[0].startswith("violation: worker was stuck")


@pytest.mark.parametrize("is_cell", [False, True])
@pytest.mark.parametrize(("slow_s", "is_changed"), [(30, False), (1_000, True)])
def test_worker_must_regain_its_rate(slow_s, is_changed, is_cell):
    turns = itertools.cycle((True, False))

    def act(stage):
        order(stage)
        if next(turns) or stage.since_fault_s > slow_s:
            do_job(stage)

    stage = strike(order_and_charge) if is_cell else run_until_fault(order_and_charge)
    result, _ = end(stage, act, control=order_and_charge)
    assert ("still does only about 50% as much work" in result, bool(result)) == (is_changed, is_changed)


def test_worker_may_become_slower_if_it_does_so_without_faults():
    def act(stage):
        order(stage)
        if stage.now_us < 6 * SECOND or stage.now_us // (SECOND // 2) % 2:
            do_job(stage)

    stage = run_until_fault(act)
    assert (end(stage, act, control=act)[0], stage.control_count) == ("", 1)


@pytest.mark.parametrize("works_after_restart", [False, True])
def test_worker_that_only_sends_heartbeats_was_stuck_if_a_restart_helps(works_after_restart):
    def beat(stage):
        stage.http("PUT /lease", 200, source=WORKER)

    def act(stage):
        beat(stage)
        order_and_charge(stage)

    def hang(stage):
        beat(stage)
        (die_until_restarted if works_after_restart else order)(stage)

    result, _ = end(strike(act), hang)
    assert result.startswith("violation: worker was stuck" if works_after_restart else "90 s after the last fault")


def test_leak_that_shows_nine_seconds_after_the_fault_is_found_without_a_baseline():
    stage = run_until_fault(order)
    result, _ = end(stage, lambda stage: order(stage, 201 if stage.since_fault_s < 9 else 500), control=order)
    assert result.startswith("violation: `POST /orders`")


# ---- kinds of request that are no longer sent ------------------------------------------------------------------------


def serve(stage):
    order(stage)
    stage.http("GET /cache", 200, source=API, target=STANDBY)


@pytest.mark.parametrize(("back_s", "is_changed"), [(60, False), (1_000, True)])
def test_request_must_be_sent_again(back_s, is_changed):
    result, _ = end(strike(serve), lambda stage: serve(stage) if stage.since_fault_s > back_s else order(stage))
    expected = (
        "90 s after the last fault, api has not sent `GET /cache` to standby again; "
        "that is a bug, unless the application may do without it: then add `optional = true` to [server.standby]"
    )
    assert result == (expected if is_changed else "")


def test_regular_request_that_stops_without_an_error_is_unexplained_without_a_control():
    result, _ = end(run_until_fault(serve), order)
    assert result.startswith("90 s after the last fault, api has not sent `GET /cache` to standby again")


def test_requests_of_a_start_may_stop_without_a_control():
    stage = Stage()
    play(stage, order, 12)
    stage.http("GET /config", 200, count=5, source=API, target=STANDBY)
    stage.fault(for_s=0.5)
    assert end(stage, order)[0] == ""


def test_driver_may_move_on_to_other_requests_without_a_control():
    assert end(run_until_fault(order_and_read), order)[0] == ""


@pytest.mark.parametrize("declared", [{"is_optional": True}, {"optional_requests": ("GET /cache",)}])
def test_optional_request_may_stay_away(declared):
    assert end(strike(serve, declared={"standby": declared}), order) in [("", 12), ("", 13)]


def test_request_may_move_to_another_server():
    assert (
        end(strike(serve), lambda stage: (order(stage), stage.http("GET /cache", 200, source=API, target=WORKER)))[0]
        == ""
    )


@pytest.mark.parametrize(("control_until_s", "is_changed"), [(7, False), (1_000, True)])
def test_control_run_shows_whether_a_request_ends_by_itself(control_until_s, is_changed):
    def control(stage):
        (serve if stage.now_us < control_until_s * SECOND else order)(stage)

    stage = run_until_fault(serve)
    result, waited_s = end(stage, order, control)
    assert (bool(result), waited_s < 30, stage.control_count) == (is_changed, not is_changed, 1)


# ---- requests that only wait -----------------------------------------------------------------------------------------


def order_and_read(stage):
    order(stage)
    stage.http("GET /report", 200)


def order_and_time_out(stage):
    order(stage)
    stage.http("GET /report", None, after_s=1)


def order_and_hang(stage):
    order(stage)
    stage.talk(b"GET /report HTTP/1.1\r\n\r\n")


@pytest.mark.parametrize("reference", ["baseline", "control run", "none"])
@pytest.mark.parametrize("hang", [order_and_time_out, order_and_hang])
@pytest.mark.parametrize("answered_after_fault", [0, 1])
def test_get_that_hangs_while_other_requests_work_is_unexplained(reference, hang, answered_after_fault):
    stage = strike(order_and_read) if reference == "baseline" else run_until_fault(order_and_read)
    play(stage, order_and_read, answered_after_fault)
    result, _ = end(stage, hang, order_and_read if reference == "control run" else None)
    assert "after the last fault, `GET /report` from user to api still gets no response" in result
    assert result.endswith('add `optional = ["GET /report"]` to [server.api]')


def test_get_may_hang_if_it_is_optional():
    stage = run_until_fault(order_and_read, declared={"api": {"optional_requests": ("GET /report",)}})
    assert end(stage, order_and_time_out)[0] == ""


def test_get_may_hang_for_a_while():
    def act(stage):
        (order_and_read if stage.since_fault_s > 40 else order_and_time_out)(stage)

    assert end(run_until_fault(order_and_read), act)[0] == ""


@pytest.mark.parametrize("wait", [order_and_time_out, order_and_hang])
def test_control_run_shows_that_a_long_poll_has_used_up_its_backlog(wait):
    def control(stage):
        (order_and_read if stage.now_us < 7 * SECOND else wait)(stage)

    stage = run_until_fault(order_and_read)
    assert (end(stage, wait, control)[0], stage.control_count) == ("", 1)


def test_long_poll_may_go_unanswered_once_the_driver_has_finished():
    stage = run_until_fault(lambda stage: (order(stage), stage.http("GET /jobs", 200, source=STANDBY)))
    stage.http("GET /ping", 200, source=WORKER, target=STANDBY)
    stage.exit(0)
    assert end(stage, lambda stage: stage.talk(b"GET /jobs HTTP/1.1\r\n\r\n", source=STANDBY))[0] == ""


def test_control_run_shows_that_a_request_with_one_success_waits_for_no_lock():
    def act(stage):
        order(stage)
        stage.http("POST /refunds", 200)

    stage = run_until_fault(act, rounds=1)
    result, _ = end(stage, lambda stage: (order(stage), stage.http("POST /refunds", None, after_s=1)), control=act)
    assert "`POST /refunds` from user to api still gets no response" in result


# ---- answers ---------------------------------------------------------------------------------------------------------

THANKS = {"status": 302, "header": "Location: http://127.0.0.1:8123/thanks/1234?ref=7"}
ERROR_PAGE = {"status": 302, "header": "Location: /error"}
GOOD = {"status": 200, "body": '{"ok": true, "error": null, "id": 7}'}
BAD = {"status": 200, "body": '{"ok": false, "error": "no session"}'}


def answer(response):
    return lambda stage: order(stage, **response)


@pytest.mark.parametrize("is_cell", [False, True])
@pytest.mark.parametrize(
    ("usual", "later", "ending"),
    [
        (GOOD, {"status": 429}, "it gets 429, instead of 200 with ok=true"),
        (GOOD, {"status": 409}, "it gets 409, instead of 200 with ok=true"),
        (THANKS, ERROR_PAGE, "it gets 302 to /error, instead of 302 to /thanks/?"),
    ],
)
def test_request_that_succeeds_only_without_faults_is_a_violation(is_cell, usual, later, ending):
    stage = strike(answer(usual)) if is_cell else run_until_fault(answer(usual))
    result, _ = end(stage, answer(later), control=answer(usual))
    assert result.startswith("violation: `POST /orders` from user to api has not succeeded for 90 s")
    assert result.endswith(ending)


def test_error_inside_a_200_is_unexplained():
    result, _ = end(run_until_fault(answer(GOOD)), answer(BAD), control=answer(GOOD))
    assert result.endswith('add `expect_status = ["200 with error, ok=false"]` to [server.api]')
    assert not result.startswith("violation")


@pytest.mark.parametrize(
    ("later", "expected"),
    [({"status": 409}, ""), (BAD, ""), ({"status": 429}, "429"), (ERROR_PAGE, "302 to /error"), (ERROR_PAGE, "302")],
)
def test_answer_that_the_control_also_reaches_is_normal_unless_it_shuts_the_caller_out(later, expected):
    def control(stage):
        order(stage, **(GOOD if stage.now_us < 8 * SECOND else later))

    result, _ = end(run_until_fault(answer(GOOD)), answer(later), control)
    assert ("expect_status" in result, result.startswith("violation")) == (bool(expected), False)
    declared = {"api": {"expected_statuses": (expected,)}}
    assert end(run_until_fault(answer(GOOD), declared=declared), answer(later), control)[0] == ""


def test_leak_that_shows_late_in_the_trial_is_a_violation():
    result, _ = end(strike(order), lambda stage: order(stage, 201 if stage.since_fault_s < 9 else 500))
    assert result == "violation: `POST /orders` from user to api has not succeeded for 90 s: it gets 500"


def count_orders(stage):
    return sum(kind.succeeded + kind.failed for kind in stage.work.kinds)


def fail_by_itself(has_begun, statuses=(507,)):
    """Return a shop that gives these statuses in turn, once `has_begun` holds."""

    def act(stage):
        for status in statuses if has_begun(stage) else (201,):
            order(stage, status)

    return act


@pytest.mark.parametrize("is_cell", [False, True])
@pytest.mark.parametrize("quota", [3, 12, 14, 24], ids=["at the cell's fault", "at the fault", "after it", "later"])
def test_request_that_ends_up_failing_without_faults_too_is_no_violation(is_cell, quota):
    shop = fail_by_itself(lambda stage: count_orders(stage) >= quota)

    def begin(**options):
        if is_cell:
            return run_until_fault(shop, 3, baseline=learn(order), is_cell=True, **options)
        return run_until_fault(shop, **options)

    result, _ = end(begin(), shop, control=shop)
    assert not result.startswith("violation")
    assert result.endswith("add `expect_status = [507]` to [server.api]")
    assert end(begin(declared={"api": {"expected_statuses": ("507",)}}), shop, control=shop)[0] == ""


def test_failure_that_only_a_fault_causes_is_a_violation_even_if_the_control_reaches_its_quota():
    stage = run_until_fault(order, declared={"api": {"expected_statuses": ("507",)}})
    result, _ = end(stage, answer({"status": 500}), control=fail_by_itself(lambda stage: count_orders(stage) >= 20))
    assert result.startswith("violation: `POST /orders` from user to api only failed")


def test_failure_that_begins_after_the_faults_is_unexplained_without_a_control():
    stage = run_until_fault(order)
    order(stage)
    result, _ = end(stage, answer({"status": 507}))
    assert not result.startswith("violation")
    assert result.endswith("add `expect_status = [507]` to [server.api]")


@pytest.mark.parametrize(
    ("response", "has_control", "is_violation"),
    [
        ({"status": 507}, False, False),
        ({"status": 503, "body": "daily quota exceeded"}, False, False),
        ({"status": 500}, False, True),
        ({"status": 507}, True, True),
    ],
)
def test_limit_that_is_reached_during_a_fault_is_a_violation_only_with_a_control(response, has_control, is_violation):
    result, _ = end(run_until_fault(order), answer(response), order if has_control else None)
    assert result.startswith("violation") == is_violation
    assert result.endswith(f"add `expect_status = [{response['status']}]` to [server.api]") != is_violation


def test_control_run_does_as_much_work_as_the_run_that_it_explains():
    shop = fail_by_itself(lambda stage: count_orders(stage) >= 200)
    result, _ = end(run_until_fault(shop), lambda stage: [shop(stage) for _ in range(10)], control=shop)
    assert "(it ends up failing without faults too)" in result


@pytest.mark.parametrize("statuses", [(201, 500), (500,)], ids=["at times", "always"])
def test_control_run_reaches_a_failure_that_begins_during_the_wait(statuses):
    shop = fail_by_itself(lambda stage: stage.now_us >= 50 * SECOND, statuses)

    def recover_slowly(stage):
        if stage.now_us < 60 * SECOND:
            order(stage, 500)
        shop(stage)

    assert end(run_until_fault(shop), recover_slowly, control=shop)[0] == ""


def test_request_that_is_given_up_is_not_said_to_fail_still():
    def buy(stage):
        stage.http("GET /price", 200)
        order(stage)

    stage = strike(buy)
    stage.http("GET /price", 302)
    assert end(stage, order)[0].startswith("`GET /price` from user to api last got 302, and was not sent again")


def test_other_status_that_ends_is_no_change():
    assert end(strike(order), lambda stage: order(stage, 201 if stage.since_fault_s > 30 else 302)) == ("", 31)


@pytest.mark.parametrize(("status", "is_changed"), [(404, False), (500, True)])
def test_usual_status_may_alternate_with_a_refusal_but_not_with_a_failure(status, is_changed):
    result, _ = end(strike(order), lambda stage: (order(stage), order(stage, status)))
    expected = r"violation: .* still gets 500, \d+ of \d+ times \(without faults, it never did\)" if is_changed else ""
    assert re.fullmatch(expected, result)


def test_failures_that_the_baseline_has_too_are_no_change():
    def be_flaky(stage):
        order(stage)
        order(stage, 500)

    assert end(strike(be_flaky), be_flaky)[0] == ""


# ---- drivers ---------------------------------------------------------------------------------------------------------


def test_driver_that_falls_silent_late_in_the_trial_is_unexplained():
    result, _ = end(strike(order), lambda stage: stage.since_fault_s < 11 and order(stage))
    assert result == "100 s after the last fault, user still does no work; if its work is done, let it exit"


@pytest.mark.parametrize(("quota", "is_stuck"), [(10**6, True), (15, False)])
def test_driver_that_falls_silent_is_stuck_only_if_it_goes_on_without_faults(quota, is_stuck):
    def order_until(limit):
        def act(stage):
            stage.orders = getattr(stage, "orders", 0) + 1
            if stage.orders <= limit:
                order(stage)

        return act

    result, _ = end(run_until_fault(order_until(15)), order_until(15), control=order_until(quota))
    assert (result.startswith("violation: "), bool(result)) == (is_stuck, is_stuck)


def test_driver_that_awaits_a_response_for_ever_is_unexplained():
    stage = run_until_fault(order)
    stage.talk(b"POST /orders HTTP/1.1\r\n\r\n")
    result, _ = end(stage, lambda stage: None, control=order)
    assert result.startswith("90 s after the last fault, user still gets no response; give its requests a timeout")


def test_driver_that_quits_after_a_long_timeout_has_not_seen_recovery():
    def control(stage):
        if stage.now_us < 12 * SECOND:
            order(stage)
        elif USER not in stage.down:
            stage.exit(0)

    stage = run_until_fault(order)
    stage.http(ORDER, None, after_s=5)
    stage.exit(0)
    assert end(stage, lambda stage: None, control)[0].startswith("user gave up before recovery was seen")
    assert stage.ending.notes == []


def test_redirect_of_the_struck_request_is_no_recovery():
    stage = Stage(baseline=learn(order, then=lambda stage: None, finished={"user"}), is_cell=True)
    play(stage, order, 3)
    struck = stage.talk(b"POST /orders HTTP/1.1\r\n\r\n")
    stage.fault(for_s=0.5)
    struck.read_received(b"HTTP/1.1 302 X\r\nContent-Length: 0\r\n\r\n", stage.now_us)
    stage.exit(0)
    assert end(stage, lambda stage: None)[0].startswith("user gave up")


def test_health_checks_do_not_stand_in_for_a_drivers_work():
    result, _ = end(strike(order), lambda stage: stage.http("GET /health", 200))
    assert result.startswith("violation: 90 s after the last fault, user still does no work")


@pytest.mark.parametrize(
    ("statuses", "start"),
    [
        ([500] + [201] * 8, ""),
        ([500, 201], ""),
        ([500], "user gave up"),
        ([201, 201, 500], "user gave up"),
        ([302] * 9, "user ended before recovery was seen: `POST /orders` from user to api still got 302"),
    ],
)
def test_finite_driver_is_judged_without_a_long_wait(statuses, start):
    stage = strike(order, learn(order, then=lambda stage: None))
    for status in statuses:
        order(stage, status)
    stage.exit(0)
    result, waited_s = end(stage, lambda stage: None)
    assert (result[: len(start)], bool(result)) == (start, bool(start))
    assert waited_s <= 13


@pytest.mark.parametrize(("finished", "is_changed"), [({"user"}, True), ((), False)])
def test_silent_driver_is_stuck_if_it_exits_without_faults(finished, is_changed):
    stage = strike(order, learn(order, then=lambda stage: None, finished=finished))
    order(stage)
    result, _ = end(stage, lambda stage: None)
    assert ("user still does no work" in result, bool(result)) == (is_changed, is_changed)
