"""Incident 9: after a full shutdown, the cluster cannot start because its only seed node is still down.

A *seed* is a node that a starting node contacts to join the cluster. A *token range* is one section of the hashed key
space.
"""
