"""Raft cluster configurations, which say which nodes vote, and the steps between them (paper §6, thesis chapter 4).

A membership change appends one or more configurations to the log. For example, replacing n3 with n4 takes three:
1. n4 joins as a learner.
2. Once n4 has caught up, the cluster enters *joint consensus*, in which a decision needs a majority of the old voters
   and a majority of the new voters.
3. The new voters take over, and n3 is no longer a member.

Invariants:
- A configuration takes effect as soon as it is appended. This differs from etcd, which waits until it is applied.
- A leader appends a configuration only after the previous one, and an entry of its own term, are committed. Otherwise
  two leaders could append conflicting changes.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable

import msgspec

from cluster.core.types import NodeId, sorted_by_number


class Membership(msgspec.Struct, frozen=True, array_like=True):
    """A cluster configuration.

    Attributes:
        outgoing: The voters of the old configuration during joint consensus.
        learners: Nodes that receive the log but do not vote.
        goal: The final set of voters of a change whose new nodes are still catching up. It is stored in the log so that
            the next leader can continue the change.
    """

    voters: tuple[NodeId, ...] = ()
    outgoing: tuple[NodeId, ...] = ()
    learners: tuple[NodeId, ...] = ()
    goal: tuple[NodeId, ...] = ()

    @property
    def is_joint(self) -> bool:
        """Whether this is a joint consensus configuration, in which both the old and the new voters decide."""
        return bool(self.outgoing)

    @property
    def is_settled(self) -> bool:
        """Whether the membership change is complete, with no further step to follow."""
        return not (self.outgoing or self.goal)

    @property
    def voter_sets(self) -> tuple[tuple[NodeId, ...], ...]:
        """The sets of voters that each need a majority: `voters`, and also `outgoing` during joint consensus."""
        return (self.voters, self.outgoing) if self.outgoing else (self.voters,)

    @property
    def members(self) -> tuple[NodeId, ...]:
        """All voters and learners, in numeric order and without duplicates."""
        return tuple(sorted_by_number({*self.voters, *self.outgoing, *self.learners}))

    def is_voter(self, node: NodeId) -> bool:
        return node in self.voters or node in self.outgoing

    def __str__(self) -> str:
        parts = [" ".join(self.voters) or "none"]
        parts += [f"outgoing {' '.join(self.outgoing)}"] if self.outgoing else []
        parts += [f"learners {' '.join(self.learners)}"] if self.learners else []
        parts += [f"target {' '.join(self.goal)}"] if self.goal else []
        return ", ".join(parts)


_encode = msgspec.msgpack.Encoder().encode
_decode: msgspec.msgpack.Decoder[Membership] = msgspec.msgpack.Decoder(Membership)


def encode_membership(membership: Membership) -> bytes:
    """Encode a configuration as the data of a log entry."""
    return _encode(membership)


def decode_membership(data: bytes) -> Membership:
    """Decode a configuration entry. Only leaders write these, so a `msgspec.DecodeError` indicates corruption."""
    return _decode.decode(data)


class ConfigurationHistory:
    """The configurations in the log, with their log indexes, oldest first.

    Earlier ones are kept until a snapshot covers them, because truncating the log can bring them back into effect.
    """

    __slots__ = ("_configurations", "_indexes")

    def __init__(self, index: int, membership: Membership) -> None:
        self._indexes = [index]
        self._configurations = [membership]

    @property
    def newest(self) -> Membership:
        return self._configurations[-1]

    @property
    def newest_index(self) -> int:
        return self._indexes[-1]

    def add(self, index: int, membership: Membership) -> None:
        """Record a configuration that was appended at `index`."""
        self._indexes.append(index)
        self._configurations.append(membership)

    def truncate(self, from_index: int) -> None:
        """Drop the configurations at or after `from_index`, following a log truncation."""
        keep = max(1, bisect_left(self._indexes, from_index))
        del self._indexes[keep:], self._configurations[keep:]

    def at(self, index: int) -> Membership:
        """Return the latest configuration at or before `index`."""
        return self._configurations[max(0, bisect_right(self._indexes, index) - 1)]

    def may_be_voter(self, node: NodeId, commit: int) -> bool:
        """Return whether `node` is a voter in the configuration at index `commit` or in any later one."""
        return any(
            config.is_voter(node) for config in self._configurations[max(0, bisect_right(self._indexes, commit) - 1) :]
        )

    def compact(self, to_index: int) -> None:
        """Drop the configurations before the one that is in effect at `to_index`."""
        drop = bisect_right(self._indexes, to_index) - 1
        if drop > 0:
            del self._indexes[:drop], self._configurations[:drop]


def next_configuration(
    current: Membership, next_voters: Iterable[NodeId], final_learners: Iterable[NodeId], goal: Iterable[NodeId] = ()
) -> Membership:
    """Return the configuration that follows `current`, which must not be joint.

    The result is joint if more than one voter is added or removed. `reconfiguration.advance_change` leaves joint
    consensus once that configuration is committed.

    Args:
        next_voters: The voters of the result.
        final_learners: The learners at the end of the whole change.
        goal: The voters at the end of the whole change, if they differ from `next_voters`. A node that is in `goal`
            but not in `next_voters` becomes a learner, so that it can catch up.
    """
    new_voters = {*next_voters}
    goal_voters = {*goal}
    # Adding or removing one voter needs no joint consensus, because the old and new majorities overlap.
    one_step = len(new_voters ^ {*current.voters}) <= 1
    # While `goal` is set, `final_learners` can include a node in `next_voters` that is to be demoted later.
    new_learners = ({*final_learners} - (goal_voters or new_voters)) | (goal_voters - new_voters)
    return Membership(
        tuple(sorted_by_number(new_voters)),
        () if one_step else current.voters,
        tuple(sorted_by_number(new_learners)),
        tuple(sorted_by_number(goal_voters)),
    )
