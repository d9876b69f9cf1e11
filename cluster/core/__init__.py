"""The distributed protocols, as deterministic state machines without I/O.

Node processes and the simulator run this same code. Start with `replica`, which combines the first four packages:

    raft/       leader election, log replication, membership changes and snapshots
    kv/         the etcd-style key-value store that Raft replicates
    gossip/     Scuttlebutt gossip
    detect/     phi accrual failure detection
    ringstore/  a leaderless Cassandra-style store; `ringstore_node` combines it with gossip and failure detection

`effects` defines a replica's inputs and outputs. `policy` defines the *policies*: protocol settings and injected bugs.

Invariants:
- No code in this package uses a clock, socket, disk, logger, global random state or asyncio.
- Time (`now`, in integer microseconds) and the random number generator are passed in as arguments.
- A state machine takes one *input* at a time and returns *effects*, such as sends and disk writes. The *runtime* that
  drives it (a node process or the simulator) performs them in order.

Citations: a bare "§5.2" refers to the Raft paper (Ongaro & Ousterhout 2014), "thesis §9.6" to Ongaro's thesis (2014).
"""
