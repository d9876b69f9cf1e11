"""Selects the tests of a run by tier.

| Tier         | Runs                                                                        |
|--------------|-----------------------------------------------------------------------------|
| default      | always                                                                      |
| `exhaustive` | with `--exhaustive`, `--third`, `--all` or `-m`, or when paths are given    |
| `slow`       | with `--all` or `-m`, when its id is given, or when `--third` selects it    |

A test is `exhaustive` if it has that mark, if it depends on real time, or if `tiers.toml` lists it or its file. The
exceptions are the end-to-end tests that `tiers.toml` names. The default run does not even import the listed files.

On a parametrized test, `exhaustive(keep=2)` or `slow(keep=2)` applies to all but the first two cases.

`--third` selects the slow tests of a third of the incidents. Together with `--all`, it leaves out only the slow tests
of the other incidents. CI uses `--exhaustive`.

`--shard K/N` runs only slow tests: one of N disjoint parts. The weekly job runs every part.
"""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import pytest

from tests import shards
from tests.groups import is_real_time

ROOT = Path(__file__).parents[1]
_LISTS = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
END_TO_END = frozenset(_LISTS["default_end_to_end"])
EXHAUSTIVE_FILES = frozenset(_LISTS["exhaustive_files"])
EXHAUSTIVE_FUNCTIONS = frozenset(_LISTS["exhaustive_functions"])
UNCOLLECTED_PATHS = {ROOT / name for name in EXHAUSTIVE_FILES - {test.partition("::")[0] for test in END_TO_END}}


def is_default_run(config: pytest.Config) -> bool:
    paths_given = config.args_source is pytest.Config.ArgsSource.ARGS
    return not paths_given and not any(map(config.getoption, ["--exhaustive", "--third", "--shard", "--all", "-m"]))


def list_test_files(config: pytest.Config) -> list[str]:
    """Return the files that a run without paths imports, relative to the checkout."""
    paths = set((ROOT / "tests").rglob("test_*.py"))
    if is_default_run(config):
        paths -= UNCOLLECTED_PATHS
    return sorted(path.relative_to(ROOT).as_posix() for path in paths)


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
        return cls(
            exhaustive=not is_default_run(config),
            slow=bool(config.getoption("--all") or config.getoption("-m")),
            incidents=shards.select_incidents(config.getoption("--third")),
            test_ids=tuple(argument for argument in config.args if "::" in argument),
        )

    def includes(self, item: pytest.Item, case_index: int = 0) -> bool:
        """Return whether to run `item`, which has this index among the cases of its test function."""
        if item.nodeid.startswith(self.test_ids):
            return True
        marks = list_marks(item, case_index)
        if "slow" in marks:
            return self.incidents.get(_incident_slug(item), self.slow)
        if self.exhaustive or item.nodeid in END_TO_END:
            return True
        return not ("exhaustive" in marks or is_real_time(item) or _is_listed(item.nodeid))


DEFAULT = Selection(exhaustive=False, slow=False, incidents={}, test_ids=())
DEFAULT_TEST_IDS = pytest.StashKey[set[str]]()  # also known in a larger run, so that CI can check them


def list_marks(item: pytest.Item, case_index: int) -> set[str]:
    return {mark.name for mark in item.iter_markers() if case_index >= mark.kwargs.get("keep", 0)}


def _is_listed(test_id: str) -> bool:
    return test_id.partition("::")[0] in EXHAUSTIVE_FILES or test_id.partition("[")[0] in EXHAUSTIVE_FUNCTIONS


def _incident_slug(item: pytest.Item) -> str:
    """Return the slug of the incident that a test covers, or "" if it covers none."""
    spec = item.callspec.params.get("card") if hasattr(item, "callspec") else None
    return spec.slug if spec is not None else getattr(item.module, "SLUG", "")
