"""A live lab of real processes: its supervisor, nodes and workload clients, and a UI's session with it."""
