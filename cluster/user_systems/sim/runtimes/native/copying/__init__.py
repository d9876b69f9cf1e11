"""Copies an idle node of the native runtime, as often as needed and without any privilege.

A fork copies a process's private memory, but shares its open files and its shared memory. So a `NodeImage` keeps a
*template* of each process: a fork that has given up all of those, and only forks again. `open_files` and `mappings`
record what it has given up, and build an equal set for each copy. `remote` makes the system calls in the processes.

Invariants:
- The original node continues exactly as if it had not been copied.
- Whatever cannot be copied faithfully raises `CopyFailed`.
"""
