"""Scuttlebutt anti-entropy gossip (van Renesse et al. 2008), following Cassandra and chitchat. Start with `machine`."""
