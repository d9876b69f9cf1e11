"""A deterministic, single-threaded simulator that runs a cluster in virtual time from one seed.

`run.run(setup)` runs one seed and returns its `Outcome`. `repros.shrink` minimizes a failing run.

Terms:
- *Setup*: all inputs of a run, including the seed (`setup.Setup`).
- *World*: the simulated cluster, with its virtual clock (`world.World`). A *step* runs one scheduled callback.
- *Host*: the simulated machine of one node. Its *replica* is the node's protocol state machine.
- *Monitor*: the checker of one invariant (see `cluster.check`).
- *Repro*: a file from which a run can be reproduced (see `repros`).

Invariants:
- The same setup gives every node the same inputs at the same times, on any machine and with any Python hash seed.
- The replica, the write-ahead log format, the fault plan and the monitors are the code that a live lab runs. Only the
  clock, the network, the disks and the clients are simulated.
- Each source of randomness has its own stream, so removing one fault does not change the random choices of the other
  sources.
"""
