"""Pure checkers: linearizability of client histories, durability of acknowledged writes, and Raft invariants.

`linearizability` checks a history while it is recorded, `history_checker` checks a complete one, `witness` minimizes a
violation, `formats` parses history files, and `invariants` monitors node telemetry.

The terms are those of Jepsen, Knossos and Porcupine. A *history* is a sequence of invocations and completions. An
operation completes as `ok`, `fail` (no effect) or `info` (*indeterminate*: it may take effect at any later time, or
never). A *position* is an index in the history. A read *observes* the value that it returns, and a compare-and-set
(CAS) the value that it expects. A *mutation* is a write, CAS or append.

A *model* defines which operations a key supports. The *state* of a key is its current value, or None if it is
*absent*. The *culprit* is the operation that cannot be linearized. In code, `f` is an operation's function (read,
write, cas or append), as in Jepsen.
"""
