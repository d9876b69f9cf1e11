"""The Gossip screen's picture of a rumor and of the membership, its sentence, and the lag matrix.

A *round* is one gossip interval. A *hop* is one delivery on the rumor's path from its origin.
"""
