"""Says how much of an ID's requests a story shows, and which request the ID lacks.

Invariant: a remark calls something complete or absent only if no cut, masked or missing record can contradict it.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from cluster.failure_story.applications.request_ids import Trail, contains_id, has_id, list_similar_ids
from cluster.failure_story.applications.request_wording import abridge
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.requests import RequestRecord

_SIBLINGS_MAX = 3  # enough for a majority, if a fault has disturbed one of them too
_SHAPE_CHARS_MAX = 50


def describe_coverage(records: StoryRecords, trail: Trail, shown: Sequence[RequestRecord]) -> str:
    # The trail omits the requests that repeat very often, but they count here.
    total = sum(contains_id(each, trail.id) for each in records.requests.values())
    count = sum(contains_id(each, trail.id) for each in shown)
    sentences = []
    if count < total:
        sentences.append(f"The story has {count} of the {total} requests found with {trail.id}.")
    if gap := _describe_gap(records):
        sentences.append(f"Other requests may have {trail.id}, since {gap}.")
    return " ".join(sentences) or f"The story has all requests with {trail.id}."


def _describe_gap(records: StoryRecords) -> str:
    requests = records.requests.values()
    if records.lacks_requests:
        return "some were not recorded"
    if not all(each.access for each in requests):
        return "this older recording does not mark cut values"
    if records.has_undecoded_traffic:
        return "some traffic was not decoded"
    if records.has_pushed_data:
        return "subscriptions are not recorded"
    if not all(map(_is_whole, requests)):
        return "some values are cut or hidden"
    return ""


def _is_whole(request: RequestRecord) -> bool:
    return request.is_text_whole and (request.is_result_whole or not request.result)


def describe_missing(records: StoryRecords, trail: Trail, names: Mapping[str, str]) -> str:
    """Name the write that similar IDs have, and that the check's ID certainly lacks."""
    if records.lacks_requests or records.has_undecoded_traffic:
        return ""
    requests = list(records.requests.values())
    writes = [each for each in requests if each.may_write]
    siblings = list_similar_ids(trail.id, trail.named, requests)[:_SIBLINGS_MAX]
    counts = Counter[str]()
    examples: dict[str, tuple[str, RequestRecord]] = {}
    for sibling in siblings:
        by_shape = {each.shape: each for each in writes if has_id(each.text, sibling)}
        counts.update(by_shape.keys())
        for shape, request in by_shape.items():
            examples.setdefault(shape, (sibling, request))
    for shape, (sibling, request) in examples.items():
        if 2 * counts[shape] > len(siblings) and _is_absent(trail.id, request, writes):
            source = names.get(request.source, request.source)
            text = abridge(shape, _SHAPE_CHARS_MAX, "")
            return f"For similar IDs, such as {sibling}, {source} also sent `{text}`, but not for {trail.id}."
    return ""


def _is_absent(word: str, example: RequestRecord, writes: Sequence[RequestRecord]) -> bool:
    for write in writes:
        if write.shape == example.shape and word in write.text:
            return False
        # A batch with another shape, such as a `COPY`, can do the same to that table or key. So can any script.
        may_do_same = write.subject == example.subject or write.access == "call"
        if may_do_same and not write.is_text_whole:
            return False
    return True
