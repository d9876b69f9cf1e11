"""When a cell has ended like its baseline, and how long it waits to find out."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.application.habits import learn_habits, list_silent_workers
from tests.cluster.user_systems.application.stage import API, STANDBY, WORKER, Stage

pytestmark = pytest.mark.exhaustive

ORDER = "POST /orders"
BASELINE_ROUNDS = 24  # of half a second


def order(stage, status=201):
    stage.http(ORDER, status)


def poll(stage, status=200, source=WORKER):
    stage.http("POST /take", status, source=source)


def work(stage):
    order(stage)
    poll(stage)


def play(stage, act, rounds):
    for _ in range(rounds):
        act(stage)
        stage.sleep(0.5)


def learn(act, then=None, finished=()):
    """With `then`, the driver finishes halfway, and that is what the other programs go on to do."""
    stage = Stage()
    began_us = stage.now_us
    play(stage, act, BASELINE_ROUNDS // 2)
    play(stage, then or act, BASELINE_ROUNDS // 2)
    return learn_habits(stage.servers, stage.work, began_us, stage.now_us, finished)


def strike(act, baseline=None):
    stage = Stage(baseline=baseline or learn(act), is_cell=True)
    play(stage, act, 3)
    stage.fault(for_s=0.5)
    return stage


def end(stage, act):
    """Return the change, and the seconds that the cell has lasted after its fault."""
    assert stage.end(lambda: act(stage)) == ""
    return stage.ending.change, round(stage.since_fault_s)


def test_cell_that_works_as_before_ends_after_half_the_baseline():
    stage = strike(work)
    assert end(stage, work) in [("", 6), ("", 7)]
    assert stage.ending.dropped == ()


def test_worker_that_stays_silent_is_a_change():
    change, waited_s = end(strike(work), order)
    assert change.startswith("worker is still silent 90 s after the fault")
    assert waited_s >= 96


def test_worker_that_dies_soon_after_it_has_recovered_is_a_change():
    change, _ = end(strike(work), lambda stage: work(stage) if stage.since_fault_s < 5.5 else order(stage))
    assert change.startswith("worker is still silent")


def test_worker_may_back_off_for_a_minute():
    assert end(strike(work), lambda stage: work(stage) if stage.since_fault_s > 60 else order(stage)) == ("", 61)


def test_worker_that_only_finds_nothing_while_orders_arrive_is_a_change():
    change, _ = end(strike(work), lambda stage: (order(stage), poll(stage, 204)))
    assert change.startswith("worker sends requests 90 s after the fault, but they only fail or find nothing")


def test_worker_of_another_table_may_take_over():
    assert end(strike(work), lambda stage: (order(stage), poll(stage, source=STANDBY)))[0] == ""


@pytest.mark.parametrize(("still_polls", "is_changed"), [(True, False), (False, True)])
def test_worker_must_poll_on_after_the_driver_has_finished(still_polls, is_changed):
    stage = strike(work, learn(work, then=lambda stage: poll(stage, 204)))
    play(stage, work, 9)
    stage.exit(0)
    change, _ = end(stage, lambda stage: still_polls and poll(stage, 204))
    assert change.startswith("worker is still silent") == is_changed


def test_timeouts_of_a_standby_do_not_hide_a_worker_that_hangs():
    stage = strike(work, learn(work, then=lambda stage: poll(stage, 204)))
    play(stage, order, 9)
    stage.exit(0)
    change, _ = end(stage, lambda stage: stage.http("POST /lock", None, after_s=1, source=WORKER))
    assert change.startswith("worker sends requests")


@pytest.mark.parametrize(("jobs", "is_changed"), [(BASELINE_ROUNDS, False), (3, True)])
def test_worker_without_a_driver_may_finish_its_backlog(jobs, is_changed):
    baseline = Stage()
    play(baseline, poll, BASELINE_ROUNDS)
    servers = [server for server in baseline.servers if not server.is_driver]
    stage = strike(poll, learn_habits(servers, baseline.work, SECOND, baseline.now_us))
    play(stage, poll, jobs)
    change, _ = end(stage, lambda stage: poll(stage, 204))
    assert bool(change) == is_changed


@pytest.mark.parametrize(("back_s", "dropped"), [(60, ()), (1_000, ("`GET /cache` from api to standby",))])
def test_called_program_may_do_without_its_cache(back_s, dropped):
    def serve(stage):
        order(stage)
        stage.http("GET /cache", 200, source=API, target=STANDBY)

    stage = strike(serve)
    change, waited_s = end(stage, lambda stage: serve(stage) if stage.since_fault_s > back_s else order(stage))
    assert (change, stage.ending.dropped, waited_s < 90) == ("", dropped, not dropped)


@pytest.mark.parametrize("status", [302, 409, 500])
def test_other_status_after_a_brief_recovery_is_a_change(status):
    change, _ = end(strike(order), lambda stage: order(stage, 201 if stage.since_fault_s < 4 else status))
    assert change.startswith(f"90 s after the fault, `POST /orders` from user to api still gets {status};")


def test_request_that_is_given_up_is_not_said_to_fail_still():
    def buy(stage):
        stage.http("GET /price", 200)
        order(stage)

    stage = strike(buy)
    stage.http("GET /price", 302)
    change, _ = end(stage, order)
    assert change == "`GET /price` from user to api last got 302, and was not sent again; without faults, it gets 200"


def test_other_status_that_ends_is_no_change():
    assert end(strike(order), lambda stage: order(stage, 201 if stage.since_fault_s > 30 else 302)) == ("", 31)


@pytest.mark.parametrize(("status", "is_changed"), [(404, False), (500, True)])
def test_usual_status_may_alternate_with_a_refusal_but_not_with_a_failure(status, is_changed):
    change, _ = end(strike(order), lambda stage: (order(stage), order(stage, status)))
    assert ("still gets 500 at times" in change) == is_changed
    assert bool(change) == is_changed


def test_failures_that_the_baseline_has_too_are_no_change():
    def be_flaky(stage):
        order(stage)
        order(stage, 500)

    stage = strike(be_flaky)
    assert (end(stage, be_flaky)[0], stage.ending.doubt) == ("", "")


def test_driver_that_falls_silent_late_in_the_trial_is_a_change():
    change, _ = end(strike(order), lambda stage: stage.since_fault_s < 5.5 and order(stage))
    assert change.startswith("no request of user succeeds any more")


def test_redirect_of_the_struck_request_is_no_recovery():
    stage = Stage(baseline=learn(order, then=lambda stage: None, finished={"user"}), is_cell=True)
    play(stage, order, 3)
    struck = stage.talk(b"POST /orders HTTP/1.1\r\n\r\n")
    stage.fault(for_s=0.5)
    struck.read_received(b"HTTP/1.1 302 X\r\nContent-Length: 0\r\n\r\n", stage.now_us)
    stage.exit(0)
    assert end(stage, lambda stage: None)[0].startswith("user gave up")


def test_health_checks_do_not_stand_in_for_a_drivers_work():
    change, _ = end(strike(order), lambda stage: stage.http("GET /health", 200))
    assert change.startswith("no request of user succeeds any more")


@pytest.mark.parametrize(
    ("statuses", "start"),
    [
        ([500] + [201] * 8, ""),
        ([500, 201], ""),
        ([500], "user gave up"),
        ([201, 201, 500], "user gave up"),
        ([302] * 9, "when user ends, `POST /orders` from user to api still gets 302"),
    ],
)
def test_finite_driver_is_judged_without_a_long_wait(statuses, start):
    stage = strike(order, learn(order, then=lambda stage: None))
    for status in statuses:
        order(stage, status)
    stage.exit(0)
    change, waited_s = end(stage, lambda stage: None)
    assert (change[: len(start)], bool(change)) == (start, bool(start))
    assert waited_s <= 7


@pytest.mark.parametrize(("finished", "is_changed"), [({"user"}, True), ((), False)])
def test_silent_driver_is_stuck_if_it_exits_without_faults(finished, is_changed):
    stage = strike(order, learn(order, then=lambda stage: None, finished=finished))
    order(stage)
    change, _ = end(stage, lambda stage: None)
    assert change.startswith("no request of user succeeds any more") == is_changed


@pytest.mark.parametrize(("rounds", "silent"), [(6, [("worker", 9)]), (1, []), (BASELINE_ROUNDS, [])])
def test_worker_that_stops_in_the_baseline_is_named_and_not_expected(rounds, silent):
    stage = Stage()
    play(stage, work, rounds)
    play(stage, order, BASELINE_ROUNDS - rounds)
    found = list_silent_workers(stage.servers, stage.work, stage.now_us)
    assert [(name, silent_us // SECOND) for name, silent_us in found] == silent
    habits = learn_habits(stage.servers, stage.work, SECOND, stage.now_us).habits
    assert any(habit.caller == "worker" for habit in habits) == (rounds == BASELINE_ROUNDS)
