"""Tries every fault at every request of an application, and judges each try as a cell of a table (`faultline app`).

1. The *baseline* is a run without faults. `runs` has what both `simulated` and `real_time` report about a run.
2. `units` joins its requests into *units*: a transaction, or else the requests that a program has sent at once.
3. `plan` makes a *row* of each kind of unit, and a *cell* of each fault that can strike it.
4. `judging` runs each cell on its own, and judges it. A cell has one fault, so it needs no shrinking.
5. `comparison` finds how a failed cell differs from the baseline, and `story` explains the failure by that.
6. `table` groups the failures, and gives the verdict. `sweep` takes all these steps.

`exit_log` and `unseen` explain a baseline that has failed by an exit, or whose requests avoid the proxies.

Invariants:
- A cell passes only if its fault has struck, and the application has worked afterwards.
- A table passes only if all of its cells have passed, and every request that it was asked to try has a row.
- Of the finished cells, only the example of each failure keeps its events.
"""
