"""Incident 4: an election timeout below the round-trip time causes endless Raft elections during a network flap."""
