"""The panes of the Phi screen, which shows one observer's failure detector for one peer.

The `picture` explains the active detector beside a fixed timeout. The `chart` compares all four detectors over time,
and `learning` shows how the limit has changed.

A *silence* is the time between two heartbeats, and a detector's *limit* is the silence at which it suspects the peer.
An *outage* is a period in which a node was paused, down or unreachable.
Of the four detectors in the chart, only the *active* one can mark the peer down.
"""
