"""The data behind the replay progress bar: the outline of a recorded cluster run, and the playback position.

The module `chapters` builds the outline.
"""

from bisect import bisect_right

import msgspec

from cluster.core.types import Micros


class Chapter(msgspec.Struct, frozen=True):
    """One chapter of a recording.

    Attributes:
        at_us: The start time, relative to the start of the lab.
        event_count: The number of events to replay when seeking to the chapter.
        descriptions: The descriptions of the chapter's events, in order.
        is_violation: Whether the chapter starts with a violation.
    """

    at_us: Micros
    event_count: int = msgspec.field(name="told")
    descriptions: tuple[str, ...] = msgspec.field(name="said")
    is_violation: bool = msgspec.field(default=False, name="harm")

    @property
    def text(self) -> str:
        return "; ".join(self.descriptions)


class LeaderSpan(msgspec.Struct, frozen=True):
    """A period in which one leader holds the Raft term `term`, or in which there is no leader (`term` is 0).

    `at_us` is the start of the period, relative to the start of the lab.
    """

    at_us: Micros
    term: int


class Outline(msgspec.Struct, frozen=True, eq=False):
    """The chapters and leader spans of a recording. Compared by identity, so that it is a cheap cache key.

    Attributes:
        leader_spans: The periods with and without a leader, in order.
        is_uneventful: Whether nothing happened between startup and shutdown.
    """

    chapters: tuple[Chapter, ...] = ()
    leader_spans: tuple[LeaderSpan, ...] = ()
    is_uneventful: bool = False

    def chapter_at(self, event_count: int) -> int:
        """Return the 1-based chapter number after `event_count` events, or 0 before the first chapter."""
        return bisect_right(self.chapters, event_count, key=lambda chapter: chapter.event_count)


class SearchMatches(msgspec.Struct, frozen=True):
    """The results of a search in a recording.

    Attributes:
        at_us: The times of the matches, relative to the start of the lab.
        is_complete: Whether the whole recording has been searched.
    """

    at_us: tuple[Micros, ...] = ()
    count: int = 0
    is_complete: bool = False


class PlaybackProgress(msgspec.Struct, frozen=True):
    """The playback position in a recording, with its 1-based chapter number and any search matches."""

    at_us: Micros
    length_us: Micros
    chapter: int
    outline: Outline
    matches: SearchMatches | None = None
