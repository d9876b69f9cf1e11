"""Tells whether the conversion of a column to another type has wiped it, from a sample of the table's rows.

A conversion may print every value differently and lose nothing, as when euros become cents. It has certainly lost data
if rows that had different values now all have the same one, as after `USING 0`.
"""

from collections import Counter, defaultdict
from collections.abc import Collection

from scenarios.drill.servers.harms.inventory import Sample


def has_wiped_column(before: Sample, after: Sample, updated_keys: Collection[str], unnamed_updates: float) -> bool:
    """The application has updated the rows with `updated_keys`, and at most `unnamed_updates` others."""
    columns = defaultdict[int, list[tuple[int, int]]](list)
    for key in (before.keys() & after.keys()) - set(updated_keys):
        for place, change in enumerate(zip(before[key], after[key], strict=False)):
            columns[place].append(change)
    return any(_is_wiped(changes, unnamed_updates) for changes in columns.values())


def _is_wiped(changes: list[tuple[int, int]], unnamed_updates: float) -> bool:
    constant, constant_count = Counter(new for _, new in changes).most_common(1)[0]
    if len(changes) - constant_count > unnamed_updates:
        return False
    old_counts = Counter(old for old, new in changes if new == constant)
    merged_count = constant_count - max(old_counts.values())
    return merged_count > unnamed_updates
