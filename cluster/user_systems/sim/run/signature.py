"""`Signature`: what tells one bug from another that fails the same check."""

import hashlib
from collections.abc import Iterable
from typing import Final

import msgspec

from cluster.commands import display_command, model
from cluster.commands.script import ScriptLine
from cluster.scripts.schedule import executed_command
from cluster.text.phrases import join_words, pluralize
from cluster.user_systems.checking.checkers import NO_CRASHES
from cluster.user_systems.checking.durability import DurabilityCheck
from cluster.user_systems.sim.run.outcome import Finding, ProgramOutcome, name_crash

_ACTION: Final = "action:"
_DELAYING_VERBS: Final = ("latency", "reorder")
_NOUNS: Final = {
    "partition": "partitions",
    "pause": "pauses",
    "crash": "crashes",
    "power": "power losses",
    "stop": "shutdowns",
    "wipe": "wipes",
    "loss": "lost messages",
    "dup": "duplicated messages",
    "lose-request": "lost requests",
    "lose-response": "lost responses",
    "lose-connection": "lost connections",
    "delay-response": "late responses",
    "skew": "clock jumps",
    "drift": "clock drift",
    "disk": "disk faults",
}


class Signature(msgspec.Struct, frozen=True, omit_defaults=True):
    """Failures with the same signature count as one bug.

    Attributes:
        kind: See `Finding.kind`.
        needs: The kinds of fault that are enough for the failure, such as "crash" and "action:compact", sorted.
        symptom: What else differs between bugs of one kind: "late" if missing writes came back, or a crash's error.
    """

    kind: tuple[str, str]
    needs: tuple[str, ...]
    symptom: str = ""

    def covers(self, other: Signature) -> bool:
        """Return whether this bug could have caused the other failure, which has the same needs or more."""
        return (self.kind, self.symptom) == (other.kind, other.symptom) and set(self.needs) <= set(other.needs)

    def describe_needs(self) -> str:
        actions = [name.removeprefix(_ACTION) for name in self.needs if name.startswith(_ACTION)]
        faults = [name for name in self.needs if not name.startswith(_ACTION)]
        nouns = [_NOUNS.get(name, f"`{name}`") for name in faults if name != "crash" or "power" not in faults]
        if actions:
            nouns.append(f"the {pluralize(len(actions), 'action')} {join_words(actions)}")
        return f"only {join_words(nouns)}" if nouns else "no fault, or only delays"


def list_needs(lines: Iterable[ScriptLine]) -> tuple[str, ...]:
    """Return the kinds of these faults. A power loss is also a crash.

    Delays are not among them. They make any race likelier, so one bug would appear both with and without them.
    """
    needs = set()
    for line in lines:
        match command := executed_command(line.command):
            case model.Action():
                needs.add(_ACTION + command.name)
            case model.Power():
                needs |= {"crash", "power"}
            case model.Isolate():
                needs.add("partition")
            case model.Disk(mode="slow"):
                pass
            case _ if isinstance(command, model.Fault | model.LoseResponse | model.Wipe):
                needs.add(display_command(command.verb))
    return tuple(sorted(needs.difference(_DELAYING_VERBS)))


def sign(outcome: ProgramOutcome, kind: tuple[str, str]) -> Signature:
    """Return the signature of a failure, if it needs every kind of fault in its run."""
    finding = outcome.find(kind)
    is_late = kind[0] == DurabilityCheck.name and not outcome.has_lost_write
    return Signature(kind, list_needs(outcome.injected), "late" if is_late else hash_crash(finding) if finding else "")


def hash_crash(finding: Finding) -> str:
    """Identify the error of a crash whose code does not name it. The words themselves could be a secret."""
    if finding.kind != (NO_CRASHES, ""):
        return ""
    return hashlib.blake2b(name_crash(finding.evidence, ()).encode(), digest_size=4).hexdigest()
