"""Lease-based leader election among coordinators."""

import asyncio

from scenarios.incidents.transactions._2pc_in_doubt.leadership import LeaseLeadership
from tests.scenarios.memory_kv import MemoryKv

LEASE_MS = 1_000


class Election:
    """Candidates that share one store and one clock, and that the test steps manually."""

    def __init__(self) -> None:
        self.kv = MemoryKv()
        self.now_ms = 0
        self.elected: list[str] = []

    def candidate(self, name: str) -> LeaseLeadership:
        return LeaseLeadership(
            self.kv, "leader", LEASE_MS, lambda: self.elected.append(name), lambda: self.now_ms * 1_000_000
        )


async def test_first_candidate_leads_while_it_renews() -> None:
    election = Election()
    one, other = election.candidate("one"), election.candidate("other")
    for election.now_ms in range(0, 5_000, 250):
        await one.try_acquire_or_renew()
        await other.try_acquire_or_renew()
        assert (one.held, other.held) == (True, False)
    assert election.elected == ["one"]


async def test_standby_takes_over_only_after_a_full_lease() -> None:
    election = Election()
    one, other = election.candidate("one"), election.candidate("other")
    await one.try_acquire_or_renew()
    await other.try_acquire_or_renew()  # the standby's timer starts here
    election.now_ms = LEASE_MS - 1
    await other.try_acquire_or_renew()
    assert not other.held
    election.now_ms = LEASE_MS
    assert not one.held  # it steps down before the standby can take over
    await other.try_acquire_or_renew()
    assert other.held
    await one.try_acquire_or_renew()  # the old leader resumes
    assert (one.held, other.held) == (False, True)
    assert election.elected == ["one", "other"]


async def test_only_one_of_two_candidates_acquires_a_free_lease() -> None:
    election = Election()
    candidates = [election.candidate(name) for name in "abc"]
    await asyncio.gather(*(candidate.try_acquire_or_renew() for candidate in candidates))
    assert [candidate.held for candidate in candidates].count(True) == 1
    assert len(election.elected) == 1


async def test_restarted_process_is_a_new_candidate() -> None:
    election = Election()
    await election.candidate("one").try_acquire_or_renew()
    again = election.candidate("one")
    await again.try_acquire_or_renew()
    assert not again.held


async def test_renewal_with_a_lost_response_does_not_count() -> None:
    election = Election()
    one = election.candidate("one")
    await one.try_acquire_or_renew()
    election.kv.lost_answers = 1
    election.now_ms = LEASE_MS
    await one.try_acquire_or_renew()
    assert not one.held
    await one.try_acquire_or_renew()
    assert one.held
