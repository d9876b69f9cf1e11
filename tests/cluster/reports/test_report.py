"""The report of a headless run: unmeasured values are None, and no finding is listed twice."""

import json

import pytest

from cluster.reports.report import SUSPICIONS_REPORTED_MAX, VIOLATIONS_REPORTED_MAX, Reporter
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import NODES, fault, light, opened, ops, process, ready, role, state, up


def _reporter(*events: e.Event) -> Reporter:
    reporter = Reporter()
    reporter.feed([opened(), *events])
    return reporter


def test_unmeasured_values_are_none() -> None:
    document = Reporter().document()
    for name in ("ready_ms", "leader_ms", "acked", "acked_lost", "linearizable", "unavailable_ms"):
        assert document[name] is None
    assert document["gossip"]["convergence_ms"] is None
    assert document["clean_exit"] is False
    assert Reporter().inconclusive_reason == "no client operation succeeded"


def test_report_has_the_documented_fields() -> None:
    document = _reporter().document()
    assert {
        "nodes",
        "voters",
        "ready_ms",
        "leader_ms",
        "leaders",
        "faults",
        "ops",
        "acked_lost",
        "linearizable",
        "invariants",
        "verdicts",
        "gossip",
        "unavailable_ms",
        "clean_exit",
    } <= document.keys()
    assert document["ops"].keys() == {"invoked", "ok", "failed", "unknown"}
    assert json.loads(json.dumps(document)) == document


def test_ready_time_is_the_last_nodes_and_leader_time_the_first() -> None:
    reporter = _reporter(
        ready("n1", 100_000), ready("n2", 250_000), role("n1", "leader", 1, 300_000), ready("n1", 900_000, epoch=2)
    )
    assert not reporter.all_ready
    assert reporter.document()["ready_ms"] is None
    reporter.feed([ready("n3", 280_000), role("n2", "leader", 2, 950_000)])
    assert reporter.all_ready
    document = reporter.document()
    assert (document["ready_ms"], document["leader_ms"]) == (280.0, 300.0)
    assert document["leaders"] == [{"term": 1, "node": "n1", "at_ms": 300.0}, {"term": 2, "node": "n2", "at_ms": 950.0}]


def test_late_client_reports_earlier_events() -> None:
    """A lab may be running before its first client attaches."""
    before = fold_all(
        EMPTY, [opened(), *up(at_us=70_000), role("n2", "leader", 1, 90_000), fault(1, "pause n3", 95_000)]
    )
    reporter = Reporter(before)
    assert reporter.all_ready
    assert reporter.has_leader
    reporter.feed([e.FaultEnded(99_000, 1, "expired", "")])
    document = reporter.document()
    assert (document["ready_ms"], document["leader_ms"]) == (70.0, 90.0)
    assert [(x["what"], x["ended_ms"]) for x in document["faults"]] == [("pause n3", 99.0)]


def test_dead_or_resigned_leader_is_none() -> None:
    assert _reporter(*up(), role("n1", "leader", 1, 10)).has_leader
    assert not _reporter(*up(), role("n1", "leader", 1, 10), process("n1", "down", 20)).has_leader
    assert not _reporter(*up(), role("n1", "leader", 1, 10), role("n1", "follower", 2, 20)).has_leader


def test_faults_have_start_and_end_times() -> None:
    document = _reporter(
        fault(1, "pause n1", 5_000), fault(2, "crash n2", 6_000), e.FaultEnded(8_000, 1, "healed", "")
    ).document()
    assert document["faults"] == [
        {
            "id": 1,
            "what": "pause n1",
            "asked": "pause n1",
            "at_ms": 5.0,
            "ended_ms": 8.0,
            "targets": [{"node": "n1", "ended_ms": 8.0}],
        },
        {
            "id": 2,
            "what": "crash n2",
            "asked": "crash n2",
            "at_ms": 6.0,
            "ended_ms": None,
            "targets": [{"node": "n1", "ended_ms": None}],
        },
    ]


def test_rejected_commands_are_reported() -> None:
    refused = e.CommandDone(5, "ada", 1, "crash n9", False, "there is no n9")
    assert _reporter(refused, e.CommandDone(6, "ada", 2, "heal", True, "")).document()["refused"] == [
        {"text": "crash n9", "answer": "there is no n9"}
    ]


def test_expectations_are_reported_separately_from_rejections() -> None:
    reporter = _reporter(
        e.CommandDone(
            2_000_000, "ada", 1, "expect leader within 2s", True, "after 400 ms n2 leads", CommandOutcome.MET
        ),
        e.CommandDone(
            3_000_000,
            "ada",
            2,
            "expect writes within 1s",
            False,
            "after 1.0 s no write was acknowledged",
            CommandOutcome.MISSED,
        ),
        light("expectations", "violated", 3_000_000, "expect writes within 1s: after 1.0 s no write was acknowledged"),
    )
    document = reporter.document()
    assert document["expectations"] == [
        {"text": "expect leader within 2s", "at_ms": 2_000.0, "met": True, "seen": "after 400 ms n2 leads"},
        {
            "text": "expect writes within 1s",
            "at_ms": 3_000.0,
            "met": False,
            "seen": "after 1.0 s no write was acknowledged",
        },
    ]
    assert (document["refused"], document["invariants"]["violations"]) == ([], [])
    assert reporter.violated


def test_repeated_command_is_rejected_only_if_it_never_ran() -> None:
    def answered(number: int, ok: bool) -> e.CommandDone:
        return e.CommandDone(5, f"#{number}", 0, "pause leader", ok, "" if ok else "no leader is known now")

    repetitions = [fault(number, "every 1s pause leader", 1) for number in (3, 4)]
    document = _reporter(
        *repetitions, answered(3, False), answered(3, True), answered(4, False), answered(4, False)
    ).document()
    assert document["refused"] == [{"text": "pause leader", "answer": "no leader is known now"}]


# ---- verdicts -----------------------------------------------------------------------------------------------------

COUNTED = e.AckedWritesVerified(900, 40, 0, ())


def test_repeated_check_failure_is_one_violation() -> None:
    red = [light("linearizable", "violated", at, "a read went back", checked=at) for at in range(10, 60)]
    reporter = _reporter(light("linearizable", "ok", 5), *red)
    assert reporter.violated
    assert reporter.document()["linearizable"] is False
    reporter.feed([light("election-safety", "violated", at, "two leaders in term 3") for at in (70, 80)])
    assert reporter.document()["invariants"]["violations"] == [
        {"light": "election-safety", "at_ms": 0.1, "evidence": "two leaders in term 3"}
    ]
    assert reporter.document()["totals"]["violations"] == 1


def test_new_evidence_is_another_violation_up_to_a_limit() -> None:
    missed = [light("expectations", "violated", at, f"miss {at}") for at in range(VIOLATIONS_REPORTED_MAX)]
    reds = [light("vote once", "violated", at, f"term {at}") for at in range(VIOLATIONS_REPORTED_MAX + 7)]
    document = _reporter(*missed, *reds).document()
    assert len(document["invariants"]["violations"]) == VIOLATIONS_REPORTED_MAX
    assert (document["totals"]["violations"], document["truncated"]) == (VIOLATIONS_REPORTED_MAX + 7, {"violations": 7})


def test_failed_check_fails_the_run_even_after_a_reset() -> None:
    reporter = _reporter(light("linearizable", "violated", 5, "x"), light("linearizable", "ok", 9), ops(10), COUNTED)
    assert reporter.violated


def test_largest_loss_is_reported() -> None:
    """Clients keep writing, so the next write to a slot may hide a loss."""
    reporter = _reporter(e.AckedWritesVerified(5, 40, 3, ("slot/1",)), e.AckedWritesVerified(9, 90, 0, ()))
    assert reporter.violated
    assert (reporter.document()["acked_lost"], reporter.document()["acked"]) == (3, 90)


@pytest.mark.parametrize(
    ("events", "why"),
    [
        ([ops(5, ok=3), COUNTED], ""),
        ([ops(5, ok=0), COUNTED], "no client operation succeeded"),
        ([COUNTED], "no client operation succeeded"),
        ([ops(5, ok=3)], "the acknowledged writes were not verified in time"),
        (
            [ops(5, ok=3), light("acked", "unknown", 6, "client c2 did not answer")],
            "write durability: client c2 did not answer",
        ),
        ([ops(5, ok=3), COUNTED, light("linearizable", "unknown", 6)], "linearizability: could not be checked"),
        ([ops(5, ok=3), COUNTED, light("linearizable", "unknown", 6), light("linearizable", "ok", 7)], ""),
    ],
)
def test_incompletely_checked_run_gives_a_reason(events: list[e.Event], why: str) -> None:
    reporter = _reporter(*events)
    assert not reporter.violated
    assert reporter.inconclusive_reason == why


# ---- unexpected exits ------------------------------------------------------------------------------------------------


def _exit(
    process: str, how: str, *, signal: str = "", code: int | None = None, crashed: bool = True
) -> e.UnexpectedExit:
    return e.UnexpectedExit(4_200_000, process, 100, how, signal, code, ("it hurts",), crashed)


def test_unexpected_exit_is_reported_with_time_and_cause() -> None:
    before = fold_all(EMPTY, [opened(), _exit("c1", "SIGTERM from outside", signal="SIGTERM", crashed=False)])
    reporter = Reporter(before)  # a client that attached late
    reporter.feed([_exit("n2", "exited with 4: it hurts", code=4)])
    client, node = reporter.document()["unexpected_exits"]
    assert (client["process"], client["signal"], client["exit_code"], client["by_itself"]) == (
        "c1",
        "SIGTERM",
        None,
        False,
    )
    assert node == {
        "process": "n2",
        "pid": 100,
        "at_ms": 4_200.0,
        "how": "exited with 4: it hurts",
        "signal": None,
        "exit_code": 4,
        "last_words": ["it hurts"],
        "by_itself": True,
    }


@pytest.mark.parametrize(
    ("exit", "violated"),
    [
        (_exit("n2", "exited with 1", code=1), True),
        (_exit("n2", "SIGSEGV", signal="SIGSEGV"), True),
        (_exit("n2", "exited with 4", code=4), False),  # caused by a disk failure
        (_exit("n2", "SIGKILL from outside", signal="SIGKILL", crashed=False), False),
        (_exit("c2", "exited with 1", code=1), False),  # not a monitored invariant
    ],
)
def test_spontaneous_node_failure_is_a_violation(exit: e.UnexpectedExit, violated: bool) -> None:
    assert _reporter(exit).violated == violated


def test_linearizability_is_true_false_or_unknown() -> None:
    for state_, answer in (("ok", True), ("violated", False), ("unknown", None)):
        assert _reporter(light("linearizable", state_, 5)).document()["linearizable"] is answer


def test_invariants_come_from_monitor_statuses() -> None:
    lights = [("linearizable", "ok", 9), ("acked", "ok", 9), ("log-order", "ok", 5), ("vote-once", "unknown", 7)]
    document = _reporter(*(light(name, state_, 1, checked=checked) for name, state_, checked in lights)).document()
    assert document["invariants"]["checked"] == 12
    assert document["invariants"]["states"] == {"log-order": "ok", "vote-once": "unknown"}


def test_suspicions_are_bounded_and_include_ground_truth() -> None:
    suspected = e.SuspicionChanged("n1", 400_000, "n2", True, 81, "akka", 400_000)
    reporter = _reporter(
        *up(), process("n2", "paused", 100_000), suspected, e.SuspicionChanged("n1", 500_000, "n2", False, 2, "akka", 0)
    )
    assert reporter.document()["verdicts"] == [
        {
            "observer": "n1",
            "subject": "n2",
            "at_ms": 400.0,
            "phi": 8.1,
            "truth": "true",
            "cause": "paused",
            "late_ms": 300.0,
        }
    ]
    reporter.feed([suspected] * (SUSPICIONS_REPORTED_MAX + 5))
    by_cause = {"crashed": 0, "partitioned": 0, "paused": SUSPICIONS_REPORTED_MAX + 6, "false": 0}
    assert reporter.document()["verdicts_by_cause"] == by_cause
    assert len(reporter.document()["verdicts"]) == SUSPICIONS_REPORTED_MAX


def test_gossip_converges_when_the_last_node_has_learned() -> None:
    def learned(node: str, at_us: int, version: int = 1) -> e.RumourLearned:
        return e.RumourLearned(node, at_us, "rumour", "n1", version, "n1", "tea")

    reporter = _reporter(*up(), learned("n1", 100_000), learned("n3", 250_000), state("n1", 300_000, gossip_rounds=7))
    assert reporter.document()["gossip"] == {"rounds": 7, "convergence_ms": None}
    reporter.feed([learned("n2", 180_000), learned("n1", 900_000, version=2)])
    assert reporter.document()["gossip"]["convergence_ms"] == 150.0  # for the newest rumour that all nodes know


def test_clean_exit_requires_a_shutdown_event() -> None:
    assert not _reporter().document()["clean_exit"]
    assert _reporter(e.LabClosed(9, True, "the operator ended the lab")).document()["clean_exit"]
    assert not _reporter(e.LabClosed(9, False, "the zygote is gone")).document()["clean_exit"]


def test_operations_and_outages_are_the_latest_totals() -> None:
    reporter = _reporter(ops(5, ok=3), ops(9, ok=8, invoked=10, unavailable_us=320_000, longest_gap_us=120_000))
    document = reporter.document()
    assert document["ops"] == {"invoked": 10, "ok": 8, "failed": 0, "unknown": 0}
    assert (document["unavailable_ms"], document["unavailable_total_ms"]) == (120.0, 320.0)
    assert document["nodes"] == len(NODES)


def test_node_that_joins_later_does_not_change_ready_ms() -> None:
    reporter = _reporter(*(ready(node, 80_000) for node in NODES), e.NodeAdded(3_000_000, "n4"))
    assert reporter.document()["ready_ms"] == 80.0
    reporter.feed([ready("n4", 3_100_000)])
    assert reporter.document()["ready_ms"] == 80.0


@pytest.mark.parametrize(
    ("name", "event"),
    [
        ("refused", e.CommandDone(5, "ada", 1, "undo", False, "", CommandOutcome.REJECTED)),
        ("needless", e.CommandDone(5, "ada", 1, "heal", True, "", CommandOutcome.NEEDLESS)),
        ("expectations", e.CommandDone(5, "ada", 1, "expect leader for 1s", True, "", CommandOutcome.MET)),
        ("other_commands", e.CommandDone(5, "ada", 1, "heal", True, "", CommandOutcome.DONE)),
        ("verdicts", e.SuspicionChanged("n1", 5, "n2", True, 81, "akka", 5)),
        ("unexpected_exits", _exit("c1", "SIGKILL from outside", signal="SIGKILL", crashed=False)),
    ],
)
def test_truncated_list_has_its_true_total(name: str, event: e.Event) -> None:
    document = _reporter(*[event] * 1_100).document()
    assert document["totals"][name] == 1_100
    assert document["truncated"][name] == 1_100 - len(document[name]) > 0
