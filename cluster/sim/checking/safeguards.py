"""The checks that only confirm that a safeguard is on. Raft is safe without either safeguard."""

from typing import Final

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum

CHECK_BY_SAFEGUARD: Final = {"pre_vote": PreVoteQuorum.name, "check_quorum": CheckQuorum.name}
