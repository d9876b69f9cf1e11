"""Builds the story of a failure from its proof, the causes that reruns found, and the likeliest other causes."""

from collections.abc import Sequence
from itertools import pairwise
from operator import attrgetter

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.applications.selection import CheckSelection
from cluster.failure_story.context import Context
from cluster.failure_story.diagnosis import Diagnosis
from cluster.failure_story.fault_lines import add_causes, describe_fault, name_struck_request
from cluster.failure_story.milestones import add_milestones
from cluster.failure_story.model import FailureStory, StoryLine, order_line
from cluster.failure_story.processes import select_dead_thread
from cluster.failure_story.proofs import DURABILITY, describe_violation
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.remarks import describe_omissions, describe_reruns
from cluster.failure_story.role_choice import list_roles, select_roles
from cluster.failure_story.selection import Selection
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.text.plaintext import mask_controls

_PROOF_LINES_MAX = 8  # so that even the story of a long run fits on a screen


def rank_check(check: str) -> int:
    """Order the checks that one run violates. A lost write is the easiest to follow, and a warning says least."""
    return {DURABILITY: 0, "revisions": 2, "availability": 2, "strict": 3}.get(check, 1)


def build_failure_story(
    records: StoryRecords, diagnosis: Diagnosis | None = None, check: str = ""
) -> FailureStory | None:
    """Return the story of a check, or None if it was not violated. The default is the diagnosed or the clearest one."""
    check = check or (diagnosis.check if diagnosis else min(records.violations, key=rank_check, default=""))
    if records.opened is None or check not in records.violations:
        return None
    if diagnosis is None or diagnosis.check != check:
        diagnosis = Diagnosis(check)
    context = Context(records, records.opened)
    violation = records.violations[check]
    proof = describe_violation(records, context.view, violation)
    if check in records.opened.checks:
        selection: Selection = CheckSelection(records, context, proof, diagnosis, violation.evidence)
    else:
        selection = Selection(records, context, proof, diagnosis)
    return _StoryWriter(records, context, proof, diagnosis, selection).write(records.opened.at_us)


class _StoryWriter:
    """Puts the selected faults, requests and roles around a proof."""

    def __init__(
        self, records: StoryRecords, context: Context, proof: FailureStory, diagnosis: Diagnosis, selection: Selection
    ) -> None:
        self._records = records
        self._view = context.view
        self._proof = proof
        self._diagnosis = diagnosis
        self._selection = selection
        lines = sorted(proof.lines, key=attrgetter("at_us"))
        self._proof_lines = [line for line in lines if line.is_wrong or line in lines[-_PROOF_LINES_MAX:]]
        self._roles = list_roles(context, selection.focus, self._proof_lines)
        self._request_lines, self._request_remark = selection.describe_requests()
        for fault in selection.faults:
            name_struck_request(fault, self._request_lines)
        self._check = selection.describe_check()

    def write(self, opened_us: Micros) -> FailureStory:
        lines = self._list_lines()
        headline = self._check.headline or self._proof.headline
        return FailureStory(
            self._diagnosis.check,
            self._display(headline, is_users=self._selection.has_users_headline),
            self._display_lines(lines, opened_us),
            self._write_remarks(lines),
            advice=self._check.advice,
            followed_id=self._selection.requests.trail.id,
        )

    def _list_lines(self) -> list[StoryLine]:
        faults = self._selection.faults
        focus = self._selection.focus
        proof = self._proof_lines
        lines = [line for fault in faults for line in describe_fault(fault, focus, proof)]
        lines += self._request_lines
        lines += self._selection.requests.quote_error(faults)
        lines += self._check.lines
        lines += select_roles(self._roles, faults, focus, proof)
        lines += select_dead_thread(self._records, proof)
        lines += proof
        lines = add_causes(lines, self._diagnosis.causes, self._records.crashes)
        return add_milestones(sorted(lines, key=order_line), list(self._records.milestones))

    def _write_remarks(self, lines: Sequence[StoryLine]) -> str:
        selection = self._selection
        verbatim = [*self._check.advice, *self._check.remarks, self._request_remark]
        remarks = [*self._proof.remark.splitlines(), *dict.fromkeys(line.remark for line in lines), *verbatim]
        if not selection.has_injected_fault:
            remarks.append("No injected fault precedes this.")
        omitted_faults = [fault for fault in selection.ranked if fault not in selection.faults]
        omitted_counts = {
            "other role change": sum(line.at_us >= lines[0].at_us and line not in lines for line in self._roles),
            "other witness row": sum(line not in lines for line in self._proof.lines),
        }
        remarks.append(describe_omissions(selection.focus, omitted_faults, omitted_counts))
        if selection.has_injected_fault or not self._check.headline:  # otherwise there is no fault for a rerun to test
            remarks.append(describe_reruns(self._diagnosis))
        return "\n".join(self._display(each, is_users=each in verbatim) for each in remarks if each)

    def _display_lines(self, lines: Sequence[StoryLine], opened_us: Micros) -> tuple[StoryLine, ...]:
        times = _format_times([lab_duration_us(self._view, opened_us, line.at_us) for line in lines])
        shown = [
            replace(line, time=time, text=self._display(line.text, is_users=line.kind == "request"))
            for line, time in zip(lines, times, strict=True)
        ]
        is_durability = self._diagnosis.check == DURABILITY
        match shown:
            # The final reads wait until one leader remains, so these two are one moment.
            case [*_, StoryLine(kind="role") as role, last] if is_durability and role.time == last.time:
                shown[-2:] = [replace(last, nodes=last.nodes + role.nodes, text=f"{role.text}, and {last.text}")]
        return tuple(shown)

    def _display(self, text: str, *, is_users: bool) -> str:
        text = " ".join(text.splitlines())
        return mask_controls(text if is_users else name_servers(self._view, text))  # "n1" can be an order's ID


def _format_times(times_us: Sequence[Micros]) -> list[str]:
    """Use the fewest digits that show each gap of a tenth of the story. The lines' order shows the smaller ones."""
    gap_min_us = max(MS, (times_us[-1] - times_us[0]) // 10)
    gaps = [(earlier, later) for earlier, later in pairwise(times_us) if later - earlier >= gap_min_us]
    for digits in (1, 2, 3):
        if all(round(earlier / SECOND, digits) != round(later / SECOND, digits) for earlier, later in gaps):
            break
    return [f"{at_us / SECOND:.{digits}f} s" for at_us in times_us]
