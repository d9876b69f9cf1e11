"""The briefing and commands of an instructor, who supervises a drill by giving hints, injecting faults and pausing.

- A *local instructor* is the OS user who runs the drill, attached with `drill --join`.
- A *team instructor* joins a team drill in a browser and may be remote. A team instructor's commands are limited in
  number and length, and their `inject` command may only start or end a fault.

The briefing reveals the root cause, so only an instructor may receive it before the drill ends.
"""

from typing import Final

from cluster.commands import find_leading_verb
from cluster.core.errors import UsageError
from scenarios.drill.engine.driver import ResultCallback
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.model.actions import TEXT_CHARS_MAX
from scenarios.drill.model.team import Member, NotPermitted, Role
from scenarios.drill.report.debrief.diagnosis import describe_key_signal
from scenarios.spec.model import IncidentSpec

INSTRUCTOR_HELP: Final = (
    "commands: hint TEXT (shown to the trainee) · note TEXT (for the debrief) · inject FAULT (such as pause payd 3s)"
    " · wait (hold the next request batch and pause the scoring clock) · go (start the held batch) · leave"
)
COMMANDS_MAX: Final = 500  # the most commands that a team instructor may send in one drill
_ALIASES: Final = {"pause": "wait", "resume": "go"}
# A team instructor may inject any fault that takes a duration, and may also use these commands. Commands that control
# the lab itself, such as `keep` and `freeze`, are not allowed.
_OTHER_INJECTABLE_VERBS: Final = ("drop-response", "hold-response", "arm", "restart", "heal", "undo")


def describe_objective(spec: IncidentSpec) -> list[str]:
    """Return the introduction that every role may see: the service's objective, if the incident states one."""
    return [f"service objective: {spec.report.goal}"] if spec.report.goal else []


def build_briefing(spec: IncidentSpec) -> list[str]:
    """Return the ground truth as lines of text: the incident, its root cause, its key signal and suggested hints."""
    return [
        f"{spec.scenario.slug}: {spec.scenario.title}",
        *describe_objective(spec),
        f"root cause: {spec.drill.right}",
        describe_key_signal(spec),
        *(f"suggested hint: {hint}" for hint in spec.drill.hints),
    ]


class Instructor:
    """One instructor's control of a drill. Call `leave` when the instructor is gone."""

    def __init__(self, session: DrillSession, member: Member | None = None) -> None:
        """Attach a team instructor, or a local one if `member` is None. Raise `NotPermitted` for any other member."""
        if member is not None and (member.role != Role.INSTRUCTOR or session.team.find(member.name) != member):
            raise NotPermitted(f"{member.name!r} is not an instructor in this drill")
        self._session = session
        self._name = member.name if member is not None else ""
        self._command_count = 0
        session.instructors.add(self)

    def leave(self) -> None:
        """Detach this instructor. If the drill is paused and no other instructor remains, resume the drill."""
        self._session.instructors.discard(self)
        if not self._session.instructors:
            self._session.set_paused(False)

    def execute(self, text: str, on_result: ResultCallback) -> str:
        """Run a command and return the immediate response. Raise `UsageError` if it is invalid or not permitted.

        The result of `inject` is passed to `on_result` later.
        """
        if self not in self._session.instructors:
            raise NotPermitted("the instructor has left this drill")
        word, _, rest = " ".join(text.split()).partition(" ")
        command = _ALIASES.get(word.lower(), word.lower())
        if word.lower() in _ALIASES and rest:  # `pause payd 3s` is a fault, and must not pause the drill
            raise UsageError(f"{word}: unexpected argument; to {word.lower()} a process, type `inject {word} {rest}`")
        if self._name and command in ("hint", "note", "inject", "wait"):
            self._enforce_limits(command, rest)
        match command:
            case "hint" | "note" | "inject" if not rest:
                raise UsageError(f"{word}: missing {'FAULT, such as pause payd 3s' if command == 'inject' else 'TEXT'}")
            case "hint":
                self._session.add_remark("hint", rest, self._name)
                return f"hint sent to the {'responders' if self._session.team.members else 'trainee'}"
            case "note":
                self._session.add_remark("note", rest, self._name)
                return "note saved for the debrief"
            case "inject":
                if self._name and not _is_injectable(rest):
                    raise NotPermitted(f"inject: {rest.split()[0]!r} is not a fault; try pause, crash or latency")
                return self._session.inject(rest, on_result, self._name)
            case "wait":
                self._session.set_paused(True, self._name)
                return "the next request batch is on hold; type 'go' to start it"
            case "go":
                self._session.set_paused(False)
                return "drill resumed"
        raise UsageError(f"unknown command {word!r}; {INSTRUCTOR_HELP}")

    def _enforce_limits(self, command: str, argument: str) -> None:
        if len(argument) > TEXT_CHARS_MAX:
            raise UsageError(f"{command}: the text has {len(argument):,} characters; shorten it to {TEXT_CHARS_MAX}")
        if self._command_count == COMMANDS_MAX:
            raise UsageError(f"{command}: you have reached the limit of {COMMANDS_MAX} commands in one drill")
        self._command_count += 1


def _is_injectable(line: str) -> bool:
    """Return whether a command starts or ends a fault. Its arguments are validated later, when it runs."""
    word, _, arguments = line.partition(" ")
    verb = find_leading_verb(line)
    return word.lower() in _OTHER_INJECTABLE_VERBS or (verb is not None and verb.lasts and bool(arguments))
