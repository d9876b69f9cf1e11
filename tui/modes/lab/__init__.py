"""The lab mode: a live or replayed cluster on the Live, Raft, Gossip, Faults and Phi screens."""
