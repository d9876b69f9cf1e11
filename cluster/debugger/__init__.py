"""The debugger: steps through a traced run, searches it, exports it, and answers `why`. Performs no I/O.

Terms:
- *Trace*: the record of a run, as a sequence of steps.
- *Step*: one numbered event of a run, such as a delivery, a timer or the start of a fault.
- *Turn*: one node handling one input, with the resulting state changes, messages and disk writes. A step has at most
  one turn, except that a node that resumes from a pause handles all of its queued inputs in one step. A turn's
  *effects* are the state changes that other nodes can notice.
- *Gap*: a period that is missing from a node's trace.
- *Claim*: one checkable statement about the run. An answer is a list of claims, and each is rendered as one line.
- *Conclusion*: the sentence that opens an answer with the main cause. The claims follow it as evidence.
- *Pattern*: a search expression, such as `role leader`.
- *Branch*: the original simulated run, or a variant in which the user changed something at one step.

Start with `debugger`, which executes the commands. It and the subpackages `traces`, `answers`, `search`, `diagrams` and
`exports` know only messages, losses, timers, faults and causality. Each protocol adds its claims, search patterns and
questions through an `explainer.Explainer`: see `raft`, `gossip` and `detector`. The subpackage `built_in` combines
these three for the built-in cluster, and `user_systems` traces users' nodes and servers.

Invariant: an answer contains only causes that the trace records, each with a step that the debugger can go to.
Users' nodes do not report why they send a message, so their trace records inferred causes (see
`user_systems.explainer`).
"""
