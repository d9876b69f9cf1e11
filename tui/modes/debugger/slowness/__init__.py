"""The screen of `why slow`, with the answers from `cluster.sim.slowness`."""
