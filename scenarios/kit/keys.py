"""Client-side rules for generating idempotency keys, both correct and deliberately flawed.

An intent is a dict that describes one logical operation, such as a payment. The client may need several attempts to
submit it. A rule takes the intent and returns a key generator, which the client calls once per attempt:

`next_key = RULES["per_payment"](intent)`

The rule `per_attempt` is deliberately wrong: it generates a new key for each attempt. With every other rule, the key
does not change between attempts. Some rules hash fields of the intent, and raise `KeyError` if one is missing.
"""

import hashlib
import uuid
from collections.abc import Callable
from typing import Any

Intent = dict[str, Any]
KeyGenerator = Callable[[], str | None]  # returns the key for the next attempt, or None to send no key
Rule = Callable[[Intent], KeyGenerator]


def _no_key(_intent: Intent) -> KeyGenerator:
    return lambda: None


def _random_key_per_attempt(_intent: Intent) -> KeyGenerator:
    return lambda: str(uuid.uuid4())


def _random_key_per_intent(_intent: Intent) -> KeyGenerator:
    key = str(uuid.uuid4())
    return lambda: key


def _build_hashing_rule(*fields: str) -> Rule:
    """Return a rule whose key is a hash of the intent's values for `fields`."""

    def rule(intent: Intent) -> KeyGenerator:
        key = hashlib.sha256("|".join(str(intent[field]) for field in fields).encode()).hexdigest()
        return lambda: key

    return rule


# The rules by name. A client selects one with its process argument `key`.
RULES: dict[str, Rule] = {
    "none": _no_key,
    "per_attempt": _random_key_per_attempt,
    "per_payment": _random_key_per_intent,
    "order": _build_hashing_rule("order"),
    "saga+step+kind": _build_hashing_rule("order", "step", "what"),
    "user+batch": _build_hashing_rule("user", "batch"),
    "user+amount+recipient": _build_hashing_rule("user", "cents", "recipient"),
    "user+op+entity": _build_hashing_rule("user", "op", "entity"),
}
