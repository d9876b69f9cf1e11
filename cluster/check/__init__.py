"""Pure checkers: linearizability of client histories, durability of acknowledged writes, and Raft invariants.

Entry points:
- `live_checker` checks a history while it is recorded, and `history_checker` checks a complete one.
- `formats` parses history files, and `operations` pairs their records into operations.
- `register` has the algorithms for one key, and `register.witness` reduces a violation to a small counterexample.
- `workloads` checks sets, counters, logs, transactions and the other Maelstrom workloads.
- `invariants` monitors node telemetry.

Terms, mostly those of Jepsen, Knossos and Porcupine:
- *History*: a sequence of invocations and completions, called *records*. A *position* is an index in the history.
- *Process*: one sequential client in a history.
- *Outcome*: `ok`, `fail` (no effect) or `info` (*indeterminate*: it may take effect at any later time, or never).
- *Linearization*: a sequential order of the operations that respects real time and explains every result.
- *Observe*: a read observes the value that it returns, and a compare-and-set (CAS) the value that it expects.
- *Mutation*: a write, CAS or append.
- *Model*: the operations that a key supports. A *register* supports read, write and CAS.
- *Absent*: the value (None) of a key that does not exist.
- *Witness*: a few operations that prove a violation. Its *culprit* is the operation that cannot be linearized.
- *EDN*: the Clojure data notation of Jepsen histories.
- `f`: an operation's function ("read", "write", "cas" or "append"), as in Jepsen.
"""
