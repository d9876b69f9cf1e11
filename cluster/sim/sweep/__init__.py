"""Seed sweeps: many simulations in parallel, on local cores or on a Dask cluster.

A *sweep* runs one simulation for each seed in a range. It passes *chunks* of a few consecutive seeds to an *engine*, a
function that runs them and yields their outcomes.
"""
