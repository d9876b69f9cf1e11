"""`[[drill.diagnosis]]`: the root cause of an incident and the plausible wrong answers, each with a stable id.

    [[drill.diagnosis]]
    id = "expired_lock"                 # used in saved drills and by the `diagnose` command; never change it
    text = "Write under an expired lock"
    correct = true                      # exactly one diagnosis has this
    formerly = ["a holder paused …"]    # its texts in earlier releases; keep them, because old drill scripts use them

    [[drill.diagnosis]]
    id = "client_retry"
    text = "Client retry after a timeout"
    why_not = "a retry would show one worker and two request ids"

Instead of these tables, a spec may have the keys `right = "TEXT"` and `wrong = ["TEXT (REASON)", …]` in `[drill]`. The
parser converts them to diagnoses whose id is their text.
"""

import re
from collections.abc import Iterator, Sequence

import msgspec

from scenarios.spec.parts import SpecTable

FALSE_ALARM_ID = "false_alarm"  # every drill offers "false alarm" in addition to the spec's diagnoses
_ID = re.compile(r"[a-z][a-z0-9_]{1,39}\Z")
_TEXT_AND_REASON = re.compile(r"(?P<text>.*?)(?: \((?P<aside>.*)\)|: (?P<reason>.*))?\Z", re.DOTALL)


class Diagnosis(SpecTable, frozen=True, kw_only=True):
    """One candidate root cause that a drill offers to the trainee.

    Attributes:
        right (key `correct`): Whether it is the true root cause.
        why_not: For a wrong diagnosis, the evidence that rules it out.
        formerly: Its texts in earlier releases.
    """

    id: str
    text: str
    right: bool = msgspec.field(default=False, name="correct")
    why_not: str = ""
    formerly: tuple[str, ...] = ()

    @property
    def with_reason(self) -> str:
        """The text followed by `why_not`, in the format of an entry of `wrong` in `[drill]`."""
        return f"{self.text} ({self.why_not})" if self.why_not else self.text


def split_reason(entry: str) -> tuple[str, str]:
    """Split a spec entry of the form `TEXT`, `TEXT (REASON)` or `TEXT: REASON`."""
    found = _TEXT_AND_REASON.match(entry)
    assert found is not None, "the pattern matches every string"
    return found["text"], found["aside"] or found["reason"] or ""


def build_diagnoses(right: str, wrong: Sequence[str]) -> tuple[Diagnosis, ...]:
    """Build the diagnoses from the `right` and `wrong` keys of `[drill]`."""
    others = (Diagnosis(id=text, text=text, why_not=reason) for text, reason in map(split_reason, wrong))
    return (Diagnosis(id=right, text=right, right=True), *others)


def id_errors(key: str, text: str) -> Iterator[str]:
    """Yield an error if `text` cannot be the id of a diagnosis."""
    if not _ID.match(text):
        yield f"{key}: expected 2 to 40 characters of a-z, 0-9 and _, starting with a letter, not {text!r}"
    elif text == FALSE_ALARM_ID:
        yield f"{key}: {text!r} is already in use; choose another id"


def diagnosis_errors(diagnoses: Sequence[Diagnosis], right: str, wrong: Sequence[str]) -> Iterator[str]:
    """Validate the diagnoses of `[drill]` as they are written in the spec."""
    if not diagnoses:
        if not right:
            yield "drill: expected [[drill.diagnosis]] tables, or the keys `right` and `wrong`"
        return
    if right or wrong:
        yield f"drill.{'right' if right else 'wrong'}: cannot be combined with [[drill.diagnosis]]; remove one of them"
    if (count := sum(diagnosis.right for diagnosis in diagnoses)) != 1:
        yield f"drill.diagnosis[0].correct: expected exactly one diagnosis with `correct = true`, found {count}"
    used_ids = set[str]()
    for i, diagnosis in enumerate(diagnoses):
        yield from id_errors(f"drill.diagnosis[{i}].id", diagnosis.id)
        if diagnosis.id in used_ids:
            yield f"drill.diagnosis[{i}].id: {diagnosis.id!r} is already in use; choose another id"
        used_ids.add(diagnosis.id)
        if not diagnosis.text.strip():
            yield f"drill.diagnosis[{i}].text: must not be empty"
