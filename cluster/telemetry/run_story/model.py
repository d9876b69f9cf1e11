"""The story's types, and the operations that keep it ordered and bounded. Times are machine times."""

from enum import StrEnum, auto
from operator import attrgetter

import msgspec
from msgspec.structs import replace

from cluster.core.types import SECOND, Micros, NodeId

ENTRIES_MAX = 60
EFFECTS_MAX = 16  # per entry
OBSTACLES_MAX = 32
# Halving 100 nodes causes 5,000 suspicions, and a client that attaches receives the whole view in one frame.
PAIRS_MAX = 30_000
# Effects that stand alone share an entry for this long, so that a flapping detector adds few entries.
_ALONE_SPAN_US: Micros = 10 * SECOND

EntryId = int
ALONE: EntryId = 0  # the cause of an effect that no action explains


class ActionKind(StrEnum):
    NONE = auto()  # the entry's effects stand alone
    START = auto()
    FAULT = auto()
    REPAIR = auto()  # faults were healed or expired, or processes run again
    RUMOUR = auto()
    COMMAND = auto()
    SETTING = auto()  # `rtt`, `clients` or `set … at`
    UNDO = auto()  # of one of those
    MEMBERSHIP_CHANGE = auto()
    FAILED_COMMAND = auto()
    EXIT = auto()  # no fault explains the exit, but it has the effects of a crash


class EffectKind(StrEnum):
    ELECTED = auto()
    STEPPED_DOWN = auto()
    LEADER_CUT_OFF = auto()
    QUORUM_LOST = auto()
    QUORUM_BACK = auto()
    MEMBERS_CHANGED = auto()
    WRITES_BACK = auto()
    REQUESTS_STALLED = auto()
    REQUESTS_BACK = auto()
    CLIENTS_STOPPED = auto()  # in an outage
    RESPONSES_SLOW = auto()
    ZONE_UNSERVED = auto()
    ZONE_SERVED = auto()
    SUSPECTED = auto()
    MARKED_FAILED = auto()
    CLEARED = auto()
    RUMOUR_ARRIVED = auto()
    AUDIT_PASSED = auto()
    VIOLATED = auto()
    EXITED = auto()
    WARNED = auto()


# An entry has one effect of each of these kinds, however many nodes report it.
_MERGED_KINDS = frozenset(
    {EffectKind.SUSPECTED, EffectKind.MARKED_FAILED, EffectKind.CLEARED, EffectKind.RUMOUR_ARRIVED, EffectKind.WARNED}
)

# An entry has one effect of each of these kinds too, which adds up their durations.
_SUMMED_KINDS = frozenset(
    {EffectKind.REQUESTS_STALLED, EffectKind.REQUESTS_BACK, EffectKind.CLIENTS_STOPPED, EffectKind.RESPONSES_SLOW}
)


class Effect(msgspec.Struct, frozen=True):
    """Something that `nodes` did or underwent. A merged effect has its first time, but a rumour has its last arrival.

    Attributes:
        text: A rumour, a warning, a zone, or the description of a violation or an exit.
        pairs: When each observer first made this decision about each peer. `list_effects` turns it into `subjects`.
        counts: How often the decision was made about each peer. `list_effects` keeps it only if one was repeated.
        last_us: When the last of those decisions was made.
        repeats: How often a node has sent the same warning again.
        duration_us: The lab time of `outage_count` outages, or of the slow periods.
    """

    kind: EffectKind
    at_us: Micros
    nodes: tuple[NodeId, ...] = ()
    term: int = 0
    text: str = ""
    pairs: dict[NodeId, dict[NodeId, Micros]] = {}
    subjects: tuple[NodeId, ...] = ()
    duration_us: Micros = 0
    outage_count: int = 0
    counts: dict[NodeId, int] = {}
    last_us: Micros = 0
    repeats: int = 0

    @property
    def decision_count(self) -> int:
        """The number of decisions behind a result of `list_effects`."""
        return sum(self.counts.values()) or len(self.nodes) * len(self.subjects)


class Entry(msgspec.Struct, frozen=True):
    """An action and its effects.

    Attributes:
        text: The command, the rumour, or how a process exited. A repair has the command of its first fault.
        verb: The `FaultBegan.kind` of that fault.
        faults: The IDs of the faults that the action began or ended.
        nodes: A fault's targets, the nodes that a repair lets run, a rumour's origin, or the process that exited.
        detail: A command's response, or a repair's `FaultEnded.reason`.
        waiting: The nodes that a rumour has yet to reach.
        omitted: The number of effects that were dropped because of `EFFECTS_MAX`.
    """

    kind: ActionKind
    at_us: Micros
    text: str = ""
    id: EntryId = 0
    verb: str = ""
    faults: tuple[int, ...] = ()
    nodes: tuple[NodeId, ...] = ()
    detail: str = ""
    waiting: tuple[NodeId, ...] = ()
    effects: tuple[Effect, ...] = ()
    omitted: int = 0


class Obstacle(msgspec.Struct, frozen=True):
    """What the action `cause` did to the cluster, until the action `repair`. `fault` is 0 for an unexpected exit."""

    cause: EntryId
    fault: int
    began_us: Micros
    ended_us: Micros | None = None
    repair: EntryId = ALONE
    stopped: frozenset[NodeId] = frozenset()
    blocked: dict[NodeId, frozenset[NodeId]] = {}  # see `reachability.BlockedPeers`
    broken_disks: frozenset[NodeId] = frozenset()
    # The remaining fields name nodes that still work, but badly enough to explain a timeout.
    bad_disks: frozenset[NodeId] = frozenset()
    bad_links: frozenset[NodeId] = frozenset()
    bad_clocks: frozenset[NodeId] = frozenset()

    def outlasts(self, at_us: Micros) -> bool:
        return self.ended_us is None or self.ended_us > at_us


class Story(msgspec.Struct, frozen=True):
    """The entries in time order, and the state that is needed to place later effects.

    Attributes:
        election_cause: The cause of the next election, or None while the newest leader is in office.
        commit_cause: The entry under which the next commit will be reported, or None while writes commit.
        outage_cause: The cause of the outage that is under way, or None.
        outage_count, outage_us: The outages that have been added to entries.
        slow_cause: The cause of the newest slow period.
        suspicion_causes: The cause of each current suspicion, by observer and peer.
        stall_count: How often nodes detected a pause that no fault explains, most recently at `stalled_us`.
        timing_cause: The command that last made the election timeouts too short for the settings or the distances.
        places_changed_us: When a round trip or a node's own setting last changed, or 0.
        unserved_causes: The partition that has cut off the clients of each zone.
    """

    entries: tuple[Entry, ...] = ()
    last_id: EntryId = 0
    obstacles: tuple[Obstacle, ...] = ()
    has_quorum: bool = True
    election_cause: EntryId | None = None
    commit_cause: EntryId | None = None
    outage_cause: EntryId | None = None
    outage_count: int = 0
    outage_us: Micros = 0
    suspicion_causes: dict[NodeId, dict[NodeId, EntryId]] = {}
    stall_count: int = 0
    stalled_us: Micros = 0
    slow_cause: EntryId = ALONE
    timing_cause: EntryId = ALONE
    places_changed_us: Micros = 0
    unserved_causes: dict[str, EntryId] = {}

    @property
    def active_obstacles(self) -> list[Obstacle]:
        return [obstacle for obstacle in self.obstacles if obstacle.ended_us is None]

    def with_entry(self, entry: Entry) -> Story:
        """Add an entry, whose ID becomes `last_id`. Active faults and violations are evicted last."""
        entries = list(self.entries)
        active = {obstacle.cause for obstacle in self.active_obstacles}
        while len(entries) >= ENTRIES_MAX or sum(map(_count_pairs, entries)) > PAIRS_MAX:
            entries.remove(min(entries, key=lambda old: old.id in active or has_effect(old, EffectKind.VIOLATED)))
        entries.append(replace(entry, id=self.last_id + 1))
        return replace(self, entries=tuple(sorted(entries, key=attrgetter("at_us"))), last_id=self.last_id + 1)

    def with_changed_entry(self, entry: Entry) -> Story:
        return replace(self, entries=tuple([entry if old.id == entry.id else old for old in self.entries]))

    def with_effect(self, cause: EntryId, effect: Effect) -> Story:
        """Add an effect to the entry `cause`. It stands alone if there is no such entry, or if it precedes it."""
        for entry in reversed(self.entries):
            if entry.id == cause and entry.at_us <= effect.at_us:
                return self.with_changed_entry(_add_effect(entry, effect))
        for entry in self.entries[-1:]:
            has_room = len(entry.effects) < EFFECTS_MAX and effect.at_us - entry.at_us < _ALONE_SPAN_US
            if entry.kind is ActionKind.NONE and has_room:
                return self.with_changed_entry(_add_effect(entry, effect))
        return self.with_entry(Entry(ActionKind.NONE, effect.at_us, effects=(effect,)))

    def with_obstacle(self, obstacle: Obstacle) -> Story:
        obstacles = [*self.obstacles, obstacle]
        if len(obstacles) > OBSTACLES_MAX:
            obstacles.remove(min(obstacles, key=lambda old: (old.ended_us is None, old.ended_us or 0)))
        return replace(self, obstacles=tuple(obstacles))

    def with_changed_obstacle(self, old: Obstacle, new: Obstacle) -> Story:
        return replace(self, obstacles=tuple([new if each is old else each for each in self.obstacles]))


def has_effect(entry: Entry, kind: EffectKind) -> bool:
    return any(effect.kind is kind for effect in entry.effects)


def list_effects(entry: Entry) -> list[Effect]:
    """Return the effects in the order in which they began."""
    effects = [effect for effect in entry.effects if not effect.pairs]
    for effect in entry.effects:
        if effect.pairs:
            effects += _group_decisions(effect)
    return sorted(effects, key=attrgetter("at_us"))


def _group_decisions(effect: Effect) -> list[Effect]:
    """Return one effect for each group of observers that decided on the same peers, or one in all if they flapped."""
    if sum(effect.counts.values()) > sum(map(len, effect.pairs.values())):
        return [replace(effect, nodes=tuple(effect.pairs), pairs={}, subjects=tuple(sorted(effect.counts)))]
    groups: dict[tuple[NodeId, ...], list[NodeId]] = {}
    for observer, peers in effect.pairs.items():
        groups.setdefault(tuple(sorted(peers)), []).append(observer)
    grouped = []
    for subjects, observers in groups.items():
        first_us = min(min(effect.pairs[observer].values()) for observer in observers)
        grouped.append(Effect(effect.kind, first_us, tuple(observers), subjects=subjects))
    return grouped


def _count_pairs(entry: Entry) -> int:
    return sum(len(peers) for effect in entry.effects for peers in effect.pairs.values())


def _sum_effects(old: Effect, new: Effect) -> Effect:
    return replace(
        old,
        at_us=old.at_us if old.kind is EffectKind.RESPONSES_SLOW else new.at_us,
        duration_us=old.duration_us + new.duration_us,
        outage_count=old.outage_count + new.outage_count,
    )


def _merge_effects(old: Effect, new: Effect) -> Effect:
    pairs = dict(old.pairs)
    for observer, peers in new.pairs.items():
        pairs[observer] = peers | pairs.get(observer, {})
    counts = dict(old.counts)
    for subject, number in new.counts.items():
        counts[subject] = counts.get(subject, 0) + number
    merged = replace(
        old,
        at_us=min(old.at_us, new.at_us),
        last_us=max(old.last_us, new.last_us),
        nodes=tuple(dict.fromkeys(old.nodes + new.nodes)),
        pairs=pairs,
        counts=counts,
    )
    if old.kind is EffectKind.RUMOUR_ARRIVED:
        return replace(merged, at_us=max(old.at_us, new.at_us))
    if old.kind is EffectKind.WARNED and merged.nodes == old.nodes:
        return replace(merged, repeats=old.repeats + 1)
    return merged


def _add_effect(entry: Entry, effect: Effect) -> Entry:
    effects = list(entry.effects)
    for index, old in enumerate(effects):
        if old.kind is effect.kind and old.kind in _SUMMED_KINDS:
            effects[index] = _sum_effects(old, effect)
            return replace(entry, effects=tuple(effects))
        if old.kind is effect.kind and old.kind in _MERGED_KINDS and old.text == effect.text:
            effects[index] = _merge_effects(old, effect)
            return replace(entry, effects=tuple(effects))
    if len(effects) < EFFECTS_MAX:
        return replace(entry, effects=(*effects, effect))
    # The first effects show how it began, and the last ones how it stands. A total could not be restored.
    later = range(EFFECTS_MAX // 2, EFFECTS_MAX)
    del effects[next(index for index in later if not (effects[index].duration_us or effects[index].pairs))]
    return replace(entry, effects=(*effects, effect), omitted=entry.omitted + 1)
