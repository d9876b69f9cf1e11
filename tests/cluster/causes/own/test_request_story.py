"""What a story may conclude from the requests that it has."""

import pytest

from cluster.causes.own.failure_story.records import StoryRecords
from cluster.causes.own.failure_story.requests import RequestStory
from cluster.telemetry.traffic import RequestRecord, RequestsLogged

REQUESTS = [
    ("INSERT INTO orders VALUES (101)", "INSERT INTO orders VALUES (?)"),
    ("XADD events 101", "XADD events"),
    ("BEGIN", "BEGIN"),
    ("INSERT INTO orders VALUES (102)", "INSERT INTO orders VALUES (?)"),
]


@pytest.mark.parametrize(
    ("skipped", "ending", "conclusion"),
    [
        (0, ", never committed", "For similar IDs, such as 101, api also sent `XADD events`, but not for 102."),
        (1, "", "Some requests were not recorded."),
    ],
)
def test_missing_request_is_named_only_if_none_was_skipped(skipped, ending, conclusion):
    records = tuple(
        RequestRecord(number, 1, "n1", "n2", text, shape, number, number + 1, "OK")
        for number, (text, shape) in enumerate(REQUESTS, 1)
    )
    story = RequestStory(StoryRecords([RequestsLogged(9, records, skipped)]), "order 102 is lost", {"n1": "api"})
    [line], remark = story.describe_all([])
    assert line.text == f"api to n2: {REQUESTS[-1][0]} → OK{ending}"
    assert remark == f"These include all recorded requests with 102. {conclusion}"
