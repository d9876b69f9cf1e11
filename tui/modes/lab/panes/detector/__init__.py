"""The panes of the Phi screen, which plots one observer's failure detector for one peer.

A *silence* is the time between two heartbeats. An *outage* is a period in which a node was paused, down or unreachable.
Of the four detectors in the chart, only the *active* one can mark the peer down.
"""
