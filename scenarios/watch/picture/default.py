"""The picture of an incident that declares none."""

import re

from scenarios.spec.picture import PictureSpec, StepRule
from scenarios.spec.sources import parse_source
from scenarios.spec.view import ColumnStage, View
from scenarios.spec.view_matching import selectors_of

ANY_LEDGER_RECORD = "ledger:*"
_REQUEST_TEXTS = {"invoke": "asks for {f}", "ok": "{f} succeeds", "fail": "{f} fails", "info": "gets no answer"}


def find_picture(view: View) -> PictureSpec:
    """Return the declared picture, or else the view's diagram, or else a sequence of the table's records."""
    if view.picture is not None:
        return view.picture
    has_strip = any(column.strip for column in view.column)
    if view.ring or view.racks or view.texts or view.cells or view.tiles or has_strip:
        return PictureSpec(form="diagram")
    if view.curve and not view.column:
        return PictureSpec(form="chart")
    rules = [
        StepRule(
            source=selector.of,
            where=selector.where,
            follow=selector.row,
            sender="{caller}",
            text=(selector.text if isinstance(selector, ColumnStage) else "") or _name_source(selector.of),
        )
        for column in view.column
        for selector in selectors_of(column)
    ]
    rules.append(StepRule(source=ANY_LEDGER_RECORD, sender="{caller}", text="{kind}"))
    return PictureSpec(follow=view.rows, step=tuple(rules))


def _name_source(text: str) -> str:
    source = parse_source(text)
    return _REQUEST_TEXTS.get(source.kind, "") if source.folder == "history" else re.sub(r"[._]", " ", source.kind)
