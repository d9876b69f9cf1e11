"""Reports a Raft server's state to faultline. Paste the function into your program, or import it."""

import enum
import json
import os


def faultline_state(self_id: object, role: object, term: int, voted_for: object) -> None:
    """Call this after loading the state and after each change, while you hold the state's lock."""
    name = role.name if isinstance(role, enum.Enum) else role
    fields = {"faultline_id": self_id, "role": name, "term": term, "voted_for": voted_for}
    os.write(2, f"faultline-state {json.dumps(fields, default=str)}\n".encode())
