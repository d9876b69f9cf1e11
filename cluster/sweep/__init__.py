"""Seed sweeps: many simulations in parallel, on local cores or on a Dask cluster."""
