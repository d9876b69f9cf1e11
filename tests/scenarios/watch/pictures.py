"""Checks the picture of a finished run against its raw records and its oracle's verdict."""

import json
from functools import cache

from scenarios.spec.sources import kind_of
from scenarios.watch.description import load_updates
from scenarios.watch.picture.builder import TOUCH_NS, build_picture, list_run_events
from scenarios.watch.picture.records import VERDICT_FILE
from scenarios.watch.picture.rules import MISSING, SHARED, list_events
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import PICTURE_RECORDS_MAX, RunView


def check_picture(spec, run_dir):
    run = apply_updates(RunView(), load_updates(spec, run_dir))
    assert len(run.picture_records) < PICTURE_RECORDS_MAX
    picture = build_picture(run)
    check_steps(picture, run_dir)
    check_harm(run, picture, spec.verdict.violation_rule)
    return picture


def check_steps(picture, run_dir):
    @cache
    def read(file):
        return [json.loads(line) for line in (run_dir / file).read_text().splitlines()]

    fault_times = {line["mono_ns"] for file in ("faults.jsonl", "supervisor.jsonl") for line in read(file)}
    expiries = {rule.source.partition(":")[2] for rule in picture.spec.step if rule.lease_ms}
    for step, at_ns in zip(picture.sequence.steps, picture.times_ns, strict=True):
        assert MISSING not in (step.receiver, *step.text.split()), step
        if not step.record:
            is_return = step.text in ("resumes", "restarts")  # drawn before the process's next record
            assert any(0 <= each - at_ns <= TOUCH_NS * is_return for each in fault_times), step
            continue
        if step.record == VERDICT_FILE:  # `check_harm` decides whether the rules may miss a violation
            continue
        file, _, number = step.record.rpartition(":")
        if file == VERDICT_FILE:
            violation = json.loads((run_dir / file).read_text())["outcome"]["violations"]["evidence"][int(number) - 1]
            assert picture.subject in violation["subjects"], step
            continue
        raw = read(file)[int(number) - 1]
        kind = raw.get("do") if file == "faults.jsonl" else kind_of(file, raw) or raw["event"]
        rules = [rule for rule in picture.spec.step if rule.source.partition(":")[2] in (kind, "*")]
        assert rules, step
        raw_ns = raw.get("mono_ns") or raw["time"]
        assert at_ns == raw_ns or (kind in expiries and at_ns > raw_ns), step
        if file.startswith("history/"):
            request = next(line for line in read(file) if line["index"] == raw["index"])
            raw = {**request["value"], **raw, **(raw["value"] if isinstance(raw["value"], dict) else {})}
        raw = {"process": file.partition("/")[2].removesuffix(".jsonl"), **raw}
        fields = [rule.follow or picture.spec.follow for rule in rules if not rule.is_shared]
        is_own = any(not name or str(raw.get(name)) == picture.subject for name in fields)
        assert is_own or len(fields) < len(rules), step
    assert not [actor for actor in picture.sequence.actors if MISSING in actor.belief.split()]


def check_harm(run, picture, violation_rule):
    # Declared rules must be right by themselves. The verdict's corrections would make this check pass by construction.
    events = list(list_events(run, picture.spec)) if run.view_spec.picture else list_run_events(run)
    harmed = {event.subject for event in events if event.step.tone == "harm"}
    violations = run.outcome.violations
    if not violations.count:
        assert not harmed
    if not violations.count or picture.spec.form != "sequence":
        return
    assert any(step.tone == "harm" and step.record != VERDICT_FILE for step in picture.sequence.steps)
    if harmed == {SHARED}:
        return
    owners = {event.step.record: event.subject for event in events}
    blamed = [(each, {*each.subjects, *map(owners.get, each.records)}) for each in violations.evidence]
    assert not [each for each, subjects in blamed if each.rule == violation_rule and harmed.isdisjoint(subjects)]
    if len(blamed) == violations.count:  # otherwise the verdict lists only the first ones
        assert harmed - {SHARED} <= {subject for _, subjects in blamed for subject in subjects}
