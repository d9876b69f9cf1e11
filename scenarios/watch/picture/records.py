"""Keeps the records that a run's picture may need."""

from collections.abc import Container, Iterator
from typing import Any, Final

from msgspec.structs import replace

from scenarios.spec.picture import PICTURE_PREFIX, VERDICT_PREFIX, PictureSpec, StepRule
from scenarios.spec.sources import COMPARISON, evaluate_test, format_value, kind_of, parse_source, record_payload
from scenarios.watch.messages import Record, RecordLines, record_time_ns
from scenarios.watch.picture.default import ANY_LEDGER_RECORD, find_picture
from scenarios.watch.run_view import PICTURE_RECORDS_MAX, PictureRecord, RunView

VERDICT_FILE: Final = "verdict.json"


def keep_picture_records(run: RunView, batch: RecordLines) -> RunView:
    picture = find_picture(run.view_spec)
    rules = [(index, rule) for index, rule in enumerate(picture.step) if _reads_file(rule, batch.file)]
    variables = picture.variables
    added = []
    for number, record in enumerate(batch.lines if rules else (), batch.first):
        kind = read_kind(batch.file, record)
        fields = _list_fields(batch.file, record)
        possible = [(index, rule) for index, rule in rules if _may_match(rule, fields, variables)]
        indexes = tuple(index for index, rule in possible if rule.source.partition(":")[2] in (kind, "*"))
        # The outcome of a request may lack the request's fields.
        if indexes or (possible and kind == "invoke"):
            added.append(PictureRecord(record_time_ns(record), batch.file, number, fields, indexes))
    if not added:
        return run
    records = sorted((*run.picture_records, *added), key=lambda each: (each.at_ns, each.file, each.number))
    return replace(run, picture_records=tuple(records[:PICTURE_RECORDS_MAX]))


def read_kind(file: str, record: Record) -> str:
    """Return the KIND by which a rule's source names a record."""
    if file == "faults.jsonl":
        return str(record.get("do")) if record.get("phase") == "hit" else ""
    return str(record.get("event")) if file.startswith("picture/") else kind_of(file, record)


def list_verdict_records(run: RunView, picture: PictureSpec) -> Iterator[PictureRecord]:
    """Yield a record for each subject of each violation that the verdict lists."""
    for number, violation in enumerate(run.outcome.violations.evidence if run.outcome else (), 1):
        indexes = tuple(i for i, rule in enumerate(picture.step) if rule.source == VERDICT_PREFIX + violation.rule)
        for subject in violation.subjects or ():
            yield PictureRecord(run.ended_ns or run.now_ns, VERDICT_FILE, number, {picture.follow: subject}, indexes)


def _reads_file(rule: StepRule, file: str) -> bool:
    if rule.source.startswith(VERDICT_PREFIX):
        return False
    if rule.source.startswith(PICTURE_PREFIX):
        return file.startswith("picture/")
    if rule.source.startswith("hit:"):
        return file == "faults.jsonl"
    return (
        file.startswith("ledger/") if rule.source == ANY_LEDGER_RECORD else parse_source(rule.source).matches_file(file)
    )


def _list_fields(file: str, record: Record) -> dict[str, Any]:
    return {"process": file.partition("/")[2].removesuffix(".jsonl"), **record, **record_payload(record)}


def _may_match(rule: StepRule, fields: dict[str, Any], variables: Container[str]) -> bool:
    """Apply the conditions that need no other record, so that a flood of unwanted ones is never kept."""
    return all(
        meets_condition(wanted, wanted, fields[name])
        for name, wanted in rule.where.items()
        if name in fields and name not in variables and "{" not in wanted
    )


def meets_condition(template: str, wanted: str, value: object) -> bool:
    """Test a value. `wanted` is `template` after filling in its placeholders, which cannot make it a comparison."""
    return evaluate_test(wanted, value) if COMPARISON.match(template) else format_value(value) == wanted
