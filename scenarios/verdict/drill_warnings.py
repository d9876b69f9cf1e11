"""Finds mistakes in a pack's `[drill]` table that only the records of real runs reveal.

Validating the spec cannot show which kinds of record the processes write, or how much work the fixed variant completes.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path

from cluster.commands.words import did_you_mean
from scenarios.records import Records
from scenarios.records.outcome import Outcome
from scenarios.spec.drill import DrillSpec
from scenarios.spec.expressions import parse_filtered_source
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, Source, kind_of
from scenarios.verdict.metrics import evaluate_metric, expression_sources


def unmatched_source_warnings(drill: DrillSpec, outcomes: Iterable[Outcome]) -> Iterator[str]:
    """Yield a warning for each record source of the drill that matches no record in any of the runs."""
    recorded: set[str] = set()
    for outcome in outcomes:
        recorded.update(_recorded_sources(Records(Path(outcome.run_dir))))
    for key, source in dict.fromkeys(_sources_with_spec_keys(drill)):
        text = f"{source.folder}/{source.name}:{source.kind}" if source.name else f"{source.folder}:{source.kind}"
        if text not in recorded:
            yield f"{key}: no record in either run matches {text!r}{did_you_mean(text, sorted(recorded))}"


def served_warning(drill: DrillSpec, fixed_run: Outcome, share_min: float) -> str:
    """Return a warning if a run of the fixed variant did too little work, or else "".

    `[drill.served]` declares the expected amount of work. The run must complete at least the fraction `share_min` of
    that amount.
    """
    if drill.served is None or fixed_run.verdict != "PASS":
        return ""
    measured = evaluate_metric(drill.served.expression, Records(Path(fixed_run.run_dir)))
    if round(measured / drill.served.fixed_variant_value, 3) >= share_min:
        return ""
    return (
        f"drill.served: the fixed run measured {measured:g}, less than {share_min:.0%} of `fixed` "
        f"({drill.served.fixed_variant_value:g}), so it does not count as a fix; set `fixed` to the measured value"
    )


def _recorded_sources(records: Records) -> Iterator[str]:
    """Yield the sources that match a record of the run, in both forms: `ledger/payd:charged` and `ledger:charged`."""
    for folder in KIND_FIELD_BY_FOLDER:
        for process in records.processes_with_records(folder):
            for kind in {kind_of(folder, line.data) for line in records.process_records(folder, process)}:
                yield f"{folder}/{process}:{kind}"
                yield f"{folder}:{kind}"


def _sources_with_spec_keys(drill: DrillSpec) -> Iterator[tuple[str, Source]]:
    """Yield (spec key, source) for each source that the drill names. A spec key is, for example, `drill.alert[0]`."""
    expressions = {f"drill.alert[{i}]": alert.expression for i, alert in enumerate(drill.alert_rules)}
    if drill.served is not None:
        expressions["drill.served"] = drill.served.expression
    if drill.service is not None and drill.service.metric is not None:
        expressions["drill.service.metric"] = drill.service.metric.expression
    if drill.impact is not None and drill.impact.expression:
        expressions["drill.impact"] = drill.impact.expression
    for key, expression in expressions.items():
        for source in expression_sources(expression):
            yield key, source

    selections = {f"drill.evidence[{i}]": rule.source for i, rule in enumerate(drill.evidence_rules)}
    if drill.detail is not None:
        selections["drill.detail"] = drill.detail.source
    for key, text in selections.items():
        if text:
            yield key, parse_filtered_source(text).source
