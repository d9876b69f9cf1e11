"""Checks transactional isolation by finding cycles in a dependency graph, after Elle (Kingsbury & Alvaro, VLDB 2020).

`transactions` parses the history. `list_append` and `rw_register` infer dependencies and add them to a `graph`, in
which `cycles` finds anomalies. If the order of some writes is unknown, `schedule` searches for an execution that proves
the history valid. `checker` combines these steps, and shrinks the history to a witness if there is no such execution.
For the models that are too weak for that search, `atomicity` finds reads of only part of a transaction's writes.

An edge from A to B in the *dependency graph* means that A must precede B. Transaction B depends on A if B overwrote A's
write (`ww`), read A's write (`wr`), or overwrote what A read (`rw`). An rw dependency is also called an
*anti-dependency*. A *version* is the value of a key after one committed write.

Cycles are named as in Adya (1999) and Elle:
- `G0`: only ww dependencies.
- `G1c`: ww and wr dependencies.
- `G-single`: exactly one rw dependency.
- `G-nonadjacent`: several rw dependencies, of which no two are consecutive.
- `G2`: two consecutive rw dependencies.
"""
