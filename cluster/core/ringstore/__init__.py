"""A leaderless replicated store modelled on Dynamo and Cassandra.

Any node can coordinate a request, a token ring determines the replicas of each key, and conflicts are resolved per
column by last-write-wins. Start with `machine`, which dispatches to the read and write coordinators, hinted handoff
(`hints`), anti-entropy (`repair`) and ring changes (`topology`).

Terms:
- *Ring*: the cluster membership. A node's *entry* in it holds its status, location and tokens.
- *Token*: a position on the hash ring. The nodes' tokens divide the ring into *ranges*.
- *Row*: the data of one key, as one *cell* (a timestamped value) per column. Its *digest* is its hash.
- *Leaf*: a bucket of a range's rows, which anti-entropy compares by one hash.
- *Coordinator*: the node that forwards a client's request to the key's replicas.
- *Hint*: a write that a coordinator keeps for a replica that missed it.
- *Seed*: a node from which a starting node learns the ring, in its *shadow round*.
"""
