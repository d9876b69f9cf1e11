"""Selects the tests of a run by tier.

| Tier         | Runs                                                                        |
|--------------|-----------------------------------------------------------------------------|
| unmarked     | always                                                                      |
| `exhaustive` | with `--exhaustive`, `--third`, `--all` or `-m`, or when paths are given    |
| `slow`       | with `--all` or `-m`, when its id is given, or when `--third` selects it    |

On a parametrized test, `exhaustive(keep=2)` or `slow(keep=2)` applies to all but the first two cases.

`--third` selects the slow tests of a third of the incidents. Together with `--all`, it leaves out only the slow tests
of the other incidents. CI uses `--exhaustive`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import pytest

from tests import thirds


class Selection(NamedTuple):
    """The tiers that the command line asks for.

    Attributes:
        incidents: Whether `--third` selects each incident, by slug. Empty without `--third`.
        test_ids: The test ids on the command line.
    """

    exhaustive: bool
    slow: bool
    incidents: Mapping[str, bool]
    test_ids: tuple[str, ...]

    @classmethod
    def from_config(cls, config: pytest.Config) -> Selection:
        slow = bool(config.getoption("--all") or config.getoption("-m"))
        third = config.getoption("--third")
        paths_given = config.args_source is pytest.Config.ArgsSource.ARGS
        return cls(
            exhaustive=slow or paths_given or third is not None or config.getoption("--exhaustive"),
            slow=slow,
            incidents=thirds.select_incidents(third),
            test_ids=tuple(argument for argument in config.args if "::" in argument),
        )

    def includes(self, item: pytest.Item, case_index: int = 0) -> bool:
        """Return whether to run `item`, which has this index among the cases of its test function."""
        if item.nodeid.startswith(self.test_ids):
            return True
        marks = {mark.name for mark in item.iter_markers() if case_index >= mark.kwargs.get("keep", 0)}
        if "slow" not in marks:
            return self.exhaustive or "exhaustive" not in marks
        return self.incidents.get(_incident_slug(item), self.slow)


def _incident_slug(item: pytest.Item) -> str:
    """Return the slug of the incident that a test covers, or "" if it covers none."""
    spec = item.callspec.params.get("card") if hasattr(item, "callspec") else None
    return spec.slug if spec is not None else getattr(item.module, "SLUG", "")
