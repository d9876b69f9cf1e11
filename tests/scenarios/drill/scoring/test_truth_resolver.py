"""The ground truth of a synthetic stale-lock-holder run, in which w1 pauses and then charges orders a second time."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.model.ground_truth import EvidenceExample, GroundTruth, InjectedFault, matches_detail
from scenarios.drill.scoring.truth_resolver import find_ground_truth
from scenarios.records.outcome import EVIDENCE_MAX
from scenarios.spec.alerts import Alert
from scenarios.spec.drill import DrillSpec, ImpactUnit
from scenarios.spec.evidence import DetailQuestion, EvidenceRule
from scenarios.spec.faults import Fault
from tests.scenarios.run_dirs import write_lines
from tests.scenarios.synthetic_runs import judged, run_dir

SLUG = "stale-lock-holder"
SPEC = load_incident(SLUG).spec
S = 1_000_000_000


def charge(order, caller, at_s):
    return {"kind": "charged", "order": order, "caller": caller, "token": 1, "request": 1, "mono_ns": at_s * S}


def event(name, at_s, **fields):
    return {"event": name, "mono_ns": at_s * S, **fields}


def fault_line(step, phase, at_s, **fields):
    return {"step": step, "phase": phase, "do": "pause", "target": "w1", "mono_ns": int(at_s * S), **fields}


PAUSE = [fault_line(0, "landed", 4.5, who=["w1"]), fault_line(0, "ended", 7.5)]
# Order a is charged three times, b twice and c once.
LEDGER = [
    charge("a", "w2", 5),
    charge("b", "w2", 6),
    charge("c", "w2", 7),
    charge("b", "w1", 8),
    charge("a", "w1", 9),
    charge("a", "w1", 10),
]
W1_TRACE = [
    event("lock.acquired", 1, order="a"),
    event("lock.acquired", 3, order="b"),
    event("lock.acquired", 4, order="c"),
    event("pay.before_charge", 4, order="c"),  # a failpoint, which the trainee does not see
    event("lock.lost", 8, order="b"),
    event("lock.lost", 9, order="a"),
]
W2_TRACE = [event("lock.acquired", 5, order="a"), event("lock.acquired", 6, order="c", peers=["w1", "kv2"])]


def write_run(root: Path, ledger=LEDGER, faults=PAUSE):
    workload = [{"id": order} for order in dict.fromkeys(line["order"] for line in ledger)]
    run_dir(root, SLUG, "broken", {}, workload, ledger_payd=ledger, trace_w1=W1_TRACE, trace_w2=W2_TRACE, faults=faults)
    phases = [("servers", 1), ("running", 2), ("ending", 20)]
    write_lines(root / "phases.jsonl", [{"phase": phase, "mono_ns": at_s * S, "done": True} for phase, at_s in phases])
    return judged(root)


@pytest.fixture(scope="module")
def outcome(tmp_path_factory):
    return write_run(tmp_path_factory.mktemp("run"))


def resolve(outcome, **drill) -> GroundTruth:
    return find_ground_truth(replace(SPEC, drill=DrillSpec(**drill)), outcome)


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, {"trace/w1": (1, 2, 3), "trace/w2": (1, 2)}),
        ({"subject_field": "order"}, {"trace/w1": (1, 2), "trace/w2": (1,)}),
        ({"faulted_process_field": "process"}, {"trace/w1": (1, 2, 3)}),
        ({"faulted_process_field": "peers"}, {"trace/w2": (2,)}),
        ({"only_cited": True}, {}),
        ({"when": "workload"}, {"trace/w1": (2, 3), "trace/w2": (1, 2)}),
        ({"when": "before_fault"}, {"trace/w1": (1, 2, 3)}),
        ({"when": "after_fault"}, {"trace/w2": (1, 2)}),
        ({"first": 1, "last": 1}, {"trace/w1": (1,), "trace/w2": (2,)}),
        ({"last": 1, "per_field": "process"}, {"trace/w1": (3,), "trace/w2": (2,)}),
        ({"source": "ledger:charged", "when": "during_fault"}, {"ledger/payd": (1, 2, 3)}),
        ({"source": "ledger:charged where caller = w2", "only_cited": True}, {"ledger/payd": (1, 2)}),
        ({"source": "trace:pay.before_charge"}, {}),
        ({"source": "", "gap_process": "faulted"}, {"trace/w1": (3, 5)}),
        ({"source": "", "gap_process": "w1"}, {"trace/w1": (3, 5)}),
    ],
    ids=str,
)
def test_evidence_rule_selects_visible_lines(outcome, keys, expected):
    rule = EvidenceRule(**{"source": "trace:lock.acquired", **keys})
    assert resolve(outcome, evidence_rules=(rule,), accepts_cited_records=False).evidence == expected


def test_evidence_includes_cited_lines_and_an_example_of_each_rule(outcome):
    truth = resolve(outcome, evidence_rules=(EvidenceRule(source="trace:lock.lost", shows="the lock is gone"),))
    assert truth.evidence == {"ledger/payd": (1, 2, 4, 5, 6), "trace/w1": (5, 6)}
    assert truth.examples == (EvidenceExample("trace/w1", 5, "the lock is gone"),)


def test_default_evidence_adds_lines_around_faults_and_about_violating_subjects(outcome):
    truth = resolve(outcome, evidence_logs=("trace/w2",))
    assert truth.evidence == {"ledger/payd": (1, 2, 4, 5, 6), "trace/w1": (3, 5), "trace/w2": (1,)}


def test_default_evidence_falls_back_to_alert_records_if_the_oracle_cites_none(outcome):
    uncited = tuple(replace(violation, records=("truth.json",)) for violation in outcome.violations.evidence)
    outcome = replace(outcome, violations=replace(outcome.violations, evidence=uncited))
    alert = Alert(name="Locks", expression="count trace/w2:lock.acquired", when="> 0")
    assert resolve(outcome, alert_rules=(alert,)).evidence["trace/w2"] == (1, 2)


def test_violations_beyond_the_stored_sample_count(tmp_path):
    orders = [f"order-{number}" for number in range(EVIDENCE_MAX + 10)]
    outcome = write_run(tmp_path, [charge(order, caller, 5) for order in orders for caller in ("w2", "w1")])
    truth = resolve(outcome, impact=ImpactUnit(one="order", many="orders"), detail=DetailQuestion(question="?"))
    assert len(outcome.violations.evidence) == EVIDENCE_MAX
    assert (truth.impact, len(truth.evidence["ledger/payd"]), truth.details) == (60, 120, tuple(orders))


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, {"a", "b"}),
        ({"rule": "missed_charge"}, set()),
        ({"answer_kind": "faulted"}, {"w1"}),
        ({"answer_kind": "release"}, set()),
        ({"source": "trace:lock.lost"}, {"w1"}),
        ({"source": "trace:lock.lost", "field": "order", "first": 1}, {"b"}),
        ({"source": "trace:lock.acquired", "field": "peers"}, {"w1", "kv2", "n2"}),
    ],
    ids=lambda value: str(sorted(value) if isinstance(value, set) else value),
)
def test_detail_answers(outcome, keys, expected):
    assert set(resolve(outcome, detail=DetailQuestion(question="?", **keys)).details) == expected


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, 3),
        ({"distinct": True}, 2),
        ({"rule": "missed_charge"}, 0),
        ({"oracle_metric": "charges"}, 6),
        ({"oracle_metric": "unknown"}, None),
        ({"expression": "count trace:lock.acquired"}, 5),
    ],
    ids=str,
)
def test_impact_count(outcome, keys, expected):
    assert resolve(outcome, impact=ImpactUnit(one="order", many="orders", **keys)).impact == expected


def test_healthy_run_has_no_evidence_and_no_impact(tmp_path):
    assert find_ground_truth(SPEC, write_run(tmp_path, LEDGER[:3], faults=[])) == GroundTruth(impact=0)


def test_failed_or_damaged_run_has_no_ground_truth(tmp_path):
    outcome = write_run(tmp_path)
    assert find_ground_truth(SPEC, replace(outcome, verdict="ERROR")) == GroundTruth()
    (tmp_path / "faults.jsonl").write_text("{")
    assert find_ground_truth(SPEC, outcome) == GroundTruth()


def test_faults_are_described_in_order_with_repeats_merged(tmp_path):
    faults = (
        Fault(type="partition", target="w1 w2 | payd"),
        Fault(type="pause", target="w1", duration_ms="ttl_ms * 2.5"),
        Fault(type="kill", target="kv.leader", duration_ms=700),
        Fault(type="kill", target="kv.leader", duration_ms=700),
        Fault(type="drop_response", target="w2 > fraud"),
        Fault(type="drop_response", target="w1 > fraud"),
    )
    log = [
        fault_line(0, "landed", 0.5),  # before the batch's first phase
        fault_line(4, "landed", 2),
        fault_line(5, "landed", 2),  # affects no response
        fault_line(4, "hit", 3),
        fault_line(1, "landed", 4, who=["w1"]),
        fault_line(-1, "landed", 5, who=["w2"]),  # manual
        fault_line(1, "ended", 6.5),
        fault_line(2, "landed", 7, who=["kv2"]),
        fault_line(2, "ended", 7.7),
        fault_line(3, "landed", 9, who=["kv2"]),
        fault_line(3, "ended", 9.7),
        fault_line(0, "ended", 21),
    ]
    spec = replace(SPEC, faults=faults, drill=DrillSpec(detail=DetailQuestion(question="?", answer_kind="link")))
    truth = find_ground_truth(spec, write_run(tmp_path, faults=log))
    assert truth.faults == (
        InjectedFault(0.0, "network partition between {w1, w2} and payd until the end of the batch"),
        InjectedFault(1.0, "1 response lost for requests from w2 to fraud"),
        InjectedFault(3.0, "w1 paused for 2.5 s"),
        InjectedFault(6.0, "kv2 crashed (SIGKILL), down for 700 ms (2 times within 2 s)"),
    )
    assert truth.details == ("payd | w1", "payd | w2", "w2 > fraud")


def test_fault_that_ends_early_is_described_with_its_real_duration(tmp_path):
    spec = replace(SPEC, faults=(Fault(type="pause", target="w1", duration_ms=8_000),), drill=DrillSpec())
    log = [fault_line(0, "landed", 4, who=["w1"]), fault_line(0, "ended", 10.9)]
    truth = find_ground_truth(spec, write_run(tmp_path, faults=log))
    assert truth.faults == (InjectedFault(3.0, "w1 paused for 6.9 s"),)


@pytest.mark.parametrize(
    ("answer", "details", "expected"),
    [
        ("Worker W1.", ["w1"], True),
        ("1003", ["order-1003"], True),
        ("purchase p-7", ["p-07"], True),
        ("s2 and s3", ["s2", "s3"], True),
        ("db2 to db1", ["db1 | db2"], True),
        ("IP 198.18.4.1", ["198.18.4.1"], True),
        ("the relay", ["relay"], True),
        ("w1 sent them after its pause", ["w1"], True),
        ("w1 (paused for 2.5 s in batch 4)", ["w1"], True),
        ("worker 1", ["w1"], True),
        ("kv 4", ["kv4", "n4"], True),
        ("nodes n1, n2 and n3", ["n1 n2 n3"], True),
        ("I think it's mallory", ["mallory"], True),
        ("worker 2", ["w1"], False),
        ("n2 is not responding", ["n2"], True),
        ("w1 or w2", ["w1"], False),
        ("not w1", ["w1"], False),
        ("alice, mallory", ["mallory"], False),
        ("order 1003 and 1004", ["order-1003"], False),
        ("198.18.1.4", ["198.18.4.1"], False),
        ("w1 w2", ["w1"], False),
        ("w11", ["w1"], False),
        ("db1", ["db1 | db2"], False),
        ("order", ["order-1003"], False),
        ("eu-63", ["shared-63"], False),
        ("", ["w1"], False),
        ("w1", [], False),
    ],
)
def test_detail_matching(answer, details, expected):
    assert matches_detail(answer, details) is expected


def test_answer_may_repeat_the_words_of_the_question():
    assert matches_detail("the reports pool was exhausted", ["reports"], "Which pool was exhausted?")
    assert not matches_detail("the reports pool was exhausted", ["reports"])


def test_example_of_a_gap_is_the_line_that_ends_it(outcome):
    rule = EvidenceRule(gap_process="w1", shows="w1 resumes")
    assert resolve(outcome, evidence_rules=(rule,)).examples == (EvidenceExample("trace/w1", 5, "w1 resumes"),)


def test_run_without_violations_has_the_impact_that_its_expression_counts(tmp_path):
    unit = ImpactUnit(one="charge", many="charges", expression="count ledger/payd:charged")
    assert resolve(write_run(tmp_path, LEDGER[:3], faults=[]), impact=unit).impact == 3
