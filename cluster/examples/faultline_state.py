"""Reports a Raft server's state to faultline. Paste the function into your program, or import it."""

import enum
import json
import os


def faultline_state(
    self_id: object,
    role: object,
    term: int,
    voted_for: object,
    *,
    log: object = None,
    commit: object = None,
    instance: object = None,
    test: object = None,
) -> None:
    """Call this after loading the state and after each change, while you hold the state's lock.

    Args:
        log: A list of the entries' terms, without any placeholder at index 0.
        instance: If one process runs all nodes, a value that is new after each start of this one, such as a UUID.
        test: If that process runs several clusters, the name of this one.
    """
    name = role.name if isinstance(role, enum.Enum) else role
    fields = {"faultline_id": self_id, "role": name, "term": term, "voted_for": voted_for}
    optional = {"log": log, "commit": commit, "faultline_instance": instance, "faultline_test": test}
    fields.update({key: value for key, value in optional.items() if value is not None})
    os.write(2, f"faultline-state {json.dumps(fields, default=str)}\n".encode())
