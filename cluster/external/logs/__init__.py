"""Checks and debugs a Raft from its *log*: any output that has state lines, such as that of `go test`.

`files` recognizes a log, `checking` reads it test by test, and each test's `journal` keeps what its story needs.
`debugging` turns one test into a run for the debugger.

The checks use a line's number as its time, so a violation cites lines.
"""
