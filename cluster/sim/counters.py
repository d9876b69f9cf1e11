"""Counters of the faults, protocol events and client operations that a simulated run exercised."""

import msgspec

from cluster.commands.verbs import BY_STORED_NAME

_COUNTERS_BY_VERB = {"crash": "crashes", "pause": "pauses", "cut": "cuts", "isolate": "cuts", "transfer": "transfers"}
_COUNTERS_BY_GROUP = {"disk": "disk_faults", "clock": "clock_faults"}


def name_fault_counter(verb: str) -> str:
    """Return the field of `RunCounters` that counts a fault."""
    return _COUNTERS_BY_VERB.get(verb) or _COUNTERS_BY_GROUP.get(BY_STORED_NAME[verb].group, "link_faults")


class RunCounters(msgspec.Struct):
    """The counters of one run, or the sum of several. They show whether a passing run tested anything."""

    crashes: int = 0
    cuts: int = 0  # network partitions
    pauses: int = 0
    disk_faults: int = 0
    snapshots: int = 0
    config_changes: int = 0  # the number of times that a node reported a committed cluster membership
    truncations: int = 0  # of conflicting log entries
    leader_changes: int = 0
    # Some summaries of a run omit the counters below.
    link_faults: int = 0
    clock_faults: int = 0
    transfers: int = 0  # of leadership
    torn_writes: int = 0
    acked: int = 0  # acknowledged writes
    reads: int = 0
    unknown: int = 0  # operations with an unknown outcome
    retried: int = 0  # retries within a client session, which the store deduplicates

    @property
    def faults(self) -> int:
        """The number of injected faults.

        `config_changes` is excluded, because every new leader increments it even if the membership has not changed.
        """
        return (
            self.crashes
            + self.cuts
            + self.pauses
            + self.disk_faults
            + self.link_faults
            + self.clock_faults
            + self.transfers
        )

    def add(self, other: RunCounters) -> None:
        for field in self.__struct_fields__:
            setattr(self, field, getattr(self, field) + getattr(other, field))
