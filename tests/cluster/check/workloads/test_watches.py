"""The watch checker, on streams with one planted bug each."""

import pytest

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.report import explain_anomaly
from tests.cluster.check.workloads.notation import Call, anomaly_names, build_history, check

A, B, DELETE, LAST = [2, "a", 1], [2, "b", 1], [5, "a", None], [9, "b", 2]
CHANGES = [Call("change", {key: value for _, key, value in each}, each) for each in ([A, B], [DELETE], [LAST])]


def watch(start, *batches, stream=1, compacted=0, is_from_now=False, node="", reported=None):
    result = {"start": start if reported is None else reported, "batches": batches, "compacted": compacted}
    return Call("watch", {"stream": stream, "start": 0 if is_from_now else start}, result, is_final=True, node=node)


def listing(revision, *events):
    return Call("list", None, {"revision": revision, "events": events})


def check_calls(*calls):
    return check("watch", build_history([*CHANGES, *calls]))


@pytest.mark.parametrize(
    "calls",
    [
        [watch(1, [A, B, DELETE]), watch(1), watch(1, [LAST]), listing(4, A, B), listing(5, B)],
        [watch(1, [A, B], compacted=9), watch(9, [LAST], stream=2)],
        [watch(6, [DELETE, LAST], is_from_now=True)],
        [watch(3, [DELETE, LAST], reported=5)],
        [watch(3, [DELETE, LAST], reported=10)],
        [watch(9, [LAST], reported=0)],
        [watch(1, [DELETE, LAST], reported=5, compacted=5)],
        [Call("change", {"a": 3, "b": None}, outcome="info"), watch(9, [LAST, [10, "a", 3], [10, "b", None]])],
        [Call("change", {"b": None}, outcome="info"), watch(9, [LAST]), listing(10)],
    ],
)
def test_correct_history_passes(calls):
    assert check_calls(*calls).verdict == "pass"


@pytest.mark.parametrize(
    ("name", "calls"),
    [
        ("missed-delete", [watch(1, [A, B]), watch(1, [LAST])]),
        ("missed-delete", [watch(5, [LAST])]),
        ("missed-delete", [watch(3, [LAST], is_from_now=True)]),
        ("missed-put", [watch(1, [A])]),
        ("missed-put", [watch(2, [DELETE, LAST], reported=5)]),
        ("missed-delete", [watch(3, reported=9), watch(0, [LAST], reported=9)]),
        ("missed-delete", [watch(1, [LAST], reported=9, compacted=5)]),
        ("repeated-event", [watch(5, [DELETE, LAST]), watch(5, [DELETE])]),
        ("reordered-event", [watch(5, [LAST, DELETE])]),
        ("split-revision", [watch(1, [A], [B])]),
        ("event-before-start", [watch(6, [DELETE, LAST])]),
        ("inconsistent-revisions", [watch(9, [[10, "b", 2]])]),
        ("inconsistent-revisions", [watch(9, [LAST, [9, "a", None]])]),
        ("unrequested-event", [Call("change", {"a": 3}, outcome="fail"), watch(10, [[10, "a", 3]])]),
        ("stale-list", [listing(9, A, LAST)]),
        ("stale-list", [listing(9)]),
    ],
)
def test_planted_bug_is_found(name, calls):
    assert anomaly_names(check_calls(*calls)) == {name}


def test_node_whose_stream_stays_behind_has_not_passed():
    assert check_calls(watch(9, [LAST], node="n1"), watch(1, [A, B], stream=2, node="n2")).verdict == "unknown"


@pytest.mark.parametrize("reported", [5, 9])
def test_witness_shows_the_change_and_the_stream(reported):
    summary, change, stream = explain_anomaly(check_calls(watch(5, [LAST], reported=reported)).anomalies[0])
    assert summary.endswith('a watch from revision 5 missed the delete of key "a" at revision 5')
    assert change.endswith("delete a @5")
    assert stream.endswith("watch 1 from revision 5: put b=2 @9")


def test_malformed_event_is_rejected():
    with pytest.raises(Malformed):
        check_calls(watch(1, [[2]]))
