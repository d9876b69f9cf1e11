"""The `[[drill.evidence]]` and `[drill.detail]` tables of an incident spec, which select records for an on-call drill.

    [[drill.evidence]]                  # log lines that count as evidence of the root cause
    source = "trace:lock.lost"
    violating = "order"                 # only those about an order that was involved in a violation

    [drill.detail]                      # a question whose answer is in the logs
    question = "Which worker lost its lock?"
    source = "trace:lock.lost"
    field = "process"

Each violation has *subjects*, which are the things that it concerns, such as an order ID, and *cites* the records that
prove it. A process is *faulted* if a fault paused, terminated or restarted it, or skewed its clock.

A spec uses an attribute's name as its TOML key, unless the attribute's description gives another, as in "(key `per`)".
"""

from collections.abc import Iterator
from typing import Final, Literal

import msgspec

from scenarios.spec.expressions import filtered_source_errors
from scenarios.spec.parts import SpecTable, empty_text_errors, unknown_value_error

FAULTED: Final = "faulted"  # the value of `EvidenceRule.gap_process` that selects injected pauses and terminations


class RecordSelection(SpecTable, frozen=True, kw_only=True):
    """The keys with which a table selects records: a source, and filters that apply in the order listed here.

    Attributes:
        source: The records to start from. For example, "ledger/payd:charged" means the `charged` records in the file
            `ledger/payd.jsonl`. "ledger:refused where left > 0" covers all processes, and tests the field `left`.
        subject_field (key `violating`): Keep the records in which this field holds a subject of a violation.
        faulted_process_field (key `faulted`): Keep the records in which this field names a faulted process.
        only_cited (key `cited`): Whether to keep only the records that a violation cites.
        when: Keep the records that were written in this period. "before_fault" and "after_fault" are relative to the
            start of the first fault.
        first, last: Keep only this many of the earliest or latest records.
        per_field (key `per`): Apply `first` and `last` separately for each value of this field.
    """

    source: str = ""
    subject_field: str = msgspec.field(default="", name="violating")
    faulted_process_field: str = msgspec.field(default="", name="faulted")
    only_cited: bool = msgspec.field(default=False, name="cited")
    when: Literal["always", "workload", "before_fault", "during_fault", "after_fault"] = "always"
    first: int = 0
    last: int = 0
    per_field: str = msgspec.field(default="", name="per")


class EvidenceRule(RecordSelection, frozen=True, kw_only=True):
    """A `[[drill.evidence]]` table, which selects records that show the root cause.

    Attributes:
        gap_process (key `gap`): Instead of a `source`, select the records just before and after this process's longest
            silence. With "faulted", select the records just before and after each injected pause or termination.
        shows: What the selected records show, for the review after the drill.
    """

    gap_process: str = msgspec.field(default="", name="gap")
    shows: str = ""


class DetailQuestion(RecordSelection, frozen=True, kw_only=True):
    """The `[drill.detail]` table: a question that only the records can answer, such as which order was charged twice.

    If `source` is set, the correct answers are the values of `field` in the selected records. Otherwise,
    `answer_kind` says what they are.

    Attributes:
        question: What the trainee is asked. It must not reveal the root cause.
        answer_kind (key `answer`): One of these:
            - "subject": The first subject of each violation.
            - "faulted": The faulted processes.
            - "link": The network links that had a fault.
            - "release": The setting change that started the incident, which the trainee sees as a software release.
        rule: With "subject", use only the violations of this rule.
    """

    question: str
    field: str = "process"
    answer_kind: Literal["subject", "faulted", "link", "release"] = msgspec.field(default="subject", name="answer")
    rule: str = ""


def _selection_errors(key: str, selection: RecordSelection, processes: tuple[str, ...]) -> Iterator[str]:
    if not selection.source:
        for option in msgspec.structs.fields(RecordSelection):
            if getattr(selection, option.name) != option.default:
                path = f"{key}.{option.encode_name}"
                yield f"{path}: applies only to the records of `source`; add `source` or remove this key"
        return
    yield from filtered_source_errors(f"{key}.source", selection.source, processes)
    for name, count in (("first", selection.first), ("last", selection.last)):
        if count < 0:
            yield f"{key}.{name}: expected a positive number, not {count}"
    if selection.per_field and not (selection.first or selection.last):
        yield f"{key}.per: applies only to `first` and `last`; add one of them or remove this key"


def evidence_errors(key: str, rule: EvidenceRule, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of one `[[drill.evidence]]` table."""
    if bool(rule.source) == bool(rule.gap_process):
        yield f"{key}: expected exactly one of the keys `source` and `gap`"
    if rule.gap_process and rule.gap_process not in (FAULTED, *processes):
        yield unknown_value_error(f"{key}.gap", "process", rule.gap_process, (FAULTED, *processes))
    yield from _selection_errors(key, rule, processes)


def detail_errors(
    detail: DetailQuestion, baseline_variant: str, processes: tuple[str, ...], key: str = "drill.detail"
) -> Iterator[str]:
    """Yield the validation errors of `[drill.detail]`.

    `baseline_variant` is the variant that runs while the service is still healthy.
    """
    yield from empty_text_errors(f"{key}.question", detail.question)
    yield from _selection_errors(key, detail, processes)
    if detail.source and detail.answer_kind != "subject":
        yield f"{key}.answer: cannot be combined with `source`; remove one of them"
    if not detail.source and detail.field != "process":
        yield f"{key}.field: applies only to the records of `source`; add `source` or remove this key"
    if detail.rule and (detail.source or detail.answer_kind != "subject"):
        yield f'{key}.rule: applies only to answer = "subject"; remove this key'
    if detail.answer_kind == "release" and baseline_variant == "broken":
        yield f'{key}.answer: "release" requires an incident triggered by a release; set baseline = "fixed"'
