"""Scuttlebutt anti-entropy gossip (van Renesse et al. 2008), following Cassandra and chitchat. Start with `machine`.

Each node publishes its own state, and every other node keeps a copy of it. Terms:
- *Generation*, *heartbeat*, *version*: counters in that state. They increase on every restart, in every gossip round,
  and with every change to a key, respectively.
- *Digest*: says how recent a copy is. A *delta* carries the heartbeat and the changes that an older copy lacks.
- *Tombstone*: the marker of a deleted key, which is purged after a grace period.
- *Reset*: a copy that has missed a purged tombstone discards its keys and receives them all again.
- *Rumour*: a key that an operator sets in order to watch it spread.
"""
