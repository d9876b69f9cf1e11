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
"""
