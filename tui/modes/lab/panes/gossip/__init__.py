"""The panes of the Gossip screen: rumor spread, liveness, lag and membership.

A node is *informed* once gossip has brought it a rumor. A *round* is one gossip interval, counted from the start of the
rumor.
"""
