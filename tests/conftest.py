"""What all tests share: `--all` for the slow ones, a third of them in turn, and how hypothesis looks for counterexamples.

Law 1: a test that takes minutes is marked `slow` and left out, unless `--all`, `-m` or its own id asks for it.
Law 2: `--third` asks for the slow tests of the incidents of a third (`thirds`), and for those of modules that say
`EACH_THIRD`; with `--all`, for everything but those of the other thirds. In three days all of them have had their turn.
"""

from __future__ import annotations

import os
from pathlib import Path

import hypothesis
import pytest
from xdist.remote import Producer
from xdist.scheduler import Scheduling

# Sources are tried, and all that they start, whatever is compiled here; FAULTLINE_NATIVE=1 tries what is compiled instead.
os.environ.setdefault("FAULTLINE_NATIVE", "0")

from tests import thirds, workers

# A busy machine is no counterexample, so an example has no deadline of its own; each test has pytest's timeout.
hypothesis.settings.register_profile("faultline", deadline=None, print_blob=True)
hypothesis.settings.load_profile("faultline")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--all", action="store_true", help="run the tests marked slow as well")
    parser.addoption(
        "--third", choices=("0", "1", "2", "today"), help="of the incidents' slow tests a third: this one, or the day's"
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    asked_by_id = tuple(arg for arg in config.args if "::" in arg)
    everything = bool(config.getoption("--all") or config.getoption("-m"))
    turn = thirds.turns(config.getoption("--third"))
    chosen: list[pytest.Item] = []
    left_out: list[pytest.Item] = []
    for item in items:
        has_turn = (
            True if turn and getattr(getattr(item, "module", None), "EACH_THIRD", False) else turn.get(_slug_of(item))
        )
        slow = item.get_closest_marker("slow") is not None and not item.nodeid.startswith(asked_by_id or ("\0",))
        (left_out if slow and not (everything if has_turn is None else has_turn) else chosen).append(item)
    if left_out:
        config.hook.pytest_deselected(items=left_out)
        items[:] = chosen


def _slug_of(item: pytest.Item) -> str:
    """Of the incident that a test is about; empty when it is about none."""
    card = item.callspec.params.get("card") if hasattr(item, "callspec") else None
    return card.slug if card is not None else getattr(getattr(item, "module", None), "SLUG", "")


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    return workers.count(config)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> Scheduling | None:
    return workers.ByKind(config, log) if config.getoption("dist") == "load" else None


def pytest_sessionstart() -> None:
    workers.give_way()


@pytest.fixture(scope="session")
def shared_path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The same folder for all workers of a session, for what is made once. Each has one of its own below it."""
    base = tmp_path_factory.getbasetemp()
    return base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
