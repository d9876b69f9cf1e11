"""Prints the lasting changes of server drills: whole for `faultline drills --changes`, and briefly below its tables."""

import shlex
import time
from collections.abc import Iterable, Iterator, Sequence

from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from scenarios.drill.report.change_risks import Risk
from scenarios.drill.report.debrief.harms import list_harm_facts
from scenarios.drill.report.lasting_changes import LastingChanges, find_lasting_changes
from scenarios.drill.report.results import Result
from tui.cli.drill.report import format_headline
from tui.cli.wrapping import output_width, wrap_labelled

_RISKY_SHOWN_MAX = 3  # of each result, so that those of a team fit on a screen


def format_all_changes(results: Sequence[Result]) -> str:
    """Format every change of every server drill. The results with harm or risky changes come first."""
    paragraphs = []
    for result, changes in _list_by_urgency(results):
        entries = [("date", time.strftime("%Y-%m-%d %H:%M", time.localtime(result.drill.at_s)))]
        harms = _list_harms(result)
        entries += harms
        if not (changes.needs_review or harms):
            entries.append(("compared", "no lasting changes"))
        entries += changes.list_entries()
        paragraphs.append("\n".join([_format_heading(result), *_format_entries(entries)]))
    return "\n\n".join(paragraphs) or "There are no results of server drills, and only those record lasting changes."


def format_risky_changes(results: Sequence[Result]) -> Iterator[str]:
    for result, changes in _list_by_urgency(results):
        harms = _list_harms(result)
        if not (changes.risky or harms):
            return
        shown = changes.changes[: min(changes.risky, _RISKY_SHOWN_MAX)]
        yield ""
        yield _format_heading(result)
        yield from _format_entries(harms[:_RISKY_SHOWN_MAX])
        yield from _format_entries((change.label, change.text) for change in shown)
        if hidden := changes.count - len(shown) + len(harms[_RISKY_SHOWN_MAX:]):
            yield f"  and {format_count(hidden, 'more change')}"


def explain_change_column(results: Sequence[Result], files: Sequence[str] = ()) -> Iterator[str]:
    """Yield the legend of the column "changes", and the command that prints them. `files` are those of `drills`."""
    found = [changes for _, changes in _list_by_urgency(results)]
    if not any(changes.needs_review for changes in found):
        return
    legend = "changes (chg): what was left changed on the servers, which is not scored."
    yield ""
    yield from wrap_words(legend, output_width(), next_prefix="  ")
    if any(changes.risky for changes in found):
        yield "  !  some are risky: a removal, or a change to access, durability or integrity"
    if any(changes.compared != "full" for changes in found):
        yield "  ?  there may be more: the servers were not compared, or only in part"
    advice = mask_controls(f"To review them all: {shlex.join(['faultline', 'drills', '--changes', *files])}")
    yield advice if len(advice) <= output_width() else "To review them all, repeat this command with --changes."


def _list_by_urgency(results: Sequence[Result]) -> list[tuple[Result, LastingChanges]]:
    found = [(result, changes) for result in results if (changes := find_lasting_changes(result.drill)) is not None]
    return sorted(found, key=lambda entry: (not _list_harms(entry[0]), not entry[1].risky, not entry[1].needs_review))


def _list_harms(result: Result) -> list[tuple[str, str]]:
    """Label each harm like a risky change of its kind."""
    labels = {"lost": Risk.REMOVAL.value, "opened": Risk.ACCESS.value}
    return [(labels.get(label, label), statement.text) for label, statement in list_harm_facts(result.drill.log)]


def _format_heading(result: Result) -> str:
    heading = ", ".join(filter(None, (result.person, format_headline(result.drill))))
    return wrap_labelled(mask_controls(heading))


def _format_entries(entries: Iterable[tuple[str, str]]) -> list[str]:
    return [wrap_labelled(mask_controls(f"  {label:<10}  {text}")) for label, text in entries]
