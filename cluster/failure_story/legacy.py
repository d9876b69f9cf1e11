"""Reads the facts of a cause from the text in which repros up to 0.8.0 store them."""

# allow-file(prose): maps the text of released repros to codes

from msgspec.structs import replace

from cluster.failure_story.diagnosis import Cause


def read_cause(cause: Cause) -> Cause:
    if cause.condition:
        return cause
    event, _, rerun = cause.text.rpartition("; ")
    undone = rerun.rpartition(", ")[0]
    if cause.kind == "unsynced-write":
        event = event[event.find("'") + 1 : event.rfind("'")]
    conditions = {"fault": "without this", "thread-switch": undone}
    return replace(cause, event=event, condition=conditions.get(cause.kind, f"if {undone}"))
