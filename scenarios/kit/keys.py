"""Client-side strategies for generating idempotency keys, both correct and deliberately flawed.

`RULES[name](intent)` returns a function that gives the key for each attempt, or None for no key. An intent is a dict
that describes one logical operation; the hashing rules raise `KeyError` if it lacks one of their fields.

Every rule keeps the key stable across retries, except `per_attempt`, where that is the bug. The client records the key
in its history before sending, so a crash does not lose it.
"""

from __future__ import annotations

import hashlib
import uuid
from collections.abc import Callable
from typing import Any

Intent = dict[str, Any]
Rule = Callable[[Intent], Callable[[], str | None]]  # intent -> function that returns each attempt's key


def _no_key(_intent: Intent) -> Callable[[], str | None]:
    return lambda: None


def _per_attempt(_intent: Intent) -> Callable[[], str | None]:
    return lambda: str(uuid.uuid4())


def _per_payment(_intent: Intent) -> Callable[[], str | None]:
    key = str(uuid.uuid4())
    return lambda: key


def _hash_of_fields(*fields: str) -> Rule:
    def rule(intent: Intent) -> Callable[[], str | None]:
        key = hashlib.sha256("|".join(str(intent[field]) for field in fields).encode()).hexdigest()
        return lambda: key

    return rule


# Rule name -> rule. "per_attempt" and "per_payment" generate random UUIDs; the later rules hash fields of the intent.
RULES: dict[str, Rule] = {
    "none": _no_key,
    "per_attempt": _per_attempt,
    "per_payment": _per_payment,
    "order": _hash_of_fields("order"),
    "saga+step+kind": _hash_of_fields("order", "step", "what"),
    "user+batch": _hash_of_fields("user", "batch"),
    "user+amount+recipient": _hash_of_fields("user", "cents", "recipient"),
    "user+op+entity": _hash_of_fields("user", "op", "entity"),
}
