"""Turns the command line into a marker expression for pytest's `-m`. `pyproject.toml` describes the markers."""

import pytest

DEFAULT = "smoke or not (exhaustive or processes or slow)"
EXHAUSTIVE = "not slow"
SLOW = "slow"
PREFLIGHT = "preflight"
ALL = ""


def choose_markers(config: pytest.Config) -> str:
    """Return the expression that selects this run's tests."""
    if expression := config.getoption("-m"):
        return expression
    if config.getoption("--shard"):
        return SLOW
    if config.getoption("--all") or config.getoption("--third"):
        return ALL
    if any("::" in argument for argument in config.args):
        return ALL  # a test that is named by its id runs even if it is slow
    if config.getoption("--exhaustive") or config.args_source is pytest.Config.ArgsSource.ARGS:
        return EXHAUSTIVE
    return DEFAULT


def is_default_run(config: pytest.Config) -> bool:
    return choose_markers(config) == DEFAULT
