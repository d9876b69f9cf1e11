"""The debugger's `what if` command, which finds out what one change does to a simulated run.

A *question* names the change, such as a shorter pause. The run *forks* shortly before the change. From there, both
*sides*, the original and the changed one, are *rerun* with several seeds. The two reruns of one seed are a *pair*, and
differ only by the change. An *observation* holds what happened in one run, and a *measure* is one number about it, such
as the number of elections. A difference in a measure is an *effect* only if chance does not explain it.

Most questions change the past of a fault. A *forecast*, such as another leader or a new fault, begins at the current
step instead.

Data flows through the modules in this order: `menu`, `question` (with `period`), `reruns` (with `observation` and
`zone_writes`), `measures`, `real_run`, `pair`, `sentence` and `notes`, `answer`, and then `table` and `chart`.

Invariant: a rerun differs from the debugged run only in its overrides and in continuing after a violation. Any rerun
can therefore become a branch.
"""
