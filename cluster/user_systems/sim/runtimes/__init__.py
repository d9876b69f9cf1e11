"""Runs one program in virtual time. A *runtime* is the means: a shim for its language, or trapped system calls.

`process.NodeProcess` gives a program its turns. It leaves the real process to `pipes`, the parsing of its output to
`reader`, and all that depends on the language to a `base.Runtime`.

To add a runtime, subclass `Runtime` as `go` does, and recognize its command line in `choice.resolve_runtime`.
"""
