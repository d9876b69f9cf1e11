"""The lab drill's menu hides the nodes, and its ground truth marks only the lines that show the fault."""

import re

import pytest

from scenarios.drill.lab.causes import CAUSES, PARTITION, STALLED_DISK
from scenarios.drill.lab.faults import LabFault
from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.truth import build_ground_truth
from scenarios.drill.model.ground_truth import matches_detail
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.trainee.observations import BatchObservation
from tests.scenarios.drill.lab.seeds import SEED_COUNT

LINES = (
    ObservedLine(0, "trace/n3", "peer suspected: n1 suspected", number=1, kind="SUSPECT"),
    ObservedLine(0, "trace/n3", "peer suspected: n4 suspected", number=2, kind="SUSPECT"),
    ObservedLine(0, "trace/n1", "disk latency ms=900", number=1, kind="disk latency ms", value=900),
    ObservedLine(0, "trace/n1", "disk latency ms=2", number=2, kind="disk latency ms", value=2),
    ObservedLine(0, "trace/n4", "follower", number=1, kind="status"),
)


@pytest.mark.parametrize(("kind", "expected"), [(PARTITION, {"trace/n3": (1,)}), (STALLED_DISK, {"trace/n1": (1,)})])
def test_evidence_depends_on_the_fault(kind: str, expected: dict[str, tuple[int, ...]]) -> None:
    assert build_ground_truth(LabFault(kind, ("n1",)), BatchObservation(lines=LINES), 10, None).evidence == expected


def test_detail_needs_every_affected_node_and_no_other() -> None:
    details = build_ground_truth(LabFault(PARTITION, ("n1", "n4")), BatchObservation(), 10, None).details
    answers = ("N4 and n1", "n1", "n1 n2 n3 n4 n5")
    assert [matches_detail(answer, details) for answer in answers] == [True, False, False]


def test_menu_above_level_1_is_the_same_for_every_fault_and_names_no_node() -> None:
    (menu,) = {frozenset(plan_lab_drill(seed, level).choice_texts) for seed in SEED_COUNT.values() for level in (2, 3)}
    assert not any(re.search(r"n[0-9]", text) for text in menu)


def test_causes_are_similar_in_length() -> None:
    lengths = [len(cause.text) for cause in CAUSES]
    assert max(lengths) <= 1.2 * min(lengths)
