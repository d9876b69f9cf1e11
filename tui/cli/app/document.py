"""Builds the JSON report of `faultline app`."""

from cluster.user_systems.app_cells.plan import Cell
from cluster.user_systems.app_cells.story import CellStory
from cluster.user_systems.app_cells.table import Failure, Table
from tui.cli.app import wording
from tui.cli.app.unseen import explain_unseen


def build_document(table: Table, page: str, *, is_real_time: bool) -> dict[str, object]:
    verdict = table.derive_verdict()
    plan = table.plan
    return {
        "verdict": verdict.kind.value,
        **verdict.document(),
        "file": table.file.path,
        "real_time": is_real_time,
        "checks": [check.name for check in table.file.checks],
        "requests": plan.request_count if plan else 0,
        "kinds": plan.kind_count if plan else 0,
        "baseline_failure": table.baseline_story and _document_story(table.baseline_story),
        "baseline_log": table.exit_log_path,
        "cells": [_document_cell(table, cell) for cell in table.cells],
        "failures": [_document_failure(failure) for failure in table.failures],
        "not_tried": wording.list_untried(table) if plan else list(map(explain_unseen, table.unseen)),
        "notes": wording.list_notes(table),
        "page": page,
    }


def _document_cell(table: Table, cell: Cell) -> dict[str, object]:
    result = table.results.get(cell)
    row = cell.row
    return {
        "name": cell.describe(),
        "caller": row.caller,
        "target": row.target,
        "request": row.name if row.caller else "",
        "shapes": list(row.shapes),
        "fault": cell.column if row.caller else "restart",
        "result": result.state if result else "not run",
        "reason": result.reason if result else "",
        "failed_checks": list(result.checks) if result else [],
        "failures": table.list_letters(cell),
        "exited_drivers": list(result.exited) if result else [],
        "dropped_requests": list(result.dropped) if result else [],
        "notes": list(result.notes) if result else [],
    }


def _document_failure(failure: Failure) -> dict[str, object]:
    return {
        "letter": failure.letter,
        "check": failure.check,
        "example": failure.example.describe(),
        "cells": [cell.describe() for cell in failure.stories],
        "story": _document_story(failure.story),
        "repro": failure.repro,
        "page": failure.page,
    }


def _document_story(story: CellStory) -> dict[str, object]:
    lines = [{"mark": line.mark, "text": line.text} for line in story.lines]
    return {"headline": story.headline, "lines": lines, "advice": list(story.advice)}
