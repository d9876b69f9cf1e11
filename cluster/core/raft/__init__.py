"""The Raft consensus algorithm (Ongaro & Ousterhout 2014), with extensions from Ongaro's thesis (2014).

As in etcd's raft package, `machine.Raft.step` takes one input and returns a `ready.Ready` that lists the work to do.
All mutable state is in `state.RaftState`. The protocol rules are functions that take this state as `state`:

    terms                        the term checks that precede message handling
    election                     PreVote and leader election
    replication                  AppendEntries, commitment and leadership transfer
    read_index, lease            linearizable reads
    membership, reconfiguration  cluster membership changes
    snapshots, snapshot_sender   log compaction and InstallSnapshot

A *configuration* is a cluster membership, stored as a log entry. It lists the voters and the *learners*, which receive
the log but do not vote. A *broadcast* is a numbered heartbeat to all followers. The *hard state* is the term and vote.

An `assert` states what the node's own bookkeeping guarantees, whatever its peers, its disk or an injected bug do. A
property that those can break raises `InvariantViolation` instead, which is reported as a failed check.

Design choices:
- The leader replicates entries while it writes them to its own disk. Its copy counts towards the quorum only after that
  write is durable.
- PreVote and CheckQuorum are on (thesis §9.6, §6.2). After a node restarts or receives a message from a leader, it
  rejects vote requests for the minimum election timeout. A leadership transfer overrides this rule (thesis §4.2.3).
- A node with a stalled disk does not campaign. A node that resumes from a pause restarts its election timer.
- A follower that rejects AppendEntries reports the conflicting term, so the leader can backtrack by a whole term per
  round trip (§5.3).
- A snapshot is sent in chunks so that it does not delay heartbeats (§7).
- The result of a client's request is `ok`, `fail` (definitely not applied) or `unknown`. Optional client sessions
  deduplicate retries (thesis §6.3).
"""
