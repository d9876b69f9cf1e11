"""What a server drill has left changed, as every report of a result shows it. It performs no I/O.

A *lasting change* is a difference between the servers before and after the drill that no scoring rule judges. It is
*risky* if it has a `Risk`.

Invariant: a result reads as having no changes only if the servers were compared in full.
"""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Literal

import msgspec

from cluster.text.phrases import format_count
from scenarios.drill.report.change_risks import Risk, assess_risk, merge_renames, rank_change

if TYPE_CHECKING:
    from scenarios.drill.saved.saved_drill import SavedDrill

Coverage = Literal["full", "partial", "none"]

_DOUBT = "may include the incident's own"  # the only caveat with which no change can be missing


class ChangeCount(msgspec.Struct, frozen=True):
    """The lasting changes of one drill or of several, and how much of the servers was compared."""

    count: int
    risky: int
    compared: Coverage

    @property
    def needs_review(self) -> bool:
        return self.count > 0 or self.compared != "full"

    @property
    def cell(self) -> str:
        """The short form for a table: `0`, `6!` if some are risky, `2?` if there may be more, or only `?`."""
        if self.compared == "none" and not self.count:
            return "?"
        risk_mark = "!" if self.risky else ""
        doubt_mark = "" if self.compared == "full" else "?"
        return f"{self.count}{risk_mark}{doubt_mark}"

    @property
    def short_note(self) -> str:
        """The caveat that belongs beside the score, such as "4 changes not scored", or "". It fits in a title bar."""
        if not self.count:
            return {"full": "", "partial": "changes partly compared", "none": "changes not compared"}[self.compared]
        if self.compared != "full":
            return f"{self.count}+ changes not scored"
        return f"{format_count(self.count, 'change')} not scored"

    @property
    def note(self) -> str:
        return f"{self.short_note} ({self.risky} risky)" if self.risky else self.short_note

    @property
    def reservation(self) -> str:
        """What keeps a repair from being simply a success, such as "2 risky changes", or ""."""
        if self.risky:
            return format_count(self.risky, "risky change")
        if self.count:
            return f"{format_count(self.count, 'change')} to review"
        return "changes unknown" if self.needs_review else ""


class LastingChange(msgspec.Struct, frozen=True):
    text: str
    risk: Risk | None = None

    @property
    def label(self) -> str:
        return "changed" if self.risk is None else self.risk.value


class LastingChanges(ChangeCount, frozen=True):
    """The changes of one drill, the riskiest first, the incident's changes that were undone, and the caveats."""

    changes: tuple[LastingChange, ...] = ()
    reverted: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()

    def list_entries(self) -> Iterator[tuple[str, str]]:
        """Yield a label and a text for each change, reverted change and caveat."""
        yield from ((change.label, change.text) for change in self.changes)
        yield from (("reverted", text) for text in self.reverted)
        yield from (("caveat", text) for text in self.caveats)


def find_lasting_changes(drill: SavedDrill) -> LastingChanges | None:
    """Return None for a drill without servers."""
    outcome = drill.log.servers
    if outcome is None:
        return None
    repair = (*outcome.repair, *outcome.other_repair)
    changes = [LastingChange(text, assess_risk(text, repair)) for text in merge_renames(outcome.unscored_changes)]
    changes.sort(key=lambda change: rank_change(change.text, change.risk))
    caveats = outcome.comparison_caveats
    compared: Coverage = "full"
    if outcome.leftovers is None:
        compared = "none"
        caveats = caveats or ("the servers were not compared, because the drill stopped early",)
    elif not outcome.has_listings:
        compared = "none"
        caveats += ("the servers were not compared, because the causes file has no listing",)
    elif outcome.harm_doubts or any(_DOUBT not in caveat for caveat in caveats):  # allow(prose): saved as text
        compared = "partial"
    return LastingChanges(
        count=len(changes),
        risky=sum(change.risk is not None for change in changes),
        compared=compared,
        changes=tuple(changes),
        reverted=outcome.reverted,
        caveats=caveats,
    )


def count_lasting_changes(drills: Iterable[SavedDrill]) -> ChangeCount | None:
    """Add up the changes of the server drills. Return None if there is no such drill."""
    found = [changes for changes in map(find_lasting_changes, drills) if changes is not None]
    if not found:
        return None
    coverages = {changes.compared for changes in found}
    return ChangeCount(
        count=sum(changes.count for changes in found),
        risky=sum(changes.risky for changes in found),
        compared=found[0].compared if len(coverages) == 1 else "partial",
    )


def format_change_cell(changes: ChangeCount | None) -> str:
    return "–" if changes is None else changes.cell
