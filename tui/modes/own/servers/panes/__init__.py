"""The panes for real servers, such as etcd, that replace those for user-supplied nodes."""
