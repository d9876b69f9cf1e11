"""Makes the picture of a finished run agree with its verdict, since rules cannot foresee every setting and fault."""

from msgspec.structs import replace

from cluster.telemetry.display.sequence import Step, Tone
from scenarios.records.outcome import ViolationSummary
from scenarios.spec.view import rule_display_name
from scenarios.watch.picture.records import VERDICT_FILE
from scenarios.watch.picture.rules import SHARED, Event
from scenarios.watch.run_view import RunView


def apply_verdict(run: RunView, events: list[Event]) -> list[Event]:
    """Return events in which harm is marked if the run has failed, and not if it has passed."""
    if run.outcome is None:
        return events
    violations = run.outcome.violations
    if run.outcome.verdict == "PASS" and not violations.count:
        return [_change_tone(each, "") if each.step.tone == "harm" else each for each in events]
    if run.view_spec.picture is None:  # without declared rules, only the oracle can say which events are harm
        cited = {violation.records[-1] for violation in violations.evidence if violation.records}
        events = [_change_tone(each, "harm") if each.step.record in cited else each for each in events]
    if run.outcome.verdict != "FAIL" or not violations.evidence or any(each.step.tone == "harm" for each in events):
        return events
    return [*events, _describe_violation(run, violations, events)]


def _change_tone(event: Event, tone: Tone) -> Event:
    return event._replace(step=replace(event.step, tone=tone))


def _describe_violation(run: RunView, violations: ViolationSummary, events: list[Event]) -> Event:
    """Name the first violation in a last step of the subject that it blames, or else of the whole run."""
    first = violations.evidence[0]
    owners = {each.step.record: each.subject for each in events if each.step.text and each.subject != SHARED}
    cited = [owners[record] for record in reversed(first.records) if record in owners]
    subject = next((name for name in (*(first.subjects or ()), *cited) if name in owners.values()), SHARED)
    shows_another = subject == SHARED and (owners or any(each.step.tone == "good" for each in events))
    text = f"violation{' elsewhere' if shows_another else ''}: {rule_display_name(run.view_spec, first.rule)}"
    step = Step(0, text, tone="harm", record=VERDICT_FILE)
    return Event(max([run.ended_ns, *(each.at_ns for each in events[-1:])]), step, subject)
