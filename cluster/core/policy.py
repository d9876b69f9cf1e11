"""Protocol settings and injected bugs.

Each injected bug is a policy field whose default is the correct behaviour. Protocol code branches on these fields,
never on the name of a scenario. When you add a setting, state which failure it prevents.
"""

import msgspec

from cluster.core.types import APPEND_ENTRIES_MAX, MS, Micros


class RaftPolicy(msgspec.Struct, frozen=True, kw_only=True):
    """Raft timeouts, limits, optional extensions and injected bugs."""

    heartbeat_us: Micros = 50 * MS
    # Election timeouts are sampled from [min, max). The randomization prevents repeated split votes (§5.2, §9.3).
    election_min_us: Micros = 150 * MS
    election_max_us: Micros = 300 * MS
    # The election timeout of a node that is still in term 0; 0 uses the normal random timeout. It can be short, because
    # there is no leader to disrupt yet. Giving each voter a different value avoids a split vote.
    first_election_us: Micros = 0
    # If False, only the `timeout` command starts an election, so that no other candidate interferes with a staged one.
    election_timers: bool = True
    # A leader steps down when a disk write has been pending for this long. Otherwise its heartbeats would prevent an
    # election although it cannot persist anything.
    storage_stall_us: Micros = 600 * MS
    # A leader aborts a leadership transfer after this long and accepts proposals again (thesis §3.10).
    transfer_timeout_us: Micros = 300 * MS
    # Maximum number of unacknowledged AppendEntries messages per follower.
    inflight_max: int = 64
    # Maximum number of entries per AppendEntries message. With 1, a follower can get an old entry without the new
    # leader's no-op, as in figure 8.
    batch_max: int = APPEND_ENTRIES_MAX

    # Minimum number of entries between snapshots. Without snapshots, log size and restart time are unbounded (§7).
    snapshot_every: int = 10_000
    # Entries kept in the log although a snapshot covers them, so that a slightly lagging follower needs no snapshot.
    snapshot_trailing: int = 2_000

    # PreVote and CheckQuorum (thesis §9.6, §6.2). Without them, a node that rejoins deposes a healthy leader.
    pre_vote: bool = True
    check_quorum: bool = True

    # Injected bugs, each with its consequence. All are False in a correct cluster.
    forget_vote_on_restart: bool = False  # a node votes twice in one term, which allows two leaders
    ack_before_fsync: bool = False  # a power failure loses acknowledged writes
    commit_old_terms_by_counting: bool = False  # a committed entry is overwritten (figure 8)
    serve_reads_locally: bool = False  # reads skip ReadIndex, and are stale after a partition or a pause
    append_without_prev_check: bool = False  # logs diverge when messages are reordered
    credit_acks_to_wrong_follower: bool = False  # an entry commits without being on a majority
    apply_before_commit: bool = False  # an acknowledged entry is later truncated
    lease_outlives_election: bool = False  # a deposed leader serves stale lease reads
    overlapping_changes: bool = False  # concurrent single-step changes allow disjoint majorities and two leaders


# The simulator identifies a run by a hash of its inputs, which can include a `GossipPolicy` and a `DetectPolicy`. Both
# use `omit_defaults`, so that adding a field does not change the hashes of saved runs.
class GossipPolicy(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Gossip interval, fanout, message size, protocol variants and injected bugs."""

    interval_us: Micros = 100 * MS
    fanout: int = 3
    # Maximum bytes of state updates per message. The stalest state is sent first; the rest waits for a later round.
    mtu_bytes: int = 8_192
    tombstone_grace_us: Micros = 60_000 * MS  # how long a deleted key's tombstone is kept
    # Increment the heartbeat in every round. Only failure detectors need it; it makes every exchange larger.
    heartbeats: bool = True
    # Push-pull gossip: the receiver replies with its own updates. False selects push-only gossip.
    pull: bool = True
    # Injected bug: send the state of this many random nodes instead of the state that the receiver lacks. The larger
    # the cluster, the more of each message is redundant. 0 disables the bug.
    random_entries: int = 0
    # Test load: every N rounds, the node sets or deletes one key in its own gossip state. 0 disables the load.
    key_workload_rounds: int = 0

    # Injected bugs, each with its consequence. All are False in a correct cluster.
    reuse_generation: bool = False  # peers ignore a restarted node, because its heartbeat and versions start again
    purge_tombstones_early: bool = False  # a peer that missed a deletion keeps the key forever
    count_stale_heartbeats: bool = False  # a crashed node is never suspected, because its peers keep mentioning it


class DetectPolicy(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Failure detector settings (Hayashibara 2004). The defaults are Akka's, scaled to our heartbeat interval.

    `decider` names the algorithm that convicts nodes. The other algorithms run only for comparison.
    """

    decider: str = "akka"  # "akka" | "normal" | "cassandra" | "timeout"
    threshold: float = 8.0  # the suspicion level φ at which a node is convicted (marked down)
    window: int = 1_000  # the number of recent heartbeat intervals from which φ is computed
    std_floor_us: Micros = 30 * MS  # the minimum standard deviation that φ is computed with
    acceptable_pause_us: Micros = 150 * MS  # the silence that is tolerated on top of the mean interval
    first_estimate_us: Micros = 100 * MS  # the heartbeat interval that is assumed before any is measured
    timeout_us: Micros = 1_000 * MS  # the silence after which the "timeout" algorithm convicts a node
    # Convictions are suspended for this long after the node itself was paused (Cassandra's local pause).
    local_pause_us: Micros = 500 * MS
    # Injected bug: count the node's own pause as silence of its peers, so it convicts them when it resumes.
    ignore_local_pause: bool = False


class RingstorePolicy(msgspec.Struct, frozen=True, kw_only=True):
    """Ring store replication, hinted handoff, repair, startup and injected bugs."""

    # Replication factor per data centre. The name "" matches nodes in any data centre.
    factors: tuple[tuple[str, int], ...] = (("", 3),)
    write_timeout_us: Micros = 500 * MS
    read_timeout_us: Micros = 500 * MS
    # Speculative retry: after this delay a read also queries the remaining replicas. Without it, one hung replica
    # would make reads time out.
    speculate_us: Micros = 50 * MS
    hints: str = "memory"  # "memory" (lost when the coordinator restarts) | "durable" | "off"
    hint_window_us: Micros = 10_000 * MS  # no new hints are stored for a replica that has been down for longer
    hint_every_us: Micros = 1_000 * MS  # interval between attempts to replay hints
    # "blocking" | "background" (the reply does not wait for the repair) | "off" (quorum reads are not monotonic)
    read_repair: str = "blocking"
    read_repair_cross_dc: bool = False  # every read also checks a remote data centre in the background
    inconsistency_metric: bool = False  # periodically compare sampled keys with remote replicas and report mismatches
    conflict_notify: bool = True  # report when last-write-wins discards a write that the winning writer had not seen
    # Interval between anti-entropy repairs. 0 disables them, so writes that no hint delivers stay missing.
    repair_every_us: Micros = 10_000 * MS
    repair_on_return: bool = False  # also repair when a replica is marked up again
    # Tombstone lifetime. A replica that was down for longer can resurrect deleted data.
    gc_grace_us: Micros = 60_000 * MS
    # A restarting node tries for this long to reach its seeds (the nodes from which it learns the ring). If none
    # responds, the node exits or keeps waiting, according to `on_no_seed`.
    ring_delay_us: Micros = 3_000 * MS
    on_no_seed: str = "exit"  # "exit" | "wait"
    # A restarting node also contacts the peers that it has saved on disk. If a majority of them are restarting too, it
    # starts without a response from a seed.
    saved_peers: bool = False

    # Injected bugs, each with its consequence. All are False in a correct store.
    removal_on_suspicion: bool = False  # a suspected node is removed, and its acknowledged writes are lost
    removal_without_majority: bool = False  # a node that resumes from a pause removes all other nodes
    ack_before_fsync: bool = False  # a power failure loses acknowledged writes
    coordinator_stamps: bool = False  # a write delayed in a paused coordinator overwrites later writes
    repair_with_new_stamps: bool = False  # repair propagates an old value with a new timestamp
    hint_past_grace: bool = False  # a late hint resurrects deleted data


class ClientPolicy(msgspec.Struct, frozen=True, kw_only=True):
    """Client retry behaviour for writes whose outcome is unknown."""

    # Maximum attempts per write, within its timeout. A client session deduplicates the retries (thesis §6.3).
    attempts: int = 1
    # Injected bug: retry without a session. If only the reply was lost, the write is applied twice: a counter is
    # incremented twice, a successful compare-and-set reports failure, or an overwritten value reappears.
    retry_without_session: bool = False


class Policy(msgspec.Struct, frozen=True, kw_only=True):
    """All protocol settings of a node."""

    raft: RaftPolicy = RaftPolicy()
    gossip: GossipPolicy = GossipPolicy()
    detect: DetectPolicy = DetectPolicy()
    client: ClientPolicy = ClientPolicy()
    ringstore: RingstorePolicy = RingstorePolicy()
    # If two consecutive clock readings are further apart than this, the node assumes that it was paused (SIGSTOP, GC,
    # suspend), and does not count the gap as silence of its peers.
    freeze_gap_us: Micros = 100 * MS
