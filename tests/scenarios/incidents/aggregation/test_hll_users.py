"""The assignment of users to shards in hll-bad-merge."""

import pytest

from scenarios.incidents.aggregation.hll_bad_merge.users import _users_seen_by_shard


@pytest.mark.parametrize(("overlap", "sightings"), [("1", 60), ("1.67", 100), ("3", 180)])
def test_user_is_seen_by_own_shard_and_neighbors(overlap: str, sightings: int) -> None:
    own = [range(first, first + 6) for first in range(0, 60, 6)]
    seen = _users_seen_by_shard(own, overlap)
    assert sum(map(len, seen)) == sightings
    assert all(
        {*users} <= {*shard_users} and len({*shard_users}) == len(shard_users)
        for users, shard_users in zip(own, seen, strict=True)
    )
