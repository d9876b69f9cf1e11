"""The panes of the Raft screen: logs, leader terms and replication progress."""
