"""The panes of the Raft screen: logs and replication progress."""
