"""The live checkers: when a check is ok, violated or unknown, and the operation counters."""

import asyncio
import socket
from typing import Any

import pytest

from cluster.lab.supervisor import built_in_checkers as checkers_module
from cluster.lab.supervisor.built_in_checkers import BuiltInCheckers
from cluster.lab.supervisor.checkers import drain_sockets
from cluster.telemetry.control import AckedWritesResult, HistoryBatch
from cluster.telemetry.events import AckedWritesVerified, CheckStatusChanged, Event, TelemetryLost, VoteReported
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from tests.cluster.telemetry.sample_events import role

LATER = 10_000_000  # well past the reordering delay


class Bench:
    """The checkers under test, and the events that they published."""

    def __init__(self) -> None:
        self.published: list[Event] = []
        self.recorded: list[HistoryLine] = []
        self.checkers = BuiltInCheckers(self.published.append, self.recorded.append)

    def light(self, name: str) -> tuple[str, str, int]:
        found = [
            event for event in self.published if isinstance(event, CheckStatusChanged) and event.check_name == name
        ]
        return (found[-1].state, found[-1].evidence, found[-1].checked_count) if found else ("", "", 0)

    def all_of(self, kind: type[Any]) -> list[Any]:
        return [event for event in self.published if isinstance(event, kind)]

    def tell(self, *lines: HistoryLine, now: int = 0) -> None:
        self.checkers.add_history(HistoryBatch(lines, ()), now)


def _line(
    process: int, kind: str, f: str, value: str | None, at_us: int, key: str = "k", error: str = ""
) -> HistoryLine:
    values = () if f == "read" and kind == "invoke" else (value,)
    return HistoryLine(process, kind, f, key, values, at_us, "n1", error)


WRITE = (_line(1, "invoke", "write", "a", 10), _line(1, "ok", "write", "a", 20))
READ_A = (_line(2, "invoke", "read", None, 30), _line(2, "ok", "read", "a", 40))
READ_NOTHING = (_line(2, "invoke", "read", None, 30), _line(2, "ok", "read", None, 40))


def test_valid_history_is_ok_and_counted() -> None:
    bench = Bench()
    bench.tell(*WRITE, *READ_A)
    bench.checkers.tick(LATER)
    state, evidence, checked = bench.light("linearizable")
    assert (state, evidence) == ("ok", "")
    assert checked > 0
    assert bench.recorded == [*WRITE, *READ_A]


def test_stale_read_is_a_permanent_violation_with_evidence() -> None:
    bench = Bench()
    bench.tell(*WRITE, *READ_NOTHING)
    bench.checkers.tick(LATER)
    state, evidence, _ = bench.light("linearizable")
    assert state == "violated"
    assert "k" in evidence
    bench.tell(_line(2, "invoke", "read", None, 50), _line(2, "ok", "read", "a", 60), now=LATER)
    bench.checkers.tick(2 * LATER)
    assert bench.light("linearizable")[0] == "violated"


def test_history_is_checked_in_timestamp_order_not_arrival_order() -> None:
    """The reader's socket is read before the writer's."""
    bench = Bench()
    bench.tell(*READ_A)
    bench.tell(*WRITE)
    bench.checkers.tick(LATER)
    assert bench.light("linearizable")[0] == "ok"


def test_operation_is_not_checked_before_earlier_ones_can_arrive() -> None:
    bench = Bench()
    bench.tell(*READ_A, now=1_000)
    bench.checkers.tick(1_000 + 99_999)
    assert bench.light("linearizable")[2] == 0
    bench.tell(*WRITE, now=90_000)  # late, but in time
    bench.checkers.tick(1_000 + 100_000)
    bench.checkers.tick(LATER)
    assert bench.light("linearizable")[0] == "ok"
    assert bench.light("linearizable")[2] > 0


def test_nothing_is_checked_until_all_sockets_were_read() -> None:
    """One event loop iteration took ten seconds, and the writer's socket was not readable when it began."""
    bench = Bench()
    bench.tell(*READ_A, now=1_000)
    bench.checkers.tick(LATER, received_until_us=900)
    bench.tell(*WRITE, now=LATER)
    bench.checkers.tick(2 * LATER, received_until_us=2 * LATER)
    state, _, checked = bench.light("linearizable")
    assert (state, checked > 0) == ("ok", True)


async def test_socket_is_drained_before_it_is_reported_as_read() -> None:
    """Uses a real asyncio transport in place of a client connection."""
    heard: list[bytes] = []

    class Link(asyncio.Protocol):
        def data_received(self, data: bytes) -> None:
            heard.append(data)

    here, there = socket.socketpair()
    with there:
        transport, _ = await asyncio.get_running_loop().create_connection(Link, sock=here)
        there.sendall(b"written before")
        await drain_sockets()
        assert heard == [b"written before"]
        transport.abort()
        await asyncio.sleep(0)


def test_buffer_overflow_gives_unknown_not_a_violation(monkeypatch: pytest.MonkeyPatch) -> None:
    """The write is dropped and the read that saw it is kept, which is no evidence of a violation."""
    monkeypatch.setattr(checkers_module, "_QUEUED_LINES_MAX", 2)
    bench = Bench()
    bench.tell(*READ_A, *WRITE)
    bench.checkers.tick(LATER)
    assert bench.light("linearizable")[:2] == (
        "unknown",
        "operations arrived faster than the checker could process them",
    )
    bench.tell(_line(3, "invoke", "write", "b", 70), now=LATER)
    bench.checkers.tick(2 * LATER)
    assert bench.light("linearizable")[0] == "unknown"  # for the life of this cluster


def test_violation_found_before_an_overflow_is_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    bench = Bench()
    bench.tell(*WRITE, *READ_NOTHING)
    bench.checkers.tick(LATER)
    monkeypatch.setattr(checkers_module, "_QUEUED_LINES_MAX", 0)
    bench.tell(*READ_A, now=LATER)
    bench.checkers.tick(2 * LATER)
    assert bench.light("linearizable")[0] == "violated"


def test_slots_are_counted_not_checked_as_registers() -> None:
    bench = Bench()
    bench.tell(_line(1, "invoke", "write", "1", 10, "slot/x/0"), _line(1, "ok", "write", "1", 20, "slot/x/0"))
    bench.checkers.tick(LATER)
    assert bench.light("linearizable")[2] == 0


# ---- acknowledged writes ------------------------------------------------------------------------------------------


def _counted(acked: int, lost: int = 0, *, complete: bool = True) -> AckedWritesResult:
    return AckedWritesResult(1, acked, lost, ("slot/x/0: 4 was acknowledged, found nothing",) if lost else (), complete)


def test_acked_counts_of_all_clients_are_summed() -> None:
    bench = Bench()
    bench.checkers.tick(0)
    assert bench.light("acked") == ("ok", "not verified yet", 0)
    bench.checkers.report_acked_counts([_counted(40), _counted(2)], 5)
    assert bench.light("acked") == ("ok", "all 42 present", 42)
    assert bench.all_of(AckedWritesVerified) == [AckedWritesVerified(5, 42, 0, ())]


def test_lost_write_is_a_permanent_violation() -> None:
    bench = Bench()
    bench.checkers.report_acked_counts([_counted(40), _counted(2, lost=1)], 5)
    state, evidence, _ = bench.light("acked")
    assert (state, evidence) == ("violated", "1 acknowledged write lost: slot/x/0: 4 was acknowledged, found nothing")
    bench.checkers.report_acked_counts([_counted(90)], 6)
    bench.checkers.report_acked_counts([], 7)
    assert bench.light("acked")[0] == "violated"
    assert [counted.lost for counted in bench.all_of(AckedWritesVerified)] == [1, 0]


@pytest.mark.parametrize("counts", [[], [_counted(40), _counted(2, complete=False)]])
def test_acked_check_is_unknown_while_the_cluster_is_unreadable(counts: list[AckedWritesResult]) -> None:
    bench = Bench()
    bench.checkers.report_acked_counts(counts, 5)
    assert bench.light("acked")[:2] == ("unknown", "the cluster could not be read after the faults were healed")
    assert bench.all_of(AckedWritesVerified) == []
    bench.checkers.report_acked_counts([_counted(42)], 6)
    assert bench.light("acked")[:2] == ("ok", "all 42 present")


def test_loss_seen_by_one_client_counts_despite_an_incomplete_count() -> None:
    bench = Bench()
    bench.checkers.report_acked_counts([_counted(40, lost=3), _counted(2, complete=False)], 5)
    assert bench.light("acked")[0] == "violated"


# ---- invariants ---------------------------------------------------------------------------------------------------


def test_double_vote_is_reported_immediately() -> None:
    bench = Bench()
    for candidate, at_us in (("n2", 5), ("n3", 6)):
        bench.checkers.handle_event(VoteReported("n1", at_us, candidate, 4, False, True, ""))
    red = [event for event in bench.all_of(CheckStatusChanged) if event.state == "violated"]
    assert [event.at_us for event in red] == [6]
    assert "n1" in red[0].evidence


def test_two_leaders_in_one_term_are_reported_immediately() -> None:
    bench = Bench()
    bench.checkers.handle_event(role("n1", "leader", 3, 5))
    bench.checkers.handle_event(role("n2", "leader", 3, 9))
    assert [event.state for event in bench.all_of(CheckStatusChanged) if "3" in event.evidence] == ["violated"]


def test_lost_events_make_the_check_unknown() -> None:
    bench = Bench()
    bench.checkers.handle_event(TelemetryLost("n1", 5, 3))
    bench.checkers.tick(6)
    states = {event.check_name: event.state for event in bench.all_of(CheckStatusChanged)}
    assert "unknown" in states.values()
    assert states["linearizable"] == "ok"  # clients lost nothing


def test_reset_discards_the_history_of_the_old_cluster() -> None:
    bench = Bench()
    bench.tell(*WRITE)
    bench.checkers.report_acked_counts([_counted(40, lost=3)], 5)
    bench.checkers.handle_event(role("n1", "leader", 3, 5))
    bench.checkers.reset()
    bench.checkers.handle_event(role("n2", "leader", 3, 9))
    bench.tell(*READ_NOTHING)
    bench.checkers.tick(LATER)
    states = {event.check_name: event.state for event in bench.all_of(CheckStatusChanged)}
    assert set(states.values()) == {"ok"}
    assert bench.light("acked")[:2] == ("ok", "not verified yet")


def test_check_status_is_published_only_on_change() -> None:
    bench = Bench()
    bench.checkers.tick(1)
    told = len(bench.published)
    bench.checkers.tick(2)
    assert len(bench.published) == told


# ---- counters -----------------------------------------------------------------------------------------------------


def test_operations_are_counted_by_outcome() -> None:
    bench = Bench()
    bench.checkers.stats.target_rate = 40
    swap = HistoryLine(4, "fail", "cas", "k", ("a", "b"), 70, "n1", NOT_SWAPPED)
    bench.tell(*WRITE, *READ_A, _line(3, "info", "write", "c", 60), _line(3, "fail", "read", None, 65), swap)
    counted = bench.checkers.stats.build_event(80)
    assert (counted.invoked, counted.ok, counted.failed, counted.unknown, counted.rate) == (2, 3, 1, 1, 40)


def test_latencies_cover_the_last_interval() -> None:
    bench = Bench()
    bench.checkers.add_history(HistoryBatch((), tuple(range(1, 101))), 0)
    counted = bench.checkers.stats.build_event(1)
    assert (counted.p50_us, counted.p99_us) == (51, 100)
    assert (bench.checkers.stats.build_event(2).p50_us, bench.checkers.stats.build_event(2).p99_us) == (0, 0)


def test_latencies_are_bounded() -> None:
    bench = Bench()
    for _ in range(30):
        bench.checkers.add_history(HistoryBatch((), (5,) * 1_000), 0)
    assert len(bench.checkers.stats.latencies_us) == 20_000


def _eras(bench: Bench, count: int) -> int:
    """Run `count` key generations 90 s apart, each with a write of unknown outcome. Return the peak number of keys."""
    most = 0
    for number in range(count):
        at_us, key = number * 93_000_000, f"run/{number * 93}/k0"
        bench.tell(
            _line(number, "invoke", "write", "a", at_us, key),
            _line(number, "info", "write", "a", at_us + 10, key),
            _line(number + 1, "invoke", "read", None, at_us + 20, key),
            _line(number + 1, "ok", "read", "a", at_us + 30, key),
            now=at_us,
        )
        bench.checkers.tick(at_us + 1_000_000)
        most = max(most, bench.checkers._checker.key_count)
    return most


def test_old_keys_are_forgotten_even_with_unknown_outcomes() -> None:
    """Memory is bounded: only the keys of the last two generations are kept."""
    bench = Bench()
    assert _eras(bench, 300) <= 2
    assert bench.light("linearizable")[0] == "ok"


def test_old_key_is_fully_checked_and_its_violation_is_kept() -> None:
    bench = Bench()
    key = "run/0/k0"
    bench.tell(
        *(
            _line(line.process, line.kind, line.f, line.value[0] if line.value else None, line.at_us, key)
            for line in (*WRITE, *READ_NOTHING)
        )
    )
    bench.checkers.tick(1_000_000)
    bench.checkers.tick(200_000_000)
    assert bench.checkers._checker.key_count == 0
    assert bench.light("linearizable")[0] == "violated"


def test_operation_on_a_forgotten_key_is_unknown() -> None:
    bench = Bench()
    _eras(bench, 3)
    late = 400_000_000
    bench.tell(
        _line(9, "invoke", "read", None, late, "run/0/k0"), _line(9, "ok", "read", "a", late + 10, "run/0/k0"), now=late
    )
    bench.checkers.tick(late + 1_000_000)
    state, evidence, _ = bench.light("linearizable")
    assert (state, "no longer tracks" in evidence) == ("unknown", True)


def test_longest_gap_and_total_are_separate_and_survive_a_reset() -> None:
    bench = Bench()
    for number, (begin_us, end_us) in enumerate([(0, 200_000), (300_000, 550_000)]):
        bench.tell(_line(1, "invoke", "write", str(number), begin_us), _line(1, "ok", "write", str(number), end_us))
    bench.checkers.tick(LATER)
    bench.checkers.reset(LATER)
    counted = bench.checkers.stats.build_event(LATER)
    assert (counted.longest_gap_us, counted.unavailable_us) == (250_000, 450_000)
