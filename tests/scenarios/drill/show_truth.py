"""Prints the ground truth of finished runs, to check the `[drill]` tables of an incident against its records.

Usage: python -m tests.scenarios.drill.show_truth [--lines N] RUN_DIRECTORY...

For each kind of log line, it prints how many lines are evidence, and up to N samples (`*` marks evidence).
"""

# ruff: noqa: T201

import argparse
from pathlib import Path

from scenarios.catalog import load_incident
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.scoring.truth_resolver import TruthResolver
from scenarios.drill.trainee.observer import observe_run
from scenarios.records import Records
from scenarios.spec.sources import kind_of
from scenarios.verdict.verdicts import compute_verdict


def is_evidence(truth: GroundTruth, line: ObservedLine) -> bool:
    return line.number in truth.evidence.get(line.file, ())


def print_truth(run_dir: Path, samples: int) -> None:
    incident = load_incident(Records(run_dir).params().slug)
    outcome = compute_verdict(incident, run_dir, duration_s=0.0)
    spec = incident.spec
    resolver = TruthResolver(spec, outcome)
    truth = resolver.resolve()
    observation = observe_run(run_dir, spec)
    print(f"== {outcome.slug}, {outcome.variant}, seed {outcome.seed}: {outcome.violations.by_rule}")
    files = {file: Records(run_dir).process_records(*file.split("/")) for file in observation.files}
    by_kind: dict[str, list[ObservedLine]] = {}
    for line in observation.lines:
        kind = kind_of(line.file, files[line.file][line.number - 1].data)
        by_kind.setdefault(f"{line.file.partition('/')[0]}:{kind}", []).append(line)
    for kind, lines in sorted(by_kind.items()):
        evidence = [line for line in lines if is_evidence(truth, line)]
        others = [line for line in lines if not is_evidence(truth, line)]
        print(f"{kind}: {len(evidence)} of {len(lines)}")
        for mark, group in (("*", evidence), (" ", others)):
            for line in group[:samples]:
                at_s = (line.at_ns - observation.began_ns) / 1e9
                print(f"  {mark} {at_s:6.2f} {line.file}:{line.number} {line.text[:140]}")
    for rule in spec.drill.evidence_rules:
        print(f"rule {rule.source or rule.gap_process}: {len(resolver.select_evidence(rule))} lines")
    count = sum(map(len, truth.evidence.values()))
    print(f"evidence: {count} of {len(observation.lines)} lines ({count / max(1, len(observation.lines)):.0%})")
    print(f"details: {', '.join(truth.details)}")
    print(f"impact: {truth.impact} {spec.drill.impact.many if spec.drill.impact else ''}")
    for fault in truth.faults:
        print(f"fault at {fault.after_s} s: {fault.text}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("run_dirs", nargs="+", type=Path)
    parser.add_argument("--lines", type=int, default=2)
    arguments = parser.parse_args()
    for run_dir in arguments.run_dirs:
        print_truth(run_dir, arguments.lines)


if __name__ == "__main__":
    main()
