"""Records the clients' operations as the lines of a history, which `cluster.check` reads."""
