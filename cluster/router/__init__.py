"""The router process of `faultline own`, which connects `cluster.maelstrom` to the pipes of user-supplied nodes."""
