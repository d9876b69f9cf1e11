"""Writes the remarks below a story: what it leaves out, and what the reruns have shown."""

from collections import Counter
from collections.abc import Sequence

from cluster.failure_story.diagnosis import Diagnosis, summarize_experiments
from cluster.failure_story.suspects import EXIT, PARTITION_VERBS, Fault, Focus, Rating
from cluster.text.phrases import format_count, join_words

# The singular and any irregular plural for the verb of each fault. All other verbs are network faults.
_NOUNS = {
    "": ("manual command",),
    "crash": ("crash", "crashes"),
    "power": ("power loss", "power losses"),
    "stop": ("shutdown",),
    "disk": ("disk fault",),
    "lose-request": ("lost request",),
    "lose-response": ("lost response",),
    "lose-connection": ("lost connection",),
    "delay-response": ("late response",),
    **{verb: (verb,) for verb in ("pause", "wipe", "action", EXIT)},
    **dict.fromkeys(PARTITION_VERBS, ("partition",)),
    **dict.fromkeys(("skew", "drift"), ("clock fault",)),
}


def describe_omissions(focus: Focus, faults: Sequence[Fault], others: dict[str, int]) -> str:
    """Count the omitted faults, by kind if they are plausible causes, and the `others`, by their noun."""
    plausible = [fault.verb for fault in faults if focus.rate(fault) < Rating.UNLIKELY]
    unlikely = [fault.verb for fault in faults if focus.rate(fault) is Rating.UNLIKELY]
    kinds = Counter(_NOUNS.get(verb, ("network fault",)) for verb in plausible)
    suspects = join_words([format_count(count, *nouns) for nouns, count in kinds.items()])
    totals = Counter("other exit" if verb == EXIT else "less likely fault" for verb in unlikely) + Counter(others)
    counts = [format_count(count, noun) for noun, count in totals.items()]
    parts = filter(None, (suspects and f"{suspects} that could also be the cause", join_words(counts)))
    return f"Not shown: {text}." if (text := "; ".join(parts)) else ""


def describe_reruns(diagnosis: Diagnosis) -> str:
    if (diagnosis.runs or diagnosis.untested) and not diagnosis.causes:
        return f"Cause: {summarize_experiments(diagnosis)}."
    if not diagnosis.runs and not diagnosis.runs_max:
        return "The causes are not yet established: no rerun has tested these events."
    return ""
