"""Runs the application's own checks at the end of a repaired drill, and words what they find.

Invariant: nothing here affects a score. After a correct repair, a failed check shows how the application handles an
outage, which is not the trainee's doing.
"""

from contextlib import suppress

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.lab.session.commander import LabCommander
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.traffic import PHASE_FINISHED
from cluster.telemetry.events import CheckStatusChanged, Event
from cluster.text.escaping import escape_line
from scenarios.drill.model.server_outcome import ApplicationFinding, ApplicationOutcome
from scenarios.drill.servers.outcome.final_steps import FinalSteps

# The trainee is waiting, so a check gets less time than its `within` may allow. An outage's backlog drains sooner.
WITHIN_MAX_S = 30
_OTHER_STEPS_S = 30.0  # to stop the drivers, and to run each check once


async def run_checks(
    lab: LabCommander, file: ServerFile, records: StoryRecords, steps: FinalSteps
) -> ApplicationOutcome:
    """End the lab's work. `records` must keep receiving the lab's events."""
    if not file.checks:
        return ApplicationOutcome(skipped_reason="the file has none")
    results: dict[str, CheckStatusChanged] = {}

    def add_result(event: Event) -> None:
        if isinstance(event, CheckStatusChanged) and event.checked_count:
            results[event.check_name] = event

    def are_done() -> bool:
        return lab.view.traffic.phase == PHASE_FINISHED or all(check.name in results for check in file.checks)

    limit_s = _OTHER_STEPS_S + sum(check.within_us for check in file.checks) / SECOND
    steps.begin("running the application's own checks, which cost no points", limit_s)
    restarted = [each.name for each in file.servers if each.is_driver and lab.view.nodes[each.node].epoch > 1]
    lab.listeners.append(add_result)
    with suppress(TimeoutError, EnvironmentFailed):  # the drill's own result is complete without them
        await lab.execute("finish")
        await lab.wait_until(are_done, limit_s)
    passed = []
    findings = []
    unchecked = []
    for check in file.checks:
        state = results[check.name].state if check.name in results else "unknown"
        if state == "ok":
            passed.append(check.name)
        elif state == "violated":
            doubts = _list_doubts(check.within_us / SECOND, restarted)
            findings.append(_build_finding(results[check.name], records, doubts))
        else:
            unchecked.append(check.name)
    return ApplicationOutcome(passed=tuple(passed), findings=tuple(findings), unchecked=tuple(unchecked))


def _list_doubts(within_s: float, restarted_drivers: list[str]) -> tuple[str, ...]:
    doubts = [f"{name} was restarted, and may have repeated its IDs" for name in restarted_drivers]
    if within_s >= WITHIN_MAX_S:
        doubts.append(f"a drill waits only {WITHIN_MAX_S} s for this check, so the work may only be late")
    return tuple(doubts)


def _build_finding(result: CheckStatusChanged, records: StoryRecords, doubts: tuple[str, ...]) -> ApplicationFinding:
    story = build_failure_story(records, check=result.check_name)
    # The lab's faults and times would mislead: most causes are no fault of the lab, and the drill has its own clock.
    lines = [] if story is None else [line.text for line in story.lines if line.kind in ("request", "exit")]
    return ApplicationFinding(
        check=result.check_name,
        evidence=escape_line(result.evidence),
        story=tuple(map(escape_line, lines)),
        doubts=doubts,
    )
