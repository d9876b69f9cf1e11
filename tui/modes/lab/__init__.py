"""The lab mode: a live or replayed cluster on the Live, Raft, Gossip, Faults and Phi screens.

A *side* is a group of nodes that a network partition leaves connected. Without a partition, there is one side.
"""
