"""Causal analysis of a traced run: the debugger's commands, `why` answers, diagrams and exports. Performs no I/O.

A trace is a sequence of numbered steps. Its main record is the `Turn`: one node handling one input (a message, a timer,
a disk completion or a request), with the state changes, messages and writes that resulted.

Invariant: an answer contains only recorded causes, each with a step that the debugger can go to. Nothing is guessed.
"""
