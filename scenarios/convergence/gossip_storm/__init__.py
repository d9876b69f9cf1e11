"""Incident 24: during a rolling restart, gossip spreads slot moves too slowly and clients keep being redirected."""
