"""Incident 24: during a rolling restart, gossip spreads slot moves too slowly and clients keep being redirected.

A *slot* is a shard of the key space. Slots move between nodes in *ranges* of 20. A *slot map* says which node owns each
range, as far as one node or client knows.
"""
