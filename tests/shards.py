"""Divides the slow tests into shards that take about equally long, for `--shard`.

Invariant: the division depends only on the collected tests, so separate machines agree on it.
"""

import argparse
import datetime as dt
import re
from collections.abc import Iterable
from typing import NamedTuple

import pytest

from scenarios.catalog import load_incident, load_specs
from tests.groups import classify

# Runs per incident besides its metamorphic cases: both variants, no faults, no workload, and one with an extra fault.
RUNS = 5
_CONCURRENT_RUNS = 3  # fixed, so that the shards are the same on every machine


class Shard(NamedTuple):
    number: int  # from 0
    total: int

    @classmethod
    def parse(cls, text: str) -> Shard:
        match = re.fullmatch(r"(\d+)/(\d+)", text)
        if match is None or int(match[1]) >= int(match[2]):
            raise argparse.ArgumentTypeError(f"{text!r} is not a shard; use K/N with K from 0 to N-1, such as 0/12")
        return cls(int(match[1]), int(match[2]))

    @classmethod
    def parse_third(cls, text: str) -> Shard:
        if text == "today":
            return cls(dt.date.today().toordinal() % 3, 3)  # noqa: DTZ011 - any time zone will do
        return cls.parse(f"{text}/3")

    def select(self, slow_tests: Iterable[pytest.Item]) -> set[str]:
        """Return the ids of this shard's tests."""
        units = {item.nodeid: _find_unit(item) for item in slow_tests}
        shards = assign_incidents(self.total)
        # The cases of one function cost about the same, so taking turns in sorted order balances the shards.
        others = sorted(set(units.values()) - shards.keys())
        shards |= {unit: index % self.total for index, unit in enumerate(others)}
        return {test for test, unit in units.items() if shards[unit] == self.number}


def _find_unit(item: pytest.Item) -> str:
    """Return the test's group if it shares an incident's runs or a module's fixture, and otherwise its own id."""
    scopes = {definitions[-1].scope for definitions in item._fixtureinfo.name2fixturedefs.values()}
    return classify(item).name if "real_runs" in item.fixturenames or "module" in scopes else item.nodeid


def assign_incidents(count: int) -> dict[str, int]:
    """Map each incident's slug to its shard. The longest incident goes first, always into the shortest shard."""
    durations = {card.slug: _duration_s(card.slug) for card in load_specs()}
    totals = [0.0] * count
    shards = {}
    for slug in sorted(durations, key=lambda slug: (-durations[slug], slug)):
        shards[slug] = totals.index(min(totals))
        totals[shards[slug]] += durations[slug]
    return shards


def _duration_s(slug: str) -> float:
    """Estimate the wall time of an incident's slow tests. Runs overlap, unless the incident must run alone."""
    incident = load_incident(slug)
    scenario = incident.spec.scenario
    return (
        scenario.duration_s
        * (RUNS + len(incident.workload_module.METAMORPHIC))
        / (1 if scenario.must_run_alone else _CONCURRENT_RUNS)
    )
