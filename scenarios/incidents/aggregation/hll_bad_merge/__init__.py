"""Incident 20: merging incompatible HyperLogLog sketches from ten shards gives a wrong user count."""
