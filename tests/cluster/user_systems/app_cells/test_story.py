"""A story's added and missing requests are the real differences between a cell and its baseline."""

from cluster.failure_story.diagnosis import Diagnosis
from cluster.user_systems.app_cells.story import tell_story
from tests.cluster.user_systems.app_cells.traffic import FILE, USER, Traffic


def ship(traffic, order, steps=("charged", "shipped")):
    traffic.call("RPUSH", "orders", order, source=USER)
    for step in steps:
        traffic.call("SADD", step, order)


def tell(pattern, work, evidence):
    baseline = Traffic()
    for number in range(5):
        ship(baseline, f"A10{number}")
    [cell] = baseline.plan(pattern).cells
    traffic = Traffic(cell.fault)
    for number in range(2):
        ship(traffic, f"A10{number}")
    work(traffic)
    story = tell_story(FILE, baseline.finish(), cell, traffic.finish(evidence), Diagnosis("paid"))
    return [(line.mark, line.text) for line in story.lines if line.mark != "fault"]


def test_retry_is_added():
    lines = tell(
        "charged: response lost",
        lambda traffic: ship(traffic, "A102", ["charged", "charged", "shipped"]),
        "A102 paid twice",
    )
    assert lines == [
        ("same", "worker to db: SADD charged A102 → OK"),
        ("added", "worker to db: SADD charged A102 → OK"),
    ]


def test_step_that_never_came_is_missing():
    lines = tell("charged: crash", lambda traffic: ship(traffic, "A102", ["charged"]), "A102 was never shipped")
    assert lines[-1] == ("missing", "worker to db: SADD shipped A102")


def test_order_that_the_baseline_never_reached_is_compared_with_another():
    def work(traffic):
        ship(traffic, "A102")
        ship(traffic, "A161", steps=())

    lines = tell("charged: pause", work, "A161 was never shipped")
    assert [line for line in lines if line[0] != "same"] == [
        ("missing", "worker to db: SADD charged, and 1 more request")
    ]


def test_check_without_an_id_follows_the_victim():
    lines = tell(
        "charged: response lost",
        lambda traffic: ship(traffic, "A102", ["charged", "charged", "shipped"]),
        "the total is 7",
    )
    assert lines[-2:] == [
        ("added", "worker to db: SADD charged A102 → OK"),
        ("same", "worker to db: SADD shipped A102 → OK"),
    ]


def test_transaction_that_continues_on_a_new_connection_has_no_missing_write():
    def transfer(traffic, number):
        traffic.transact(*(f"INSERT INTO {table} VALUES ('T10{number}')" for table in ("debits", "credits")))  # noqa: S608

    baseline = Traffic()
    for number in range(5):
        transfer(baseline, number)
    [cell] = baseline.plan("reset after its").cells
    traffic = Traffic(cell.fault)
    for number in range(3):
        transfer(traffic, number)
    traffic.query("INSERT INTO credits VALUES ('T102')")
    story = tell_story(FILE, baseline.finish(), cell, traffic.finish("T102 has no debit"), Diagnosis("paid"))
    assert [(line.mark, line.text) for line in story.lines] == [
        ("same", "worker to db: INSERT INTO debits VALUES ('T102'), never committed"),
        ("fault", "the connection is reset before the next statement"),
        ("added", "worker to db: INSERT INTO credits VALUES ('T102'), outside any transaction"),
    ]
