"""Fixtures for the tests of `sim`, `debug` and `check`."""

import math

import pytest


@pytest.fixture(autouse=True)
def _shrinking_starts_no_workers(monkeypatch):
    """Shrink in one process however long it takes. Workers start by the wall clock, and then only add CPU time."""
    monkeypatch.setattr("cluster.user_systems.sim.search.candidates._SERIAL_S", math.inf)
