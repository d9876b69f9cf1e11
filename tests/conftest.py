"""Shared test configuration: tier selection (see `tests.tiers`), worker scheduling and Hypothesis settings."""

import gc
import os
import socket
from collections.abc import Generator, Iterator
from pathlib import Path

import hypothesis
import pytest
from hypothesis.internal.conjecture import providers
from xdist.remote import Producer
from xdist.scheduler import Scheduling

# Test the sources, in child processes too, even if modules are compiled. FAULTLINE_NATIVE=1 tests the compiled modules.
os.environ.setdefault("FAULTLINE_NATIVE", "0")
# Without namespaces, Patroni and the PostgreSQL drill would not even load.
os.environ.setdefault("FAULTLINE_TRUST_ACCOUNTS", "1")

from tests import costs, late_connections, programs, shards, tiers, workers

# A per-example deadline would fail on a busy machine. Each test still has pytest's timeout.
hypothesis.settings.register_profile("faultline", deadline=None, print_blob=True)
hypothesis.settings.load_profile("faultline")

# With Python's default of 700 allocations, garbage collection takes a fifth of the CPU time of the dashboard tests.
_GC_THRESHOLD = 50_000
_PLAN_FILE = "plan.json"
_LOCK_FILE = "collection.lock"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--exhaustive", action="store_true", help="also run the expensive and real-time tests, as CI does")
    parser.addoption("--all", action="store_true", help="also run the exhaustive and the slow tests")
    parser.addoption(
        "--shard", type=shards.Shard.parse, metavar="K/N", help="run only part K (from 0) of the slow tests"
    )
    parser.addoption(
        "--third",
        type=shards.Shard.parse_third,
        metavar="K",
        help="run the tests of CI, and shard K/3 of the slow tests",
    )
    parser.addoption("--save-costs", type=Path, metavar="FILE", help="write each group's wall and CPU time as CSV")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("--shard") and config.getoption("--third"):
        raise pytest.UsageError("--shard and --third both divide the slow tests; use one of them")
    late_connections.close_late_connections()
    config.option.markexpr = tiers.choose_markers(config)
    config.addinivalue_line("markers", "needs(*programs): requires external programs; see tests/programs.py")
    config.pluginmanager.register(costs.Meter())
    if hasattr(config, "workerinput"):
        config.pluginmanager.register(workers.CollectionTurns(Path(config.option.basetemp).with_name(_LOCK_FILE)))
    else:
        config.pluginmanager.register(costs.Summary(config.getoption("--save-costs"), tiers.is_default_run(config)))
    # Only `--all` searches for new examples. Otherwise a commit could pass once and then fail.
    changes = {"derandomize": not config.getoption("--all")}
    if tiers.is_default_run(config):
        changes["max_examples"] = 25
    if changes["derandomize"]:
        # Hypothesis would parse all imported modules for constants to use in examples. That takes 10 s in a new
        # checkout, and lets an unrelated change alter the examples. It has no setting for this.
        pytest.MonkeyPatch().setattr(providers, "is_local_module_file", lambda path: False)
    hypothesis.settings.register_profile("tier", hypothesis.settings.get_profile("faultline"), **changes)
    hypothesis.settings.load_profile("tier")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector from scanning the imported modules and collected tests, which live until the end.

    Afterwards, make it run less often.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(_GC_THRESHOLD)
        gc.enable()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out the slow tests of the other shards."""
    shard = config.getoption("--shard") or config.getoption("--third")
    if shard is None:
        return
    slow_tests = [item for item in items if item.get_closest_marker("slow")]
    other_ids = {item.nodeid for item in slow_tests} - shard.select(slow_tests)
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid in other_ids])
    items[:] = [item for item in items if item.nodeid not in other_ids]


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    return workers.count(config)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> Scheduling | None:
    if config.getoption("dist") != "load":
        return None
    plan_path = config._tmp_path_factory.getbasetemp() / _PLAN_FILE
    return workers.StagedScheduling(config, log, plan_path, costs.load())


@pytest.hookimpl(tryfirst=True)  # before the worker reports its collection
def pytest_collection_finish(session: pytest.Session) -> None:
    if hasattr(session.config, "workerinput"):
        workers.prepare(session, Path(session.config.option.basetemp).with_name(_PLAN_FILE))


def pytest_runtest_setup(item: pytest.Item) -> None:
    for fixture in ("browser", "real_runs"):
        if fixture in item.fixturenames and not item.get_closest_marker("processes"):
            pytest.fail(f"the fixture {fixture} depends on real time; mark the test `processes`", pytrace=False)
    for mark in item.iter_markers("needs"):
        for name in mark.args:
            programs.require(name)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Fail a test that `.ci/run --shard` skips. No other job runs it, so the gap would go unnoticed."""
    report = yield
    is_required = item.config.getoption("--shard") and os.environ.get(programs.REQUIRE_VARIABLE) == "1"
    if is_required and report.skipped and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"a shard must run all its tests. {report.longrepr[-1]}"
    return report


@pytest.fixture(scope="session")
def shared_path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A directory that all workers share, for files that are built once per session."""
    base = tmp_path_factory.getbasetemp()
    return base.parent if "PYTEST_XDIST_WORKER" in os.environ else base


@pytest.fixture
def refused_port() -> Iterator[int]:
    """A loopback port that refuses connections: the test has bound it, but does not listen."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]
