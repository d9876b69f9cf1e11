"""Deterministic simulation of the user's own message nodes or servers, in virtual time.

A *plan* holds the user's options. From it, each seed chooses a *setup*: the explicit operations, faults and network
conditions of one run. The *driver* runs a setup, and gives one node at a time a *turn*. A *finding* is one kind of
failure that a run showed.

Read `setup` and `driver` first. `.importlinter` lists the packages in import order.
"""
