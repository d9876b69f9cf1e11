"""The panes of the Gossip screen: rumor spread, liveness, lag and membership."""
