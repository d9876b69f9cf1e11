"""Builds the lines of a test's log."""

import json


def state(node, role="follower", term=0, vote=-1, *, life=1, prefix="", **fields):
    instance = {"faultline_instance": life} if life else {}
    update = {"faultline_id": node, "role": role, "term": term, "voted_for": vote, **instance, **fields}
    return f"{prefix}faultline-state {json.dumps(update)}"


def election(winner=0, **fields):
    """Six lines, in which `winner` wins term 1 with the vote of S1."""
    start = [state(node, **fields) for node in range(3)]
    steps = [(winner, "candidate"), (1, "follower"), (winner, "leader")]
    return start + [state(node, role, 1, winner, **fields) for node, role in steps]


def frame(lines, package="raft", width=1024):
    """Wrap the lines as `go test -json` does."""
    events = [{"Action": "start", "Package": package}]
    for line in lines:
        text = f"{line}\n"
        parts = (text[start : start + width] for start in range(0, len(text), width))
        events += [{"Action": "output", "Package": package, "Output": part} for part in parts]
    return [json.dumps({"Time": "2026-01-05T10:00:00Z", **event}, separators=(",", ":")) for event in events]
