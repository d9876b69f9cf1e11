"""Checks and debugs a Raft from its *log*: any output that has state lines, such as that of `go test`.

`files` recognizes a log, `framing` restores the lines that were printed, and `reading` passes them to the checks.
`checking` builds the report, and each test's `journal` keeps what its story needs. `mistakes` looks for wrong reports,
`liveness` explains a failure without a violation, and `debugging` turns one test into a run for the debugger.

The checks use a line's number as its time, so a violation cites lines.
"""
