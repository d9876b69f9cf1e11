"""The leader lease, which allows reads without a quorum round trip (Raft thesis §6.4.1).

After a message from the leader, a follower rejects other candidates for the minimum election timeout (see
`RaftState.leader_lease_reason`). Once a quorum has acknowledged a broadcast, no other leader can be elected for the
minimum election timeout, counted from the broadcast's *send* time.

Invariants:
- The lease is 10% shorter than the minimum election timeout, to allow for clock drift. A larger drift can cause stale
  reads, as the `drift` fault demonstrates.
- The lease is valid only if CheckQuorum is on, because followers otherwise grant votes at any time.
- The lease is valid only after the leader has committed an entry in its own term.
- After sending `TimeoutNow`, a leader has no lease for the rest of its term, because a transfer bypasses leases.
- Without a valid lease, a read falls back to ReadIndex.
"""

from collections import deque

from cluster.core.policy import RaftPolicy
from cluster.core.raft.state import RaftState
from cluster.core.types import Micros


def lease_us(policy: RaftPolicy) -> Micros:
    if policy.lease_outlives_election:  # injected bug
        return 3 * policy.election_max_us
    return policy.election_min_us * 9 // 10


def is_valid(state: RaftState, now: Micros) -> bool:
    """Return whether this leader's lease is valid, so that it may serve reads locally."""
    if state.timeout_now_sent or not state.policy.check_quorum or state.commit < state.noop_index:
        return False
    sent_us = broadcast_time_us(state.broadcast_times, state.quorum_seq())
    return not state.other_voters or (sent_us is not None and now < sent_us + lease_us(state.policy))


def broadcast_time_us(send_times: deque[tuple[int, Micros]], seq: int) -> Micros | None:
    """Return the send time of broadcast `seq`, or None if it is unknown. Drop earlier broadcasts from `send_times`."""
    while send_times and send_times[0][0] < seq:
        send_times.popleft()
    return send_times[0][1] if send_times and send_times[0][0] == seq else None
