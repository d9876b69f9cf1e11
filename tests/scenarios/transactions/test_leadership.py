"""Lease-based leader election among coordinators."""

from __future__ import annotations

import asyncio

from scenarios.transactions._2pc_in_doubt.leadership import LeaseLeadership
from tests.scenarios.memory_kv import MemoryKv

LEASE_MS = 1_000


class Scene:
    """Candidates that share one store and one clock, and that the test steps manually."""

    def __init__(self) -> None:
        self.kv = MemoryKv()
        self.now_ms = 0
        self.told: list[str] = []

    def contender(self, name: str) -> LeaseLeadership:
        return LeaseLeadership(
            self.kv, "leader", LEASE_MS, lambda: self.told.append(name), lambda: self.now_ms * 1_000_000
        )


async def test_first_candidate_leads_while_it_renews() -> None:
    scene = Scene()
    one, other = scene.contender("one"), scene.contender("other")
    for scene.now_ms in range(0, 5_000, 250):
        await one.try_acquire_or_renew()
        await other.try_acquire_or_renew()
        assert (one.held, other.held) == (True, False)
    assert scene.told == ["one"]


async def test_standby_takes_over_only_after_a_full_lease() -> None:
    scene = Scene()
    one, other = scene.contender("one"), scene.contender("other")
    await one.try_acquire_or_renew()
    await other.try_acquire_or_renew()  # the standby's timer starts here
    scene.now_ms = LEASE_MS - 1
    await other.try_acquire_or_renew()
    assert not other.held
    scene.now_ms = LEASE_MS
    assert not one.held  # it steps down before the standby can take over
    await other.try_acquire_or_renew()
    assert other.held
    await one.try_acquire_or_renew()  # the old leader resumes
    assert (one.held, other.held) == (False, True)
    assert scene.told == ["one", "other"]


async def test_only_one_of_two_candidates_acquires_a_free_lease() -> None:
    scene = Scene()
    contenders = [scene.contender(name) for name in "abc"]
    await asyncio.gather(*(contender.try_acquire_or_renew() for contender in contenders))
    assert [contender.held for contender in contenders].count(True) == 1
    assert len(scene.told) == 1


async def test_restarted_process_is_a_new_candidate() -> None:
    scene = Scene()
    await scene.contender("one").try_acquire_or_renew()
    again = scene.contender("one")
    await again.try_acquire_or_renew()
    assert not again.held


async def test_renewal_with_a_lost_response_does_not_count() -> None:
    scene = Scene()
    one = scene.contender("one")
    await one.try_acquire_or_renew()
    scene.kv.lost_answers = 1
    scene.now_ms = LEASE_MS
    await one.try_acquire_or_renew()
    assert not one.held
    await one.try_acquire_or_renew()
    assert one.held
