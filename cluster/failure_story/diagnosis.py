"""The results of the experiments on a failing run of a user's program, as its repro stores them."""

from typing import Final, Literal

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.text.phrases import format_count

# The codes of two kinds of run that cannot be checked, and get no experiments.
HANG: Final = "hang"
VACUOUS: Final = "vacuous"
# The code of a run that is vacuous because the service stopped working for good.
UNRECOVERED: Final = "unrecovered"

CauseKind = Literal["overtaken", "late", "lost", "duplicated", "fault", "thread-switch", "unsynced-write"]


class Cause(msgspec.Struct, frozen=True):
    """An event of a run that an experiment can undo.

    Attributes:
        number: The ID of the message or fault, or the number of the stall or file operation.
        at_us, node: When the event began, and the node that it affected, if any.
        text: The event, and the result of undoing it.
        messages: The IDs of the messages that `text` names.
        event: What happened, as a story says it. For an unsynced write, it is the file operation, such as "write log".
        condition: How the experiment undid the event, such as "if in order".
    """

    kind: CauseKind
    number: int
    at_us: Micros
    node: NodeId
    text: str
    messages: tuple[int, ...] = ()
    event: str = ""
    condition: str = ""


class LateResult(msgspec.Struct, frozen=True):
    """The last attempt at a failed check, in a run that was continued beyond the check's `within`.

    Attributes:
        after_us: Its time, counted as `within` is.
        evidence, line_count: What it found, or "" if it passed, and the length of that output.
    """

    after_us: Micros
    evidence: str = ""
    line_count: int = 0
    is_budget_spent: bool = False

    @property
    def passes(self) -> bool:
        return not self.evidence

    def document(self) -> dict[str, object]:
        return {
            "passes": self.passes,
            "after_us": self.after_us,
            "evidence": self.evidence,
            "budget_spent": self.is_budget_spent,
        }


class Diagnosis(msgspec.Struct, frozen=True):
    """The decisive causes of the failure of `check`, the most specific first.

    Attributes:
        runs, runs_max: The number of reruns, and their budget.
        untested: The number of events for which the budget did not suffice.
        unknown: For a run that could not be checked, the reason, followed by its loop or a hung node's stack.
        code, node: The kind of failure, and the node that hung, if any.
        blames_stop: Whether the drivers' stop signal explains the failure.
        late, unshrunk_late: The result of continuing the run and, if that passes, the run before shrinking.
    """

    check: str
    causes: tuple[Cause, ...] = ()
    runs: int = 0
    runs_max: int = 0
    untested: int = 0
    unknown: tuple[str, ...] = ()
    code: str = ""
    node: NodeId = ""
    blames_stop: bool = False
    late: LateResult | None = None
    unshrunk_late: LateResult | None = None


def summarize_experiments(diagnosis: Diagnosis) -> str:
    """Describe how much of the budget was used, and state it if no event was decisive."""
    if diagnosis.code in (HANG, VACUOUS):
        return f"no experiments for a {'hang' if diagnosis.code == HANG else 'vacuous run'}"
    if not diagnosis.runs and (diagnosis.untested or not diagnosis.runs_max):
        return "no experiments: the run is too large for this --effort, or the search was skipped or interrupted"
    if not diagnosis.runs:
        return "nothing to undo: no fault, thread switch, or late or lost message"
    effort = f"{diagnosis.runs} of at most {format_count(diagnosis.runs_max, 'rerun')}"
    if diagnosis.untested:
        effort += f"; {format_count(diagnosis.untested, 'event')} not tested"
    return f"found by experiment ({effort})" if diagnosis.causes else f"no single change is decisive ({effort})"
