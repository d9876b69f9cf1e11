"""Turns `--engine` and `--jobs` into the engine of a sweep."""

from cluster.processes.limits import check_limits
from cluster.sim.sweep.engines import Engine, process_pool_engine, serial_engine
lazy from cluster.sim.sweep.dask_engine import cluster_engine


def create_engine(address: str, jobs: int) -> Engine:
    """Return the engine that distributes the runs: Dask if `address` is set, else this process or a process pool."""
    if address:
        return cluster_engine(address)
    if jobs == 1:
        return serial_engine
    check_limits(f"--jobs {jobs}", files=16 + 2 * jobs, processes=4 + 2 * jobs)  # two pipes and two threads for each
    return process_pool_engine(jobs)
