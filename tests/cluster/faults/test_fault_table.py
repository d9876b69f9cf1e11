"""Fault leases: deadlines, overlapping faults, undo and heal."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from cluster.commands import model
from cluster.commands.grammar import parse
from cluster.commands.roster import Roster
from cluster.core.errors import UsageError
from cluster.faults.fault_table import ACTIVE_FAULTS_MAX, MEMORY_LOST, ActiveFault, FaultTable
from cluster.faults.plan import compose

ROSTER = Roster(nodes=("n1", "n2", "n3", "n4", "n5"), voters=("n1", "n2", "n3", "n4", "n5"), leader="n2")
S = 1_000_000


def _grant(leases: FaultTable, text: str, now: int = 0, by: str = "ada") -> ActiveFault:
    fault = parse(text).resolved(ROSTER)
    assert isinstance(fault, model.Fault)
    return leases.add(fault, ROSTER, text, by, now)


def _heal(leases: FaultTable, text: str) -> list[int]:
    heal = parse(text).resolved(ROSTER)
    assert isinstance(heal, model.Heal)
    return [lease.id for lease in leases.matching(heal)]


def test_lease_describes_its_fault() -> None:
    leases = FaultTable()
    lease = _grant(leases, "crash leader for 5s", now=3 * S)
    assert (lease.id, lease.kind, lease.text, lease.requested_text) == (
        1,
        "crash",
        "crash n2 for 5s",
        "crash leader for 5s",
    )
    assert (lease.client_name, lease.targets, lease.began_us, lease.until_us) == ("ada", ("n2",), 3 * S, 8 * S)
    assert lease.lasting_damage == MEMORY_LOST
    assert _grant(leases, "pause n1").lasting_damage == ""


def test_lease_without_a_duration_expires_by_default() -> None:
    leases = FaultTable()
    assert _grant(leases, "pause n1").until_us == model.PAUSE_DEFAULT_US
    assert _grant(leases, "cut ring").until_us == model.FAULT_DEFAULT_US


# ---- deadlines ----------------------------------------------------------------------------------------------------


def test_lease_expires_exactly_at_its_deadline() -> None:
    leases = FaultTable()
    lease = _grant(leases, "isolate n1 for 1s", now=5)
    assert leases.next_deadline() == 5 + S
    assert leases.expired(4 + S) == ()
    assert leases.expired(5 + S) == (lease,)


def test_expired_leases_are_reported_in_deadline_order() -> None:
    leases = FaultTable()
    for text in ("pause n1 3s", "pause n2 1s", "pause n3 2s", "pause n4 9s"):
        _grant(leases, text)
    assert [lease.text for lease in leases.expired(3 * S)] == ["pause n2 for 1s", "pause n3 for 2s", "pause n1 for 3s"]
    assert leases.next_deadline() == S


def test_freeze_suspends_deadlines() -> None:
    leases = FaultTable()
    early = _grant(leases, "pause n1 5s")
    leases.freeze(2 * S)
    during = _grant(leases, "pause n2 1s", now=60 * S)
    assert leases.frozen
    assert leases.next_deadline() is None
    assert leases.expired(900 * S) == ()
    leases.freeze(70 * S)  # freezing again has no effect
    moved = {lease.id: lease.until_us for lease in leases.thaw(100 * S)}
    assert moved == {early.id: 103 * S, during.id: 101 * S}  # three seconds were left of one; the other begins now
    assert not leases.frozen
    assert leases.thaw(200 * S) == ()
    assert [lease.id for lease in leases.expired(101 * S)] == [during.id]


def test_lease_lasts_four_times_as_long_at_quarter_speed() -> None:
    leases = FaultTable()
    early = _grant(leases, "pause n1 5s")
    moved = leases.set_pace(0.25, 1 * S)
    assert [(lease.id, lease.until_us) for lease in moved] == [(early.id, 17 * S)]  # four seconds were left of it
    late = _grant(leases, "pause n2 1s", now=2 * S)
    assert late.until_us == 6 * S
    assert {lease.id: lease.until_us for lease in leases.set_pace(1.0, 5 * S)} == {
        early.id: 8 * S,
        late.id: 5 * S + S // 4,
    }
    assert leases.plan().pace == 1.0


# ---- overlap ------------------------------------------------------------------------------------------------------


def test_node_stays_paused_until_its_last_pause_ends() -> None:
    leases = FaultTable()
    one, other = _grant(leases, "pause n1"), _grant(leases, "pause n1,n2")
    leases.end(one.id)
    assert (leases.is_paused("n1"), leases.is_paused("n2"), leases.is_paused("n3")) == (True, True, False)
    leases.end(other.id)
    assert not leases.is_paused("n1")


def test_link_recovers_when_its_last_partition_ends() -> None:
    leases = FaultTable()
    wide, narrow = _grant(leases, "isolate n1"), _grant(leases, "cut n1 > n2")
    leases.end(wide.id)
    assert [(link.source, link.target, link.fault_id) for link in leases.plan().links] == [("n1", "n2", narrow.id)]
    leases.end(narrow.id)
    assert leases.plan().links == ()


def test_plan_version_increases_only_on_change() -> None:
    leases = FaultTable()
    versions = [leases.plan().version]
    pause = _grant(leases, "pause n1")
    cut = _grant(leases, "cut n1 | n2")
    versions.append(leases.plan().version)
    _grant(leases, "skew n1 +1s")
    versions.append(leases.plan().version)
    leases.end(cut.id)
    versions.append(leases.plan().version)
    leases.end(pause.id)
    leases.freeze(0)
    leases.thaw(5)
    versions.append(leases.plan().version)
    assert versions == [0, 1, 2, 3, 3]


def test_crash_removes_a_node_from_its_pauses() -> None:
    leases = FaultTable()
    alone, both, crash = _grant(leases, "pause n1"), _grant(leases, "pause n1,n2 7s"), _grant(leases, "crash n3")
    over, smaller = leases.remove_targets(model.Pause, ("n1", "n3"))
    assert [lease.id for lease in over] == [alone.id]
    assert [(lease.id, lease.targets, lease.text, lease.until_us) for lease in smaller] == [
        (both.id, ("n2",), "pause n2 for 7s", 7 * S)
    ]
    assert [lease.id for lease in leases.active()] == [both.id, crash.id]
    assert leases.is_crashed("n3")  # releasing pauses does not release a crash
    assert leases.remove_targets(model.Pause, ("n1",)) == ([], [])


# ---- undo and heal ------------------------------------------------------------------------------------------------


def test_undo_ends_the_clients_own_newest_fault() -> None:
    leases = FaultTable()
    first, second = _grant(leases, "pause n1", by="ada"), _grant(leases, "pause n2", by="ada")
    theirs = _grant(leases, "pause n3", by="bob")
    assert leases.newest_of("ada") == second
    assert leases.newest_of("bob") == theirs
    assert leases.newest_of("ad") is None
    leases.end(second.id)
    assert leases.newest_of("ada") == first
    leases.end(first.id)
    assert leases.newest_of("ada") is None
    assert leases.active() == (theirs,)


def test_shrinking_or_resuming_a_lease_keeps_its_undo_order() -> None:
    leases = FaultTable()
    _grant(leases, "pause n1,n2")
    newest = _grant(leases, "cut ring")
    leases.remove_targets(model.Pause, ("n1",))
    leases.freeze(1)
    leases.thaw(2)
    found = leases.newest_of("ada")
    assert found is not None
    assert found.id == newest.id


def test_heal_ends_faults_by_id_by_node_or_all() -> None:
    leases = FaultTable()
    for text in ("pause n1", "cut n2 > n3", "crash n4", "cut ring", "slow n5 1s"):
        _grant(leases, text)
    assert _heal(leases, "heal") == [1, 2, 3, 4, 5]
    assert _heal(leases, "heal 3") == [3]
    assert _heal(leases, "heal #5 1") == [1, 5]
    assert _heal(leases, "heal n3") == [
        2,
        4,
    ]  # a partition affects the nodes that it keeps from receiving; a ring affects all nodes
    assert _heal(leases, "heal 1 leader") == [1, 2, 4]
    assert _heal(FaultTable(), "heal") == []
    assert _heal(FaultTable(), "heal n1") == []


def test_unknown_id_is_rejected_with_the_active_ids() -> None:
    leases = FaultTable()
    with pytest.raises(UsageError, match=r"^fault #4 is not active; there are no active faults$"):
        _heal(leases, "heal 4")
    _grant(leases, "pause n1")
    leases.end(_grant(leases, "pause n2").id)
    _grant(leases, "pause n3")
    with pytest.raises(UsageError, match=r"^fault #2 is not active; active faults: #1, #3$"):
        _heal(leases, "heal 1 2")


# ---- rejections ------------------------------------------------------------------------------------------------------


def test_fault_without_links_is_rejected_and_uses_no_id() -> None:
    leases = FaultTable()
    with pytest.raises(UsageError, match=r"^loss n1 > n1 20% does not affect any network link"):
        _grant(leases, "loss n1>n1 20%")
    assert _grant(leases, "pause n1").id == 1


def test_leases_are_bounded() -> None:
    leases = FaultTable()
    for _ in range(ACTIVE_FAULTS_MAX):
        _grant(leases, "loss n1>n2 1%")
    with pytest.raises(UsageError, match=rf"too many active faults \(maximum {ACTIVE_FAULTS_MAX}\)"):
        _grant(leases, "pause n1")
    leases.end(1)
    assert _grant(leases, "pause n1").id == ACTIVE_FAULTS_MAX + 1


def test_instantaneous_fault_gets_its_own_id() -> None:
    leases = FaultTable()
    assert (leases.allocate_id(), _grant(leases, "pause n1").id, leases.allocate_id()) == (1, 2, 3)


# ---- model-based test ------------------------------------------------------------------------------------------------

_TEXTS = st.sampled_from(
    [
        "pause n1 2s",
        "pause n1,n2 5s",
        "crash n1 3s",
        "crash n3",
        "cut n1 | n2 4s",
        "isolate n1 1s",
        "cut ring 3s",
        "slow n1>n2 80ms for 2s",
        "loss all 10% for 6s",
        "skew n1 +1s for 2s",
        "disk n1 hang for 2s",
    ]
)


class Overlap(RuleBasedStateMachine):
    """Compares overlap and expiry with a minimal model: a list of (lease, remaining time)."""

    def __init__(self) -> None:
        super().__init__()
        self.leases = FaultTable()
        self.now = 1_000
        self.left_us: dict[int, int] = {}
        self.known: dict[int, ActiveFault] = {}

    @rule(text=_TEXTS, by=st.sampled_from(["ada", "bob"]))
    def grant(self, text: str, by: str) -> None:
        lease = _grant(self.leases, text, self.now, by)
        self.known[lease.id], self.left_us[lease.id] = lease, model.active_duration_us(lease.command)

    @rule(us=st.integers(0, 2 * S))
    def pass_time(self, us: int) -> None:
        self.now += us
        if not self.leases.frozen:
            self.left_us = {number: left - us for number, left in self.left_us.items()}
        due = self.leases.expired(self.now)
        assert {lease.id for lease in due} == (
            set() if self.leases.frozen else {number for number, left in self.left_us.items() if left <= 0}
        )
        for lease in due:
            self._forget(self.leases.end(lease.id).id)

    @rule()
    def freeze(self) -> None:
        self.leases.freeze(self.now)

    @rule()
    def thaw(self) -> None:
        self.leases.thaw(self.now)

    @precondition(lambda self: self.known)
    @rule(data=st.data())
    def end(self, data: st.DataObject) -> None:
        self._forget(self.leases.end(data.draw(st.sampled_from(sorted(self.known)))).id)

    def _forget(self, number: int) -> None:
        del self.known[number], self.left_us[number]

    @invariant()
    def the_next_deadline_is_that_of_the_least_time_left(self) -> None:
        if self.leases.frozen:
            assert self.leases.next_deadline() is None
        else:
            assert self.leases.next_deadline() == (self.now + min(self.left_us.values()) if self.left_us else None)

    @invariant()
    def what_holds_is_what_some_lease_says(self) -> None:
        for node in ROSTER.nodes:
            pauses = [x for x in self.known.values() if isinstance(x.command, model.Pause) and node in x.targets]
            crashes = [x for x in self.known.values() if isinstance(x.command, model.Crash) and node in x.targets]
            assert (self.leases.is_paused(node), self.leases.is_crashed(node)) == (bool(pauses), bool(crashes))
        assert self.leases.plan().links == compose(lease.plan for lease in self.known.values()).links


TestOverlap = Overlap.TestCase


@given(st.lists(_TEXTS, max_size=12))
def test_ending_all_leases_leaves_no_state(texts: list[str]) -> None:
    leases = FaultTable()
    for text in texts:
        _grant(leases, text)
    for lease in leases.active():
        leases.end(lease.id)
    assert len(leases) == 0
    assert (leases.plan().links, leases.plan().nodes, leases.next_deadline()) == ((), (), None)
    assert not any(leases.is_paused(node) or leases.is_crashed(node) for node in ROSTER.nodes)
