"""Membership and failure detection incidents in a Cassandra-style store: GC pauses, restarts and partitions."""
