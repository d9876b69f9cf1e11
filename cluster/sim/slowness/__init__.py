"""The debugger's `why slow` command, which splits the latency of one real write of a simulated run.

A *period* is a time in which the faults, the zones, the settings and the leader stay the same. The explained write is
the median one of a zone in a period. Its *critical path* is the series of *parts* that its response had to wait for,
such as the trip to the leader or a follower's disk write. The leader's own disk works beside replication, so it is a
part only if it completed the quorum.

Data flows through the modules in this order: `periods`, `critical_path` (with `delays`), `shares`, `explanation` (which
builds an `answer`), and then `sentence` and `drawing`.

Invariant: each part begins when the one before it ends, so the parts add up to the write's latency exactly.
"""
