"""The protocol bugs that `--break` can inject, with descriptions and, for some, the commands that expose them.

Invariant: every injectable bug is listed, and all of its commands parse.
"""

import msgspec

from cluster.core.gossip.key_workload import KEY_WORKLOAD_ROUNDS


class InjectedBug(msgspec.Struct, frozen=True):
    """An injectable bug.

    Attributes:
        description: What the bug makes a node or client do.
        trigger_commands: Commands that make a checker fail in a live lab. Empty if only the simulator finds the bug
            quickly.
        required_settings: Other settings, with their values, without which the bug has no effect.
    """

    description: str
    trigger_commands: tuple[str, ...] = ()
    required_settings: tuple[tuple[str, str], ...] = ()


# Partitions the leader and one follower from the other nodes. With five voters, the leader is then in the minority.
_ISOLATE_LEADER = ("partition leader,followers.1 | rest for 3s",)
INJECTED_BUGS = {
    "ack_before_fsync": InjectedBug("acknowledges writes before fsync", ("disk all hang", "crash all", "heal")),
    "append_without_prev_check": InjectedBug(
        "appends entries without checking the previous index and term",
        ("reorder all 50%", "every 1s partition leader | rest for 500ms"),
    ),
    "apply_before_commit": InjectedBug("applies and acknowledges entries before they are committed", _ISOLATE_LEADER),
    "check_quorum": InjectedBug("disables check-quorum: a leader without a quorum does not step down", _ISOLATE_LEADER),
    "commit_old_terms_by_counting": InjectedBug(
        "commits entries of earlier terms by counting replicas (Figure 8 of the Raft paper)"
    ),
    "count_stale_heartbeats": InjectedBug(
        "counts an unchanged heartbeat in a gossip digest as a new one, so a crashed node is never suspected",
        ("crash followers.1 for 8s",),
    ),
    "credit_acks_to_wrong_follower": InjectedBug(
        "credits acks to the wrong follower, so entries commit without a quorum"
    ),
    "forget_vote_on_restart": InjectedBug(
        "forgets its vote on restart, so it can vote twice in one term", ("every 1s crash any 200ms",)
    ),
    "ignore_local_pause": InjectedBug(
        "mistakes its own pause for missed heartbeats, so it suspects healthy nodes when it resumes",
        ("every 3s pause followers.1 for 2s",),
    ),
    "lease_outlives_election": InjectedBug(
        "keeps a lease past the next election, so a deposed leader serves stale reads"
    ),
    "overlapping_changes": InjectedBug("allows concurrent membership changes, so two quorums can be disjoint"),
    "pre_vote": InjectedBug(
        "disables pre-vote: a node rejoining after a partition deposes a healthy leader",
        ("isolate followers.1 for 3s",),
    ),
    "purge_tombstones_early": InjectedBug(
        "purges gossip tombstones within five rounds without resetting lagging peers, so they keep deleted keys",
        ("isolate followers.1 for 3s",),
        required_settings=(("key_workload_rounds", str(KEY_WORKLOAD_ROUNDS)),),
    ),
    "retry_without_session": InjectedBug("retries without a client session, so a write can be applied twice"),
    "reuse_generation": InjectedBug(
        "keeps its gossip generation on restart, so peers ignore its heartbeats and keys as stale",
        ("crash followers.1 for 1s",),
    ),
    "serve_reads_locally": InjectedBug("serves reads without confirming leadership, so they can be stale"),
}
