"""Commands that control lab time: freeze, resume, run until an event, and slow motion."""

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line, take_targets
from cluster.commands.quantities import parse_number
from cluster.commands.verb import (
    ANY_TARGET,
    DANGER_NONE,
    DANGER_REVERSIBLE,
    EVERY_LAB,
    Verb,
)
from cluster.commands.verbs.processes import Resume
from cluster.commands.words import ParseError, invalid_word
from cluster.core.errors import UsageError

# The available paces, fastest first. At a much slower pace, an election would take half a minute.
PACES = {"1": 1.0, "1/2": 0.5, "1/4": 0.25, "1/10": 0.1}


class Freeze(BaseCommand, frozen=True):
    """Stops all nodes, clients and fault timers for inspection."""

    def canonical(self) -> str:
        return "freeze"


class Thaw(BaseCommand, frozen=True):
    """Resumes a frozen lab, and cancels a pending `RunTo`."""

    def canonical(self) -> str:
        return "thaw"


class RunTo(BaseCommand, frozen=True):
    """Runs the lab until `event` occurs, then freezes it. The only event is "role leader", the election of a leader."""

    event: str

    def canonical(self) -> str:
        return f"to {self.event}"


class SetPace(BaseCommand, frozen=True):
    """Sets the speed of the clocks of all nodes, clients and faults."""

    pace: float

    def canonical(self) -> str:
        return f"pace {pace_text(self.pace)}"


class StepPace(BaseCommand, frozen=True):
    """Selects the next slower or faster entry of `PACES`, relative to the pace when the command runs."""

    slower: bool

    def canonical(self) -> str:
        return "pace slower" if self.slower else "pace faster"

    def apply_to(self, pace: float) -> float:
        """Return the pace that follows `pace`. Raises `UsageError` at either end of the range."""
        paces = list(PACES.values())
        position = paces.index(pace) + (1 if self.slower else -1)
        if not 0 <= position < len(paces):
            raise UsageError(
                "already at the slowest pace" if self.slower else "already at the fastest pace (real time)"
            )
        return paces[position]


def pace_text(pace: float) -> str:
    """Format a pace in command syntax, such as `1/4`."""
    return next((text for text, known in PACES.items() if known == pace), f"{pace:g}")


def _parse_pace(line: Line) -> SetPace | StepPace:
    expected = "a pace (1, 1/2, 1/4, 1/10), 'slower' or 'faster'"
    word = line.take(expected)
    if word.key in ("slower", "faster"):
        return line.end_with(StepPace(word.key == "slower"))
    pace = PACES.get(word.text, parse_number(word.text))
    if pace is not None and pace > 1:
        raise ParseError(word.column, "pace must be at most 1 (real time); use --profile for shorter timers")
    if pace is None or pace not in PACES.values():
        raise invalid_word(word, expected)
    return line.end_with(SetPace(pace))


def _parse_resume(line: Line) -> Thaw | Resume:
    """Parse `resume`. Alone, it resumes the whole lab (`Thaw`). With targets, it resumes paused nodes (`Resume`)."""
    return line.end_with(Resume(take_targets(line))) if line.words else Thaw()


def _parse_run_to(line: Line) -> RunTo:
    word = line.take("'role leader'")
    if word.key == "role":
        word = line.take("'leader'")
    if word.key != "leader":
        raise invalid_word(word, "'role leader'")
    return line.end_with(RunTo("role leader"))


VERBS = (
    Verb(
        verb="freeze",
        read=lambda line: line.end_with(Freeze()),
        usage="freeze",
        group="lab",
        danger=DANGER_REVERSIBLE,
        undo="resume the lab",
        help="Freeze all nodes, clients and clocks to inspect the cluster.",
        example="freeze",
        labs=EVERY_LAB,
        simulated_in=(),
    ),
    Verb(
        verb="thaw",
        display_name="resume",
        aliases=("unfreeze", "unpause", "sigcont"),
        read=_parse_resume,
        usage="resume [T]",
        group="lab",
        danger=DANGER_NONE,
        words=(ANY_TARGET,),
        help="Resume the frozen lab, or resume the paused targets T (SIGCONT).",
        example="resume",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="to",
        read=_parse_run_to,
        usage="to role leader",
        group="lab",
        danger=DANGER_REVERSIBLE,
        words=("role", "leader"),
        undo="cancel with 'resume'",
        help="Run until the next leader is elected, then freeze the lab.",
        example="to role leader",
        labs=EVERY_LAB,
        simulated_in=(),
    ),
    Verb(
        verb="pace",
        read=_parse_pace,
        usage="pace 1|1/2|1/4|1/10|slower|faster",
        group="lab",
        danger=DANGER_NONE,
        words=("slower", "faster", *PACES),
        help="Run the lab in slow motion, to see brief states such as two leaders.",
        example="pace 1/4",
        simulated_in=(),
    ),
)
