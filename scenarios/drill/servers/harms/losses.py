"""Finds the items that a store has lost, and that the application's own writes do not explain.

Two tests apply to each collection:

1. Every old item must still be there, unless the application has deleted or updated it. A request that names its item
   excuses that one. Any other excuses as many as its response reports.
2. The count must add up, which covers the items that were written during the incident. For example, `jobs` has 0 items
   at the start, and 1 after the injection of a poison message. The application then pushes 40 and pops 11, so at least
   29 must be left. Removing the poison message leaves 29, and deleting the list leaves none.

An item that has moved is found by its content, but the content of one that the application has updated is unknown. Such
a row is found by its key, in a *successor* of its table: the table under another name, or a new one with its columns.
A Redis counter is found by its last value. Any other item can only be matched with a *spare* one, which is in a new
collection and has no other explanation.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from cluster.core.types import NodeId
from scenarios.drill.servers.harms import items
from scenarios.drill.servers.harms.conversions import has_wiped_column
from scenarios.drill.servers.harms.inventory import TABLE_PREFIX, Inventory, Table
from scenarios.drill.servers.harms.key_reader import STRING_MARK, hash_key, hash_string
from scenarios.drill.servers.harms.writes import UNKNOWN, Write, WriteLog


class Loss(NamedTuple):
    """What one collection has lost.

    Attributes:
        deleted: A lower bound, which includes the `old_deleted` items.
        uncertain: How many more may have been deleted, because they were written while an inventory was taken.
        is_written: Whether the application writes to the collection.
        doubt: Why the loss may not be the trainee's, or "".
    """

    deleted: int
    old_deleted: int
    overwritten: int
    uncertain: int
    is_emptied: bool
    is_written: bool
    unit: Literal["row", "key", "element"]
    doubt: str

    @property
    def total(self) -> int:
        return self.deleted + self.overwritten


@dataclass(slots=True)
class _Tally:
    """The old items of a collection that are missing, apart from those that the application has named.

    Attributes:
        updated_deleted: How many of the `deleted` ones the application had updated by their keys.
    """

    deleted: int = 0
    updated_deleted: int = 0
    overwritten: int = 0
    moved: int = 0
    has_whole_keys: bool = False


class _Activity:
    """The application's writes to one collection, until the last inventory."""

    def __init__(self, writes: Iterable[Write], table: Table | None, end: Inventory) -> None:
        self.table = table
        self.writes = [write for write in writes if write.sent_us <= end.ended_us]
        self.removed_keys: set[str] = set()
        self.updated_keys: set[str] = set()
        self.lasting_keys: set[str] = set()
        self.last_counts: dict[str, int] = {}  # by key; 0 if its last update was no increment
        self._struck_keys: set[str] = set()
        self.unnamed_removals = 0.0
        unnamed_updates: dict[object, float] = {}  # updating one row again excuses no other
        for index, write in enumerate(self.writes):
            key = self._identify(write.target)
            if not key:
                self.unnamed_removals += write.removed
                subject = write.target or index
                unnamed_updates[subject] = max(write.updated, unnamed_updates.get(subject, 0))
            elif write.removed:
                self.removed_keys.add(key)
            elif write.updated:
                self.updated_keys.add(key)
                self.last_counts[key] = write.counter
            if write.sets_key and write.ended_us <= end.began_us:
                self.lasting_keys.add(key)
        self.unnamed_updates = sum(unnamed_updates.values())
        self.lasting_keys -= self.removed_keys

    def _identify(self, target: str) -> str:
        """Return the key by which an inventory lists the item that a request names, or ""."""
        if self.table is None:
            return target and hash_key(target)
        number = re.fullmatch(rf"{re.escape(self.table.integer_key)} = '?(-?[1-9][0-9]*)'?", target)
        return number[1] if number else ""

    def count_expected(self, count: int, earlier: Inventory, end: Inventory) -> float:
        """Return how many items `end` must have at least, if `earlier` has `count`."""
        added = sum(
            each.added for each in self.writes if earlier.ended_us <= each.sent_us <= each.ended_us <= end.began_us
        )
        return count + added - sum(each.removed for each in self.writes if each.ended_us >= earlier.began_us)

    def count_uncertain(self, inventories: Sequence[Inventory]) -> int:
        def overlaps(write: Write) -> bool:
            return any(write.sent_us <= each.ended_us and each.began_us <= write.ended_us for each in inventories)

        return sum(bool(write.added or write.removed) for write in self.writes if overlaps(write))

    def forget_keys(self, keys: set[str], injected: Inventory) -> None:
        """Leave out the keys that the injection has removed, unless the application has set them again since."""
        later = {
            self._identify(each.target) for each in self.writes if each.sets_key and each.sent_us > injected.ended_us
        }
        self.lasting_keys -= keys - later
        self._struck_keys = keys

    def list_reset_counts(self, injected: Inventory) -> list[int]:
        """Return the last value of each counter that has started again since the injection, and was not restored."""
        if not all(write.counter for write in self.writes if write.sets_key or write.removed):
            return []  # the application resets them itself
        increments = defaultdict[str, list[Write]](list)
        for write in self.writes:
            if write.counter and write.target and self._identify(write.target) not in self._struck_keys:
                increments[write.target].append(write)
        return [count for writes in increments.values() if (count := _find_count_before_reset(writes, injected))]


def _find_count_before_reset(increments: list[Write], injected: Inventory) -> int:
    for restart in increments:
        if restart.counter == 1 and restart.sent_us > injected.ended_us:
            earlier = [each.counter for each in increments if each.ended_us < restart.sent_us]
            later = [each.counter for each in increments if each.sent_us >= restart.sent_us]
            has_jumped = max(later) > len(later) + len(earlier[-1:])  # one request may have been in flight
            return 0 if has_jumped else max(earlier, default=0)
    return 0


def find_losses(
    start: Inventory, injected: Inventory, end: Inventory, log: WriteLog, servers: Collection[NodeId]
) -> dict[str, Loss]:
    """Return the collections that have lost items, or may have. This reads the inventories' files."""
    return _Comparison(start, injected, end, log, servers).run()


class _Comparison:
    def __init__(
        self, start: Inventory, injected: Inventory, end: Inventory, log: WriteLog, servers: Collection[NodeId]
    ) -> None:
        self._start = start
        self._injected = injected
        self._end = end
        self._log = log
        self._servers = servers
        self._tables = start.tables
        self._end_tables = end.tables
        self._bare_names = Counter(table.bare_name for table in self._tables.values())
        self._caches = log.list_caches(servers)
        # allow(prose): the name of a collection
        written_keys = {name for name in log.list_collections(servers) if not name.startswith(TABLE_PREFIX)}
        names = (start.counts.keys() | self._tables.keys() | written_keys) - self._caches
        self._activities = {name: self._read_activity(name) for name in names}
        self._tallies = defaultdict[str, _Tally](_Tally)
        known = injected.counts.keys() | self._caches
        known |= {name for name, activity in self._activities.items() if activity.writes}
        self._new_counts = {name: count for name, count in end.counts.items() if name not in known}
        self._successors = set(self._list_successors())

    def _list_successors(self) -> Iterator[tuple[str, str]]:
        for name, table in self._tables.items():
            for other_name, other in self._end_tables.items():
                is_copy = other_name in self._new_counts and other.columns == table.columns
                if other_name != name and (0 != table.oid == other.oid or is_copy):
                    yield name, other_name

    def _read_activity(self, name: str) -> _Activity:
        table = self._tables.get(name)
        writes = self._log.list_writes(self._servers, name if table is None else TABLE_PREFIX + table.bare_name)
        return _Activity(writes, table, self._end)

    def run(self) -> dict[str, Loss]:
        for name, keys in items.find_absent(self._injected.items, self._list_lasting_keys()).items():
            self._activities[name].forget_keys(keys, self._injected)
        self._absent_keys = items.find_absent(self._end.items, self._list_lasting_keys())
        written = [(name, key) for name, each in self._activities.items() for key in each.updated_keys]
        paths = self._start.items, self._injected.items, self._end.items
        for item in items.list_missing(*paths, written, self._successors):
            if item.collection in self._activities:
                self._add_missing(item)
        self._moved = sum(tally.moved for tally in self._tallies.values())
        losses = {name: self._measure(name) for name in sorted(self._activities)}
        return {name: loss for name, loss in losses.items() if loss.total or loss.uncertain}

    def _list_lasting_keys(self) -> list[tuple[str, str]]:
        return [(name, key) for name, activity in self._activities.items() for key in activity.lasting_keys]

    def _add_missing(self, item: items.MissingItem) -> None:
        activity = self._activities[item.collection]
        tally = self._tallies[item.collection]
        tally.has_whole_keys |= item.key.startswith(STRING_MARK)
        self._absent_keys.get(item.collection, set()).discard(item.key)  # so that it counts once
        has_key = activity.table is None or activity.table.has_key
        if item.has_moved:
            tally.moved += 1
        elif item.key in activity.removed_keys:
            return
        elif has_key and item.is_key_present:
            if item.key not in activity.updated_keys:
                tally.overwritten += 1
        elif not (count := activity.last_counts.get(item.key)):
            tally.deleted += 1
            if item.key in activity.updated_keys:
                tally.updated_deleted += 1
        elif self._has_counter_moved(count):
            tally.moved += 1
        else:
            tally.deleted += 1

    def _has_counter_moved(self, count: int) -> bool:
        return bool(self._new_counts) and items.has_content(self._end.items, self._new_counts, hash_string(str(count)))

    def _count_spare_items(self, name: str) -> int:
        """Count the spare items to which those of a collection may have moved: none in another table's successor."""
        foreign = {successor for _, successor in self._successors if (name, successor) not in self._successors}
        added = sum(self._new_counts.values())
        added_elsewhere = sum(self._new_counts.get(successor, 0) for successor in foreign)
        return max(0, added - max(self._moved, added_elsewhere))

    def _count_maybe_moved(self, name: str) -> int:
        """Count the deleted items of Redis that the application may have updated, and that match a spare item."""
        activity = self._activities[name]
        tally = self._tallies[name]
        if activity.table is not None or not tally.deleted:
            return 0
        updated = min(tally.deleted, tally.updated_deleted + activity.unnamed_updates)
        # If the application has set a field again after the move, its earlier content is one of the spare items.
        spare = max(0, self._count_spare_items(name) - tally.overwritten)
        return int(min(updated, spare))

    def _measure(self, name: str) -> Loss:
        activity = self._activities[name]
        tally = self._tallies[name]
        table = activity.table
        removals = activity.unnamed_removals
        has_elements = table is None and not (tally.has_whole_keys or activity.updated_keys)
        is_unbounded = removals == UNKNOWN or (has_elements and any(write.ends_key for write in activity.writes))
        if is_unbounded:
            removals = 0
        if table is not None and not table.has_key:  # an updated row looks like a deleted one
            is_unbounded |= activity.unnamed_updates == UNKNOWN
            removals += 0 if is_unbounded else activity.unnamed_updates
        maybe_moved = self._count_maybe_moved(name)
        if tally.moved:  # the others have moved with these
            removals += maybe_moved
        old_deleted = int(max(0, tally.deleted - removals))
        is_rekeyed = table is not None and table.has_other_key_type(self._find_end_table(name, table))
        shortfall = self._count_shortfall(name, table) if table is not None and is_rekeyed else 0
        if shortfall:  # no row can be recognized by its key, so only the count proves a loss
            old_deleted = min(old_deleted, shortfall)
        newer_deleted = 0 if is_unbounded else self._count_newer_deleted(name, old_deleted)
        updates = 0 if activity.unnamed_updates == UNKNOWN else activity.unnamed_updates
        overwritten = int(max(0, tally.overwritten - updates))
        doubt = self._find_doubt(
            name, has_deletions=bool(old_deleted + newer_deleted), has_overwrites=bool(overwritten)
        )
        if is_rekeyed and not shortfall:
            doubt = "the type of its key has changed"
        if not tally.moved and 0 < old_deleted + newer_deleted + overwritten <= maybe_moved:
            doubt = "the application changes it too, and a new key may hold what is missing"
        if is_unbounded or (overwritten and activity.unnamed_updates == UNKNOWN and not old_deleted + newer_deleted):
            doubt = "the application changes it too, and its requests do not show how much"
        elif activity.unnamed_updates == UNKNOWN:
            overwritten = 0
        unit: Literal["row", "key", "element"] = "element" if has_elements else "key"
        if table is not None:
            unit = "row"
        reset_count = sum(not self._has_counter_moved(count) for count in activity.list_reset_counts(self._injected))
        return Loss(
            deleted=old_deleted + newer_deleted,
            old_deleted=old_deleted,
            overwritten=overwritten or reset_count,
            uncertain=activity.count_uncertain((self._start, self._injected, self._end)),
            is_emptied=not self._end.counts.get(name),
            is_written=bool(activity.writes),
            unit=unit,
            doubt=doubt,
        )

    def _find_end_table(self, name: str, table: Table) -> Table:
        successors = (self._end_tables[other] for old, other in sorted(self._successors) if old == name)
        return self._end_tables.get(name) or next(successors, table)

    def _count_expected(self, name: str) -> float:
        return min(
            self._activities[name].count_expected(earlier.counts.get(name, 0), earlier, self._end)
            for earlier in (self._start, self._injected)
        )

    def _count_shortfall(self, name: str, table: Table) -> int:
        count = self._end.counts.get(TABLE_PREFIX + self._find_end_table(name, table).name, 0)
        return int(max(0, self._count_expected(name) - count))

    def _count_newer_deleted(self, name: str, old_deleted: int) -> int:
        activity = self._activities[name]
        if activity.table is not None and self._bare_names[activity.table.bare_name] > 1:
            return 0  # the records do not show the schema
        deficit = self._count_expected(name) - self._end.counts.get(name, 0) - self._tallies[name].moved - old_deleted
        absent_count = len(self._absent_keys.get(name, ())) - activity.unnamed_removals
        missing = max(deficit, absent_count)
        return int(max(0, missing - self._count_spare_items(name))) if missing > 0 else 0

    def _find_doubt(self, name: str, *, has_deletions: bool, has_overwrites: bool) -> str:
        activity = self._activities[name]
        if self._log.has_gaps and any(write.removed or write.updated for write in activity.writes):
            return "the application changes it too, with more requests than the proxies record"
        if activity.table is None:
            return self._find_similar_cache(name)
        for parent in activity.table.parents:
            if any(write.removed for write in self._log.list_writes(self._servers, TABLE_PREFIX + parent)):
                return f"the application's deletions from {parent} cascade to it"
        now = self._find_end_table(name, activity.table)
        has_same_columns = now.types.count(", ") == activity.table.types.count(", ")
        is_retyped = has_same_columns and now.types != activity.table.types
        if is_retyped and (has_overwrites or not now.has_key or not has_deletions):
            samples = self._start.find_sample(activity.table), self._end.find_sample(now)
            if not has_wiped_column(*samples, activity.updated_keys, activity.unnamed_updates):
                return "the type of a column has changed"
        return ""

    def _find_similar_cache(self, name: str) -> str:
        """With the caches `page:about:*` and `page:help:*`, the second word is a value, so `page:faq:*` may be one."""
        first_word = name.partition(":")[0]
        siblings = [cache for cache in self._caches if cache.partition(":")[0] == first_word]
        return "the application refills similar keys, so it may be a cache" if len(siblings) > 1 else ""
