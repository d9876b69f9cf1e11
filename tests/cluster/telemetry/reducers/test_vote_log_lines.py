"""Vote lines in the event log fit an 80-column screen."""

import pytest

from cluster.core.raft.reasons import VoteReason, VoteRule
from cluster.telemetry.events import VoteReported
from cluster.telemetry.fold import fold
from cluster.telemetry.view import ClusterView, NodeView

TEXT_COLUMNS = 54  # what is left of 80 columns after the time, node and kind


def log_text(rule: VoteRule, *, pre: bool) -> str:
    vote = VoteReported(
        "n1", 0, "n2", 3, pre, rule is VoteRule.LOG_UP_TO_DATE, "full reason", VoteReason(rule, "n4", 3)
    )
    return fold(ClusterView(nodes={"n1": NodeView(node="n1")}), vote).log[-1].text


def test_granted_vote_has_no_reason() -> None:
    assert log_text(VoteRule.LOG_UP_TO_DATE, pre=False) == "grants vote for n2 in term 3"


@pytest.mark.parametrize("rule", [rule for rule in VoteRule if rule is not VoteRule.LOG_UP_TO_DATE])
def test_rejected_vote_has_a_short_reason(rule: VoteRule) -> None:
    text = log_text(rule, pre=rule is not VoteRule.ALREADY_VOTED)
    assert text.partition(": ")[2]
    assert len(text) <= TEXT_COLUMNS
