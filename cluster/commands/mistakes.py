"""What each known mistake of the protocols does, and how to see it in a running lab.

Law 1: every mistake that can be made is here, and every line to see one by is a line of the operators' grammar.
"""

from __future__ import annotations

import msgspec


class Mistake(msgspec.Struct, frozen=True):
    """`does`: in words. `shown_by`: commands after which the judges turn red; none: only the simulator finds it soon."""

    does: str
    shown_by: tuple[str, ...] = ()


_CUT_OFF_LEADER = ("partition leader,followers.1 | rest for 3s",)
MISTAKES = {
    "ack_before_fsync": Mistake("acknowledges writes before fsync", ("disk all hang", "crash all", "heal")),
    "append_without_prev_check": Mistake(
        "appends entries without checking the previous index and term",
        ("reorder all 50%", "every 1s partition leader | rest for 500ms"),
    ),
    "apply_before_commit": Mistake("applies and acknowledges entries before they are committed", _CUT_OFF_LEADER),
    "check_quorum": Mistake("disables check-quorum: a leader without a quorum does not step down", _CUT_OFF_LEADER),
    "commit_old_terms_by_counting": Mistake(
        "commits entries of earlier terms by counting replicas (Figure 8 of the Raft paper)"
    ),
    "credit_acks_to_wrong_follower": Mistake("credits acks to the wrong follower, so entries commit without a quorum"),
    "forget_vote_on_restart": Mistake(
        "forgets its vote on restart, so it can vote twice in one term", ("every 1s crash any 200ms",)
    ),
    "lease_outlives_election": Mistake("keeps a lease past the next election, so a deposed leader serves stale reads"),
    "overlapping_changes": Mistake("allows concurrent membership changes, so two quorums can be disjoint"),
    "pre_vote": Mistake(
        "disables pre-vote: a node rejoining after a partition deposes a healthy leader",
        ("isolate followers.1 for 3s",),
    ),
    "retry_without_session": Mistake("retries without a client session, so a write can be applied twice"),
    "serve_reads_locally": Mistake("serves reads without confirming leadership, so they can be stale"),
}
