"""Formats the evidence behind an application's verdict, for the reports of `own` and `sim`."""

from collections.abc import Iterable, Sequence

from rich.cells import cell_len, set_cell_size

from cluster.telemetry.applications.work import NO_RESPONSE, RequestKind, Work, select_telling
from cluster.telemetry.event_types.traffic import PHASE_FINISHING, PhaseChanged
from cluster.telemetry.events import Event
from cluster.text.phrases import format_count
from cluster.user_systems.decoding.model import LOGIN
from tui.cli.exits import GOOD, print_error
from tui.cli.script_report import LABEL_WIDTH, Row, list_rows

_KINDS_SHOWN_MAX = 6  # so that a passing report fits on a screen of 24 rows
_STRIKES_SHOWN_MAX = 4
_TABLE_WIDTH = 80 - LABEL_WIDTH - 1


def work_rows(work: Work) -> list[Row]:
    """Return a table of the commonest kinds of request, and the requests that the user's faults have struck."""
    kinds = _select_kinds(work)
    rows = list_rows("requests", _format_table(kinds, has_faults=work.has_faults) if kinds else ["none was seen"])
    strikes = dict.fromkeys(f"{each.verb} {each.node} after `{each.label}`" for each in work.strikes)
    rows += [("struck", text) for text in list(strikes)[:_STRIKES_SHOWN_MAX]]
    if len(strikes) > _STRIKES_SHOWN_MAX:
        rows.append(("", f"and {len(strikes) - _STRIKES_SHOWN_MAX} more (see --json)"))
    return rows


def print_waits(batch: Iterable[Event]) -> None:
    """Say why the end of a run takes longer than usual."""
    for event in batch:
        if isinstance(event, PhaseChanged) and event.phase == PHASE_FINISHING and event.detail:
            print_error(event.detail, GOOD)


def _select_kinds(work: Work) -> list[RequestKind]:
    """A routine request is listed only if it was struck, as `COMMIT` often is, or if it is a refused login."""
    kinds = select_telling(work.kinds)
    kinds += [kind for kind in work.kinds if (kind.struck or _is_locked_out(kind, work)) and kind not in kinds]
    return sorted((kind for kind in kinds if kind.succeeded or kind.failed), key=_rank)


def _is_locked_out(kind: RequestKind, work: Work) -> bool:
    """A restarting server refuses logins too, but then its caller has other requests."""
    others = (each for each in work.kinds if (each.caller, each.target) == (kind.caller, kind.target))
    return kind.shape == LOGIN and not any(each.is_work for each in others)


def _rank(kind: RequestKind) -> tuple[bool, bool, bool, int]:
    return not kind.is_work, not kind.is_from_driver, not kind.struck, -kind.succeeded - kind.failed


def _format_table(kinds: Sequence[RequestKind], *, has_faults: bool) -> list[str]:
    groups = [[kind] for kind in kinds]
    if len(kinds) > _KINDS_SHOWN_MAX + 1:
        groups[_KINDS_SHOWN_MAX:] = [list(kinds[_KINDS_SHOWN_MAX:])]
    headings = ("before", "struck", "after") if has_faults else ("succeeded", "failed")
    columns = []
    for heading in headings:
        cells = [heading, *(f"{sum(getattr(kind, heading) for kind in group):,}" for group in groups)]
        width = max(map(len, cells))
        columns.append([cell.rjust(width + 2) for cell in cells])
    figures = ["".join(cells) for cells in zip(*columns, strict=True)]
    name_width = _TABLE_WIDTH - len(figures[0])
    title = "Successes before and after the faults:" if has_faults else "Results without any fault:"
    names = [title, *(_name_group(group, name_width) for group in groups)]
    lines = [set_cell_size(name, name_width) + text for name, text in zip(names, figures, strict=True)]
    if has_faults:
        lines.append("(struck: how often a fault was aimed at the request)")
    return [_summarize(kinds), *lines]


def _summarize(kinds: Sequence[RequestKind]) -> str:
    succeeded = sum(kind.succeeded for kind in kinds)
    unanswered = sum(kind.errors.get(NO_RESPONSE, 0) for kind in kinds)
    errors = sum(kind.failed for kind in kinds) - unanswered
    return f"{succeeded:,} succeeded, {errors:,} got an error, {unanswered:,} got no response"


def _name_group(group: Sequence[RequestKind], width: int) -> str:
    if len(group) > 1:
        return f"{format_count(len(group), 'other kind')} (see --json)"
    [kind] = group
    result = _find_usual_result(kind)
    suffix = f" → {_shorten(result, width // 4)}" if result else ""
    return _shorten(f"{kind.caller} to {kind.target}: {kind.shape}", width - cell_len(suffix)) + suffix


def _find_usual_result(kind: RequestKind) -> str:
    """Long faults can fail most requests of a correct application, so an error stands only for a hopeless kind."""
    if not kind.succeeded:
        error = kind.commonest_error
        return error if error == NO_RESPONSE else error.partition(" ")[0].rstrip(":")  # such as 500 or ERROR
    return ", ".join(sorted(kind.statuses, key=kind.statuses.__getitem__, reverse=True))


def _shorten(text: str, width: int) -> str:
    return text if cell_len(text) <= width else set_cell_size(text, width - 1) + "…"
