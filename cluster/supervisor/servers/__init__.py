"""The parts of the supervisor that run a server file. They extend those for message nodes, in `own`."""
