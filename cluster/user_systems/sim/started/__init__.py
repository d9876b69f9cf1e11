"""Starts an application once, and runs each further setup in a copy of it, which costs a fraction of a start.

The *snapshot* is the simulator and all programs and files after the first checks, just before the drivers start.

1. `application` starts a new interpreter, the *starter*, because the caller may have threads and so cannot fork.
2. The starter runs the first setup like any other. At the snapshot, it records the programs and their files, and
   forks the *keeper*. It then continues with the original programs, so the first run is a fresh one.
3. For each further setup, the keeper forks a *branch*, which restores the files and the programs, and continues the
   run with that setup's work. A branch that needs a control run asks the keeper for another branch.

Invariants:
- A branch has the trace of a fresh run of its setup. The caller must still confirm that once, for each application.
- Nothing outlives the caller. A guard kills the starter, the keeper and the branches, and all others end with those.
"""
