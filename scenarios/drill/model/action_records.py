"""The records of a trainee's actions in an on-call drill, such as a diagnosis or a restart, and queries over them."""

import re
from collections.abc import Sequence
from enum import StrEnum

import msgspec
from msgspec import UNSET, UnsetType

from scenarios.drill.model.actions import DrillAction, Verb, to_display_name
from scenarios.drill.model.questions import Question, parse_answer

# allow(prose): typed commands
_HARMLESS_COMMAND = re.compile(r"(status|routes|logs|primary|port|help|app (status|releases|get|help))( [\w .-]*)?|app")
_VERBS_SHOWN_WITH_COLON = (Verb.DIAGNOSE, Verb.NOTE, Verb.HINT, Verb.DETAIL, Verb.UPDATE, Verb.ANSWER)


class ActionOutcome(StrEnum):
    """A fact about an action that scoring needs, such as that the restarted process had been down.

    It is recorded with the action because it cannot be derived from the service's metrics.
    """

    NONE = ""
    RESTARTED_DOWN_PROCESS = "was_down"
    DEFERRED = "deferred"  # the change takes effect when the next batch starts
    REPAIRED = "repaired"  # in the lab drill, the `repair` operation healed the fault
    WRONG_REPAIR = "wrong_repair"  # in the lab drill, `repair` failed because the diagnosis was wrong


class ActionRecord(msgspec.Struct, frozen=True):
    """A performed action.

    Attributes:
        at_s: When it was performed, in seconds since the drill started.
        result: The response text shown to the trainee. If the action pinned a log line as evidence, that line's text.
            Saved drills store it under the key "effect".
        delayed_until_s: When it took effect, if that was later; otherwise 0.
        outcome: What the action achieved, for scoring. `NONE` for most actions.
        actor: In a team drill, the responder's name, or "operator". Otherwise unset, and not saved.
        previous: For a setting change, the value that it replaced; "" if the value stayed the same.
        release: If the change rolled back a release, that release's id.
        exit_code, ended_s: Set for a shell command that has ended.
    """

    at_s: float
    action: DrillAction = msgspec.field(name="deed")
    result: str = msgspec.field(default="", name="effect")
    delayed_until_s: float = msgspec.field(default=0.0, name="since_s")
    outcome: ActionOutcome = ActionOutcome.NONE
    actor: str | UnsetType = UNSET
    previous: str = ""
    release: str = ""
    exit_code: int | UnsetType = UNSET
    ended_s: float | UnsetType = UNSET

    @property
    def is_unfinished(self) -> bool:
        """Whether this is a delayed action that was still in progress when the drill ended."""
        return self.delayed_until_s > 0 and self.outcome == ActionOutcome.NONE

    @property
    def can_change_servers(self) -> bool:
        return self.action.verb == Verb.SHELL and not _HARMLESS_COMMAND.fullmatch(self.action.argument)

    @property
    def effective_s(self) -> float:
        """When the action was complete. `DrillLog.effective_s` also waits for the batch that applies a change."""
        return max(self.at_s, self.delayed_until_s)

    @property
    def description(self) -> str:
        """The action as text, such as `[ann] mitigate fencing=on (applied immediately)` if ann is the actor."""
        has_free_text = self.action.verb in _VERBS_SHOWN_WITH_COLON
        command = to_display_name(self.action.verb) + (":" if has_free_text else "")
        if self.action.verb == Verb.SHELL:
            command = "$"
        elif self.release:
            command = f"{Verb.ROLLBACK} {self.release}:"
        # Only the operator runs shell commands, so they need no name.
        actor = f"[{self.actor}]" if self.actor and self.action.verb != Verb.SHELL else ""
        return " ".join(filter(None, (actor, command, self.action.argument, self.result and f"({self.result})")))


def last_action(actions: Sequence[ActionRecord], verb: Verb) -> ActionRecord | None:
    """Return the latest action of one kind."""
    return next((record for record in reversed(actions) if record.action.verb == verb), None)


def last_diagnosis(actions: Sequence[ActionRecord]) -> ActionRecord | None:
    """Return the diagnosis that counts: the last one given."""
    return last_action(actions, Verb.DIAGNOSE)


def current_pins(actions: Sequence[ActionRecord]) -> dict[str, ActionRecord]:
    """Return the `pin` actions that were not undone. The oldest comes first.

    Each key is the name of a log file, or `BATCH:FILE:LINE` for a single line. For example, `4:ledger/payd:12` is line
    12 of the file `ledger/payd` in batch 4.
    """
    pins: dict[str, ActionRecord] = {}
    for record in actions:
        if record.action.verb == Verb.PIN:
            pins.setdefault(record.action.argument, record)
        elif record.action.verb == Verb.UNPIN:
            pins.pop(record.action.argument, None)
    return pins


def answers_to(actions: Sequence[ActionRecord], question: Question) -> list[int]:
    """Return the position of each answer to a stakeholder's question."""
    return [
        index
        for index, record in enumerate(actions)
        if record.action.verb == Verb.ANSWER and parse_answer(record.action.argument).topic == question.topic
    ]


def action_times_s(actions: Sequence[ActionRecord], verb: Verb) -> list[float]:
    """Return the time of each action of one kind."""
    return [record.at_s for record in actions if record.action.verb == verb]


def last_action_index(actions: Sequence[ActionRecord], verb: Verb) -> int:
    """Return the position of the latest action of one kind, which must exist."""
    return max(index for index, record in enumerate(actions) if record.action.verb == verb)
