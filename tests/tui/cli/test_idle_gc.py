"""Full garbage collection waits for idle input, and keeps Python's threshold for when it is due."""

import gc
from collections.abc import Iterator

import pytest

from tests.tui.virtual_time import VirtualTime
from tui.cli import idle_gc


@pytest.fixture
def looks(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[str]]:
    """Record each full collection, and restore the collector's settings afterwards."""
    made: list[str] = []
    limits = gc.get_threshold()
    monkeypatch.setattr(idle_gc.gc, "collect", lambda: made.append("look"))
    monkeypatch.setattr(idle_gc.gc, "get_count", lambda: (0, 0, idle_gc.YOUNG_COLLECTIONS_UNTIL_DUE))
    monkeypatch.setattr(idle_gc.gc, "freeze", lambda: None)  # undoing it would also unfreeze the collected tests
    yield made
    gc.set_threshold(*limits)


def test_collection_waits_for_one_idle_second(looks: list[str]) -> None:
    time, shown = VirtualTime(), ["a picture"]
    idle_gc.collect_when_idle(time, lambda: shown[0])
    for number in range(20):
        shown[0] = f"picture {number}"
        time.run_s(0.5)
    assert looks == []
    time.run_s(2 * idle_gc.INPUT_IDLE_S)
    assert looks


def test_collection_is_skipped_after_few_allocations(looks: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(idle_gc.gc, "get_count", lambda: (0, 0, idle_gc.YOUNG_COLLECTIONS_UNTIL_DUE - 1))
    time = VirtualTime()
    idle_gc.collect_when_idle(time, lambda: "a picture")
    time.run_s(60)
    assert looks == []


def test_collection_is_forced_when_input_is_never_idle(looks: list[str]) -> None:
    idle_gc.collect_when_idle(VirtualTime(), lambda: "a picture")
    assert gc.isenabled()
    assert gc.get_threshold()[2] == idle_gc.YOUNG_COLLECTIONS_UNTIL_FORCED
