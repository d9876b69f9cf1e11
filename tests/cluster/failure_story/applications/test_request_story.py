"""What a story may conclude from the requests that it has."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.failure_story.applications.request_choice import Link
from cluster.failure_story.applications.request_races import list_races
from cluster.failure_story.applications.request_wording import abridge, label_request
from cluster.failure_story.applications.requests import RequestStory
from cluster.failure_story.model import StoryLine
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.suspects import Fault
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged

JOB = "48887681-6d1d-41d1-a043-1c0f05a7d861"
OTHER_JOB = "03861d27-fcf4-4f6e-aa6a-b3a188e09d39"


def build(second, text, result="OK", **facts):
    """Return a whole, committed write that takes no time."""
    command, key = text.split()[:2]
    at_us = second * SECOND
    record = RequestRecord(second, 1, "api", "db", text, f"{command} {key}", at_us, at_us, result)
    usual = {"access": "write", "subject": key, "item": key, "fate": "committed"}
    return replace(record, **usual | {"is_text_whole": True, "is_result_whole": True} | facts)


def open_story(requests, **gaps):
    return RequestStory(StoryRecords([RequestsLogged(0, tuple(requests), **gaps)]), "order 102 is lost", {})


def strike(request, verb="lose-response"):
    return Fault(StoryLine(request.ended_us, "fault", (request.source,), ""), verb, request.ended_us, request=request)


ORDERS = [build(1, "SADD orders 101"), build(2, "XADD events 101"), build(3, "SADD orders 102", fate="abandoned")]
ABSENCE = "For similar IDs, such as 101, api also sent `XADD events`, but not for 102."
DOUBT = "Other requests may have 102, since"


@pytest.mark.parametrize(
    ("more", "gaps", "conclusion"),
    [
        ([], {}, f"{ABSENCE} The story has all requests with 102."),
        ([], {"skipped": 1}, f"{DOUBT} some were not recorded."),
        ([], {"undecoded": 1}, f"{DOUBT} some traffic was not decoded."),
        ([build(4, "XADD events …", is_text_whole=False)], {}, f"{DOUBT} some values are cut or hidden."),
        ([build(4, "RESTORE events …", is_text_whole=False)], {}, f"{DOUBT} some values are cut or hidden."),
        ([build(4, "EVAL mover …", access="call", is_text_whole=False)], {}, f"{DOUBT} some values are cut or hidden."),
        ([build(4, "SET token ***", is_text_whole=False)], {}, f"{ABSENCE} {DOUBT} some values are cut or hidden."),
    ],
)
def test_absence_is_claimed_only_if_no_record_can_contradict_it(more, gaps, conclusion):
    [line], remark = open_story(ORDERS + more, **gaps).describe_all([])
    assert line.text == "api to db: SADD orders 102 → OK, never committed"
    assert remark == conclusion


def test_older_recording_claims_no_fate_and_no_absence():
    old = [RequestRecord(each.id, 1, "api", "db", each.text, each.shape, 1, 2, "OK") for each in ORDERS]
    [line], remark = open_story(old).describe_all([])
    assert line.text == "api to db: SADD orders 102 → OK"
    assert remark == f"{DOUBT} this older recording does not mark cut values."


@pytest.mark.parametrize(("popped_s", "pushed_s"), [(2, 2), (3, 2), (5, 6)])
def test_result_follows_the_request_that_produced_it(popped_s, pushed_s):
    pop = build(1, "BLPOP jobs 0", "[jobs, 102]", source="worker", connection=2, ended_us=popped_s * SECOND)
    push = build(2, "RPUSH jobs 102", ended_us=pushed_s * SECOND)
    step = build(9, "SADD busy 102", source="worker", connection=3, sent_us=pop.ended_us)
    *lines, last = open_story([pop, push, step]).describe_all([])[0]
    assert last.request == step
    assert [(line.request, line.at_us) for line in lines] == [(push, push.sent_us), (pop, pop.ended_us)]


def test_result_with_only_the_jobs_uuid_follows_the_request_that_stored_the_job():
    store = build(2, f"HSET job {JOB} 102")
    pop = build(1, "BLPOP queue 0", JOB, source="worker", connection=2, sent_us=store.sent_us - 300_000)
    pop = replace(pop, ended_us=store.sent_us + 1_000)
    lines, _ = open_story([pop, store]).describe_all([strike(pop)])
    assert [(line.request, line.at_us) for line in lines] == [(store, store.sent_us), (pop, pop.ended_us)]


def test_writes_that_overlap_only_by_latency_keep_their_order():
    first = build(1, "SET stock 102", ended_us=SECOND + 16_000)
    second = build(2, "SET stock 102", source="worker", connection=2, sent_us=SECOND + 14_000, ended_us=SECOND + 20_000)
    lines, _ = open_story([first, second]).describe_all([])
    assert [line.at_us for line in lines] == [first.sent_us, second.sent_us]


def test_fault_is_linked_to_the_id_through_its_jobs_uuid():
    requests = [
        build(1, f"HSET jobs {OTHER_JOB} 101"),
        build(2, f"HSET jobs {JOB} 102"),
        build(3, "LPOP queue", OTHER_JOB),
        build(4, "LPOP queue", JOB),
        build(5, "LLEN queue", "0", access="read"),
    ]
    choice = open_story(requests).choice
    assert [choice.rate(strike(each)) for each in requests[2:]] == [Link.STRUCK_WRITE, Link.STRUCK_TRAIL, Link.NONE]


def test_story_shows_the_lists_that_a_job_left_and_joined_before_a_crash():
    requests = [
        build(1, "BLPOP queue", JOB, ended_us=3 * SECOND + 1),
        build(2, f"HSET job:{JOB} 102", subject="job:?"),
        build(3, f"RPUSH queue {JOB}", source="shop", ended_us=3 * SECOND + 2),
        build(4, f"ZADD started 0 {JOB}"),
        build(5, f"HSET job:{JOB} heartbeat", subject="job:?"),
        build(6, f"PERSIST job:{JOB}", subject="job:?"),
    ]
    chosen = open_story(requests).choice.choose([strike(requests[-1], "crash")])
    assert [each.text.split()[0] for each in chosen] == ["BLPOP", "HSET", "ZADD", "PERSIST"]


@pytest.mark.parametrize(
    ("read", "write", "is_race"),
    [
        ({}, {}, True),
        ({"ended_us": 3 * SECOND + 1}, {}, False),  # it waited for a lock
        ({"text": "GET other", "item": "other"}, {"item": "other"}, False),
        ({}, {"result": "UPDATE 0"}, False),
        ({}, {"is_empty": True}, False),
        ({}, {"fate": "rolled-back"}, False),
    ],
)
def test_only_unprotected_updates_of_one_item_are_a_race(read, write, is_race):
    rival = {"source": "worker", "connection": 2}
    requests = [
        build(1, "GET stock", "7", access="read"),
        replace(build(2, "GET stock", "7", access="read", **rival), **read),
        build(3, "SET stock 6"),
        replace(build(4, "SET stock 6", **rival), **write),
    ]
    assert bool(list_races(requests)) == is_race


def test_outage_in_which_a_job_gives_up_is_linked_without_a_failed_request():
    requests = [build(1, "POST /charges 101", target="bank"), build(3, "LPOP jobs", "102"), build(4, "SADD dead 102")]
    outages = [Fault(StoryLine(2 * SECOND, "fault", (node,), ""), "crash", 5 * SECOND) for node in ("bank", "cache")]
    assert list(map(open_story(requests).choice.rate, outages)) == [Link.ENDED_TRAIL, Link.NONE]


@pytest.mark.parametrize(("operation", "label"), [("ack", "EVALSHA jobs ack"), ("", "EVALSHA jobs")])
def test_label_of_a_script_has_its_operation(operation, label):
    call = build(1, "EVALSHA fdacc35 jobs ack 7", shape="EVALSHA fdacc35 jobs", subject="jobs", access="call")
    assert label_request(replace(call, operation=operation), "") == label


def test_shortened_text_keeps_the_id_and_cuts_no_other_one():
    text = "RPUSH shipped " + " ".join(f"A{number}" for number in range(100, 130))
    assert abridge(text, 44, "A118") == "RPUSH shipped A100 … A116 A117 A118 A119…"
