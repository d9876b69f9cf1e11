"""Sorts the tests into stages and groups.

A test's *stage* says how much it depends on real time. The tests of a *group* share their set-up: a module's fixtures
or an incident's runs.
"""

from enum import StrEnum
from functools import cache
from typing import NamedTuple

import pytest

from scenarios.catalog import load_specs


class Stage(StrEnum):
    """The stages, in the order in which one worker can run them."""

    PROCESSES = "processes"  # real processes in real time
    ALONE = "alone"  # the same, for tests with that marker and the incidents that set `run_alone`
    DETERMINISTIC = "deterministic"


class Group(NamedTuple):
    stage: Stage
    name: str


def is_real_time(item: pytest.Item) -> bool:
    return item.get_closest_marker("processes") is not None


def classify(item: pytest.Item) -> Group:
    module = item.nodeid.partition("::")[0]
    shares_runs = "real_runs" in item.fixturenames
    if not is_real_time(item):
        return Group(Stage.DETERMINISTIC, module)
    if item.get_closest_marker("alone"):
        return Group(Stage.ALONE, module)
    name = item.nodeid.replace("_", "-")
    for slug, stage in _stage_by_slug().items():
        if slug in name:
            return Group(stage, slug if shares_runs else module)
    return Group(Stage.PROCESSES, module)


@cache
def _stage_by_slug() -> dict[str, Stage]:
    return {spec.slug: Stage.ALONE if spec.scenario.must_run_alone else Stage.PROCESSES for spec in load_specs()}
