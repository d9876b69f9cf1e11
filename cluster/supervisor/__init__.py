"""The supervisor process, which owns a live lab: its processes, faults, checkers and attached clients.

`process` is the entry point, and `lab` assembles the parts.
"""
