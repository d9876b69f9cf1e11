"""Servers that exit unexpectedly are restarted with backoff."""

from collections.abc import Callable

from scenarios.run.restarts import ServerRestarts


class Service:
    """A fake service whose timers the test fires."""

    def __init__(self, *waits_ms: float) -> None:
        self.timers: list[tuple[float, Callable[[], None]]] = []
        self.started: list[str] = []
        self.restarts = ServerRestarts({"db1": waits_ms}, self.start, lambda ms, do: self.timers.append((ms, do)))

    def start(self, name: str) -> bool:
        self.started.append(name)
        self.restarts.on_started(name)
        return True

    def fire(self) -> float:
        ms, do = self.timers.pop(0)
        do()
        return ms


def test_backoff_grows_and_stays_at_the_last_delay() -> None:
    service = Service(1, 2, 4)
    waits = []
    for _ in range(5):
        assert service.restarts.schedule_restart("db1")
        waits.append(service.fire())
    assert waits == [1, 2, 4, 4, 4]
    assert service.started == ["db1"] * 5


def test_manual_start_or_stop_resets_the_backoff() -> None:
    service = Service(1, 2)
    service.restarts.schedule_restart("db1")
    service.start("db1")  # manually, before the timer fires
    service.restarts.reset_backoff("db1")
    service.fire()
    assert service.started == ["db1"]  # the old timer does not restart a server that was stopped since
    service.restarts.schedule_restart("db1")
    assert service.fire() == 1


def test_no_restart_without_configured_delays() -> None:
    assert not Service().restarts.schedule_restart("db1")
    assert not Service(1).restarts.schedule_restart("db2")
