"""The supervisor process, which owns a live lab: its processes, faults, checkers and attached clients.

`cluster.supervisor_main` is the entry point, and `lab` assembles the parts.
"""
