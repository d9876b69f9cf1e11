"""Debugs a repro by running it again: with a change (`program`), or up to a stop in pdb, Node.js or gdb."""
